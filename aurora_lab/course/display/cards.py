"""Cards: results and messages for learners, rendered as HTML or as plain text."""

import html
import re
import textwrap
from dataclasses import dataclass, replace
from enum import Enum

from aurora_lab.common.html_text import markup

CardRow = tuple[str, str]
"""A label and a text."""
MimeBundle = dict[str, str]
"""The forms of one output of a notebook, by MIME type."""

TEXT_WIDTH = 92
MATHJAX_IGNORE = ' class="mathjax_ignore tex2jax_ignore"'
"""Keeps MathJax 2 and 3 from showing the text between two prices as a formula."""


class Status(Enum):
    """A card's status, as a symbol and a color that is readable on light and dark themes."""

    PASS = ("✓", "#2b9348")
    FAIL = ("✗", "#d4513a")
    INFO = ("•", "#4a84d8")
    PENDING = ("○", "#8a919c")


@dataclass(frozen=True, slots=True)
class Card:
    """A message to the learner. Jupyter shows it as HTML, and a terminal as text."""

    status: Status
    """The kind of card, which determines its symbol and color."""
    title: str
    """If empty, the first row is shown in place of the title."""
    rows: tuple[tuple[str, str], ...] = ()
    """(label, text) pairs. Text in backticks is formatted as code. A row without a label is a paragraph."""
    collapsed_rows: tuple[tuple[str, str], ...] = ()
    """Details that a notebook collapses, with the first row's text as the summary. A terminal shows them all."""
    passed: bool = False
    """Whether the card reports a check that passed."""
    rerun_button: str = ""
    """The label of a button that runs the card's cell again. Only the lab's JupyterLab shows it."""
    cells_to_run: tuple[str, ...] = ()
    """The ids of the cells that this button runs first."""

    def __repr__(self) -> str:
        symbol = self.status.value[0]
        lines = [f"{symbol} {self.title}"] if self.title else []
        for label, text in (*self.rows, *self.collapsed_rows):
            prefix = f"  {_punctuate(label):<11} " if label else "  " if lines else f"{symbol} "
            # Keep line breaks, because hints contain commands.
            first, *other_lines = text.splitlines() or [""]
            indent = " " * len(prefix)
            # Don't break a command at its hyphens, or it would be copied with the break.
            wrapped = textwrap.wrap(
                first, TEXT_WIDTH, initial_indent=prefix, subsequent_indent=indent, break_on_hyphens=False
            )
            lines += wrapped or [prefix]
            lines += [indent + line for line in other_lines]
        return "\n".join(lines)

    def _repr_html_(self) -> str:
        symbol, color = self.status.value
        symbol_html = f'<span style="color: {color}; font-weight: bold">{symbol}</span> '
        # The text keeps the theme's color, because no fixed color is readable on both light and dark.
        body = (
            f'<div style="font-weight: bold">{symbol_html}{_inline_html(self.title)}</div>'
            if self.title
            else ""
        )
        for label, text in self.rows:
            body += _html_row(label, text, "" if body else symbol_html)
        if self.collapsed_rows:
            (_, summary), *details = self.collapsed_rows
            body += (
                '<details style="margin-top: 4px"><summary style="cursor: pointer; opacity: 0.65">'
                f"{_inline_html(summary)}</summary>{''.join(_html_row(*row) for row in details)}</details>"
            )
        if self.rerun_button:
            # Empty, so other front ends show nothing. course_plugins.js puts the button into it.
            body += markup(t'<div class="aurora-lab-rerun" title="{self.rerun_button}"></div>')
        class_attribute = MATHJAX_IGNORE if "$" in body else ""
        return (
            f'<div{class_attribute} style="border-left: 5px solid {color}; padding: 6px 14px; margin: 4px 0; '
            "max-width: 660px; "
            f'line-height: 1.5; font-family: var(--jp-ui-font-family, sans-serif)">{body}</div>'
        )

    def mime_bundle(self) -> dict[str, str]:
        """Return the text and HTML forms by MIME type, as a notebook stores them."""
        return {"text/plain": repr(self), "text/html": self._repr_html_()}

    def _repr_mimebundle_(self, **_: object) -> MimeBundle | tuple[MimeBundle, dict[str, object]]:
        """explanations.js and lesson_flow.js read the output's metadata."""
        if self.cells_to_run:
            return self.mime_bundle(), {"aurora_lab_missing": self.cells_to_run}
        return (self.mime_bundle(), {"aurora_lab_passed": True}) if self.passed else self.mime_bundle()


class DisplayedCard(Card):
    """A card that the notebook has already displayed."""

    __slots__ = ()

    def _ipython_display_(self) -> None:
        """Display nothing, so that the card doesn't appear twice if it is the cell's result."""


def notice(text: str, status: Status = Status.INFO) -> Card:
    """Return a card that is one paragraph, without a title."""
    return Card(status, "", (("", text),))


def format_passed_title(exercise: str, title: str) -> str:
    return f"{exercise} {title}: passed"


def with_checkpoint_notice(card: Card) -> Card:
    """Turn a passed card into one that says that the answer came from a checkpoint and doesn't count."""
    advice = "Change the answer, run it, and save the notebook (Ctrl+S). Then check again."
    title = f"{card.title}, but a checkpoint filled in the answer"
    return replace(
        card, status=Status.INFO, title=title, rows=(*card.rows, ("To get the point", advice)), passed=False
    )


def with_replay_notice(card: Card, exercise: str) -> Card:
    """Turn a passed card into a notice that a replay has solved the exercise, so the answer is untested."""
    rows = (
        *card.rows[:1],
        (
            "Why",
            "The lab ran this exercise's solution to set up a later one, so the check can't tell if your answer works.",
        ),
        (
            "To get the point",
            f'`lab.set_up("{exercise}")` takes you back to the start of the exercise. Then run your own answer.',
        ),
    )
    return Card(Status.INFO, f"{card.title}, but the lab did it for you", rows)


def with_outside_work_notice(card: Card, work: str, *, is_needed: bool) -> Card:
    """Add a notice of work that a grader won't see to a passed card. `is_needed` means that the pass depends on it."""
    advice = (
        "Points come only from the notebook, so put those commands into your answer cell, and run it again."
    )
    if not is_needed:
        notice = f"{work}. If that was part of the exercise, it earns no point. {advice}"
        return replace(card, rows=(("Done outside this notebook", notice), *card.rows))
    rows = (("Done outside this notebook", f"{work}."), *card.rows[:1], ("To get the point", advice))
    return Card(Status.INFO, f"{card.title}, but the point is still missing", rows)


def build_unchecked_card(exercise: str, title: str) -> Card:
    """Return the placeholder under a check that hasn't run. It says when to run it and what a pass looks like."""
    goal = (
        f"Run this cell after your answer. If your answer is right, it prints `{Status.PASS.value[0]} "
        f"{format_passed_title(exercise, title)}`."
    )
    return Card(Status.PENDING, f"{exercise} {title}: not checked yet", (("", goal),))


def build_undone_card(exercise: str, title: str) -> Card:
    return Card(
        Status.PENDING, f"{exercise} {title}: undone when the lab went back", rerun_button="Run it again"
    )


def build_not_run_card(
    exercise: str, title: str, missing_lines: tuple[str, ...], cells_to_run: tuple[str, ...]
) -> Card:
    """Return the card of a check that lacks the cells that begin with these lines, or else has an edited answer."""
    if not missing_lines:
        advice = "You have edited your answer since it ran. Run it again."
        return Card(Status.INFO, title, (("", advice),), rerun_button="Run my answer")
    rows = (
        *(("Hasn't run", f"The cell with `{line}`") for line in missing_lines),
        ("", "Run the cells from there down to this check."),
    )
    details = (("", "If its databases are gone"), ("", f'`lab.set_up("{exercise}")` brings them back.'))
    return Card(
        Status.INFO, title, rows, details, rerun_button="Run what is missing", cells_to_run=cells_to_run
    )


def _punctuate(label: str) -> str:
    return label if label.endswith("?") else f"{label}:"


def _html_row(label: str, text: str, symbol: str = "") -> str:
    prefix = symbol + (markup(t'<span style="opacity: 0.65">{_punctuate(label)} </span>') if label else "")
    first, *other_lines = text.splitlines() or [""]
    block = (
        markup(t'<pre style="margin: 4px 0 4px 14px; overflow-x: auto">{"\n".join(other_lines)}</pre>')
        if other_lines
        else ""
    )
    return f'<div style="margin-top: 4px">{prefix}{_inline_html(first)}{block}</div>'


def _inline_html(text: str) -> str:
    return re.sub(r"`([^`]+)`", r"<code>\1</code>", html.escape(text, quote=False))
