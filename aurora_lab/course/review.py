"""Questions that come back: a lesson's predictions, asked again just before most people would have forgotten.

The FSRS library says when. It's given all that was noted of a question, so nothing but that is stored (`progress.py`).
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from pathlib import Path
from random import Random
from urllib.parse import quote

from aurora_lab.course import notebooks
from aurora_lab.course.cards import Card, Mood
from aurora_lab.course.exercises import Prediction, load_lesson
from aurora_lab.course.notebooks import mark, read
from aurora_lab.course.places import (
    HOME_PAGE,
    WORKSPACE,
    CourseError,
    Entry,
    Places,
    find_places,
    read_catalog,
)
from aurora_lab.course.progress import SLIPPED, Progress, following
from aurora_lab.course.shift.incidents import LESSONS
from aurora_lab.course.shift.record import Night, lately
from aurora_lab.emulator.controlplane.home import Home

AT_ONCE = 5
"""Nobody is asked more at a time."""
SECONDS_EACH = 25
OPTION = re.compile(r"^- \*\*([a-z])\*\* (.*?)(?=^- \*\*|\Z)", re.MULTILINE | re.DOTALL)
HEADING = re.compile(r"^#+ .*\n", re.MULTILINE)
NOT_SAID = re.compile(r"!\[[^]]*\]\(attachment:[^)]*\)|\s?\[\d+\.\d+\]|\*\*Predict\.\*\* ")
"""What a question is better off without: pictures, citations."""
LETTER = re.compile(r"\*\*[a-z]\*\*|(?<![\w'`/.-])(?:[b-e](?![\w'`/-]|\.\w)|a(?=[.,:;)]|$))")
"""An option's letter in a sentence: `It's b`, `not a, but c`."""
SUMS_UP = re.compile(r"(?:both|neither|(?:all|none) of (?:these|the above))\b", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Question:
    """A lesson's prediction, with its answer."""

    exercise: str
    text: str
    options: Mapping[str, str]
    right: str
    why: str

    def posed(self, title: str) -> str:
        """The question as Markdown."""
        options = "\n".join(f"- **{letter}** {option}" for letter, option in self.options.items())
        return f"**{title}** ({self.exercise})\n\n{self.text}\n\n{options}\n"

    def shuffled(self, chance: Random) -> Question:
        """The question with its options in another order, so that nobody gets by with remembering a letter.

        `neither` stays last. Where a sentence names a letter, the order stays: it would name the wrong option.
        """
        if any(map(LETTER.search, [self.why, *self.options.values()])):
            return self
        letters = list(self.options)
        free = len(letters) - bool(SUMS_UP.match(self.options[letters[-1]]))
        was = dict(zip(letters, chance.sample(letters[:free], free) + letters[free:], strict=True))
        right = next(new for new, old in was.items() if old == self.right)
        return replace(self, options={new: self.options[old] for new, old in was.items()}, right=right)


def question(places: Places, exercise: str) -> Question:
    """The question of an exercise that has a prediction. Raises CourseError."""
    lesson = exercise.partition(".")[0]
    prediction = load_lesson(places.check_file(lesson))[exercise].prediction
    assert prediction is not None, f"{exercise} has no prediction"
    text = _asked(places.lesson(lesson), exercise)
    return Question(
        exercise, prediction.question or _text(text), dict(_options(text)), prediction.right, _why(prediction)
    )


def _asked(notebook: Path, exercise: str) -> str:
    """The prose before the cell for an exercise's prediction."""
    prose = ""
    for cell in read(notebook).cells:
        if cell.cell_type == "markdown":
            prose = str(cell.source)
        elif mark(cell).get("role") == "prediction" and mark(cell).get("exercise") == exercise:
            return prose
    return ""


def _text(prose: str) -> str:
    """What stands before the options, from the last heading on: above that, it's about the exercise before."""
    return NOT_SAID.sub("", HEADING.split(OPTION.split(prose, maxsplit=1)[0])[-1]).strip()


def _options(prose: str) -> Iterator[tuple[str, str]]:
    for letter, option in OPTION.findall(prose):
        yield letter, " ".join(NOT_SAID.sub("", option).partition("\n\n")[0].split())


def _why(prediction: Prediction) -> str:
    return NOT_SAID.sub("", prediction.why)


class Reviews:
    """What a learner is asked again, and when."""

    def __init__(self, home: Home, lessons: Sequence[Entry]) -> None:
        self._progress = Progress(home)
        self._predicted = {exercise for lesson in lessons for exercise in lesson.predicted}

    def dates(self) -> dict[str, datetime]:
        """When each question comes back, the earliest first."""
        history = self._progress.history()
        found = {
            exercise: _next(events) for exercise, events in history.items() if exercise in self._predicted
        }
        return dict(sorted(found.items(), key=lambda item: item[1]))

    def due(self, now: datetime | None = None) -> list[str]:
        """Questions are due all day: who answers in the evening may come back in the morning."""
        today = _day(now or datetime.now(UTC))
        return [exercise for exercise, at in self.dates().items() if _day(at) <= today]

    def answered(self, exercise: str, known: bool, now: datetime | None = None) -> int:
        """Note an answer. Returns in how many days the question comes back. Raises OSError."""
        now = now or datetime.now(UTC)
        # The same question may be open in a notebook and in a terminal. Its second answer says nothing new.
        if exercise in self.due(now):
            self._progress.asked(exercise, known, now)
        return (_day(self.dates()[exercise]) - _day(now)).days


def _next(events: Sequence[tuple[str, str]]) -> datetime:
    """When a question comes back, by all that was noted of it."""
    import fsrs  # noqa: PLC0415 - only needed by those who have solved something

    # In days from the first one on, and the same each time that it's computed.
    scheduler = fsrs.Scheduler(learning_steps=(), relearning_steps=(), enable_fuzzing=False)
    card = fsrs.Card(card_id=1)
    for word, at in events:
        rating = fsrs.Rating.Again if word == SLIPPED else fsrs.Rating.Good
        card, _ = scheduler.review_card(card, rating, _moment(at))
    return card.due


def _moment(at: str) -> datetime:
    """A time of the progress file. One that somebody has edited or removed is long ago."""
    try:
        return datetime.fromisoformat(at).astimezone(UTC)
    except ValueError:
        return datetime(2026, 1, 1, tzinfo=UTC)


def _day(at: datetime) -> date:
    """The learner's own day."""
    return at.astimezone().date()


def invitation(count: int) -> str:
    """The line that says how many questions are due; empty if none is."""
    if not count:
        return ""
    minutes = max(1, round(min(count, AT_ONCE) * SECONDS_EACH / 60))
    what = "1 question is" if count == 1 else f"{count} questions are"
    return f"{what} due, {minutes} minute{'s' if minutes > 1 else ''}"


# The page that JupyterLab opens for those who come back: what's next, which questions are due, how the last night on
# call went, what's done.
#
# It's a file in the learner's folder, written anew at each start, after each solved exercise, each answered question
# and each night.

QUESTIONS = "Questions.ipynb"
EXERCISE_HEADING = re.compile(r"^### (\d\d\.\d+) (.+)$", re.MULTILINE)
ASK = "from aurora_lab import lab\n\nlab.review()"


def write(home: Home, places: Places, folder: Path) -> str:
    """Write the page to the learner's folder. Returns how many questions are due, in words. Raises OSError."""
    lessons, done = read_catalog(places.lessons), Progress(home).done()
    due = invitation(len(Reviews(home, lessons).due()))
    (folder / HOME_PAGE).write_text(page(lessons, done, due, lately(home)), encoding="utf-8")
    if not (folder / QUESTIONS).exists():
        (folder / QUESTIONS).write_text(notebooks.dumps(_questions()), encoding="utf-8")
    return due


def hide_answers(folder: Path) -> None:
    """Empty the notebook of questions: what it shows from last time gives answers away. Raises OSError."""
    path, new = folder / QUESTIONS, _questions()
    with suppress(notebooks.NotebookError):
        if [cell.source for cell in notebooks.read(path).cells] == [cell.source for cell in new.cells]:
            path.write_text(notebooks.dumps(new), encoding="utf-8")


def solved(home: Home, exercise: str) -> None:
    """Note that an exercise is solved, also on the page if there is one. Raises OSError."""
    Progress(home).passed(exercise)
    renew(home)


def renew(home: Home, folder: Path | None = None) -> None:
    """Write the page again if there is one: something was solved, answered or begun anew."""
    folder = folder or Path(os.environ.get(WORKSPACE) or os.devnull)
    if (folder / HOME_PAGE).is_file():
        with suppress(OSError, CourseError):
            write(home, find_places(), folder)


def page(lessons: Sequence[Entry], done: Mapping[str, str], due: str, night: Night | None = None) -> str:
    """The page as Markdown. `due`: the questions, as `invitation` says it; `night`: the last one on call."""
    lines = ["# Your lessons", ""]
    if exercise := following(lessons, done):
        lesson = next(each for each in lessons if exercise in each.exercises)
        lines += [f"**Next:** {_link(lesson, exercise)}, {_left(lesson, done)}", ""]
    else:
        lines += ["You've solved everything.", ""]
    if due:
        lines += [f"**{due[0].upper()}{due[1:]}:** [answer here]({QUESTIONS})", ""]
    if night and (night.outcomes or night.again):
        lines += [_last_night(night), ""]
    elif not any(lesson.due(done) for lesson in lessons if lesson.number in LESSONS):
        lines += ["**You're ready for a night on call:** type `aurora-lab shift` in a terminal.", ""]
    lines += ["| lesson | minutes | solved |", "|---|---|---|"]
    for lesson in lessons:
        solved = len(lesson.exercises) - len(lesson.left(done))
        marks = "".join("●" if name in done else "○" for name in lesson.exercises)
        link = f"[{lesson.number} {lesson.title}]({quote(lesson.path.name)})"
        state = "" if lesson.due(done) else "✓ "
        lines.append(f"| {state}{link} | {lesson.minutes} | {marks} {solved} |")
    return "\n".join([*lines, "", "How lessons and commands work: [README](README.md)", ""])


def _last_night(night: Night) -> str:
    well = sum(not each.is_missed for each in night.outcomes)
    more = (
        "`aurora-lab shift --missed` plays what you missed again"
        if night.missed()
        else "`aurora-lab shift` plays another one"
    )
    return (
        f"**Your last night on call:** {well} of {night.planned} went well. In a terminal, {more}, and "
        "`aurora-lab shift --last` prints its page."
    )


def _link(lesson: Entry, exercise: str) -> str:
    """A link to the exercise's heading in its notebook."""
    titles = dict(EXERCISE_HEADING.findall("\n".join(_prose(lesson.path))))
    title = f"{exercise} {titles[exercise]}" if exercise in titles else exercise
    return f"[{title}]({quote(lesson.path.name)}#{quote(title.replace(' ', '-'))}) in *{lesson.title}*"


def _prose(notebook: Path) -> list[str]:
    with suppress(notebooks.NotebookError):
        return [str(cell.source) for cell in notebooks.read(notebook).cells if cell.cell_type == "markdown"]
    return []


def _left(lesson: Entry, done: Mapping[str, str]) -> str:
    """About how long the rest of a lesson takes."""
    share = len(lesson.left(done)) / max(1, len(lesson.exercises))
    minutes = max(5, 5 * round(lesson.minutes * share / 5))
    return f"{minutes} minutes" if share == 1 else f"{minutes} minutes to the end of the lesson"


def _questions() -> notebooks.Notebook:
    made = notebooks.new()
    made.metadata["kernelspec"] = dict(notebooks.KERNEL)
    prose = "Run the cell (Shift+Enter). It asks a few questions from lessons that you've done, and costs nothing."
    made.cells = [notebooks.prose(prose, "how"), notebooks.code(ASK, "ask")]
    return made


# Asks the questions that are due, in a notebook or in a terminal.

Say = Callable[[Card | str], None]
"""Shows a question, which is Markdown, or what there is to say about an answer."""
Hear = Callable[[str], str]
"""Asks for a line of input. The line may be empty."""


def ask(places: Places, home: Home, say: Say, hear: Hear, chance: Random | None = None) -> None:
    """Ask the questions that are due, a few at most. Raises CourseError, OSError."""
    reviews = Reviews(home, read_catalog(places.lessons))
    count = min(len(reviews.due()), AT_ONCE)
    if not count:
        say(_nothing_due(reviews))
        return
    for number in range(1, count + 1):
        # Looked up each time: another notebook may be asking, too.
        if not (due := reviews.due()):
            return
        asked = question(places, due[0]).shuffled(chance or Random())
        say(asked.posed(f"Question {number} of {count}"))
        letter = ""
        while letter not in asked.options:
            letter = hear(f"{', '.join(asked.options)}, or Enter to stop: ").strip().lower().strip(".)'\"")
            if not letter:
                return
        days = reviews.answered(asked.exercise, letter == asked.right)
        renew(home)
        say(_answered(asked, letter, days))
    if left := len(reviews.due()):
        say(
            Card(Mood.NOTE, f"That's enough for now. Still due: {left}", (("", "To go on, run this again."),))
        )


def _nothing_due(reviews: Reviews) -> Card:
    dates = list(reviews.dates().values())
    when = (
        f"The next one comes back on {dates[0].astimezone():%B} {dates[0].astimezone().day}."
        if dates
        else "Questions come from the exercises that you've solved, some days later."
    )
    return Card(Mood.NOTE, "No question is due.", (("", when),))


def _answered(asked: Question, letter: str, days: int) -> Card:
    known = letter == asked.right
    rows = [("", asked.why)]
    if not known:
        rows.append(("See it", f"`aurora-lab {asked.exercise}` opens the experiment."))
    return Card(
        Mood.PASS if known else Mood.NOTE,
        f"Right, it's {asked.right}." if known else f"It's {asked.right}: {asked.options[asked.right]}",
        (*rows, ("Again", f"In {days} days." if days > 1 else "Tomorrow.")),
    )


def ask_here(home: Home) -> None:
    """Show each question below the cell, and ask for a letter there. Raises CourseError, OSError."""
    from IPython.display import Markdown, display  # noqa: PLC0415 - the terminal has none

    def say(shown: Card | str) -> None:
        display(Markdown(shown) if isinstance(shown, str) else shown)  # type: ignore[no-untyped-call]

    def hear(prompt: str) -> str:
        try:
            return input(prompt)
        except KeyboardInterrupt:  # The notebook's stop button stops as an empty line does.
            return ""

    ask(find_places(), home, say, hear)
