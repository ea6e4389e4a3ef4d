"""Converts help texts and docstrings to Markdown that looks the same on GitHub and in MkDocs."""

import inspect
import re
import textwrap
from collections.abc import Iterable

_CODE_SPAN = re.compile(r"(`[^`]*`)")
_CODE_WORD = re.compile(r"(?<![\w/-])(--(?:[a-z][a-z-]*)?|\$[A-Z][A-Z_]+|~/[\w./-]*\w|%%\w+)")
"""Options, variables, paths and cell magics, which help texts write without backticks."""
_NO_REWRAP_MARKER = "\b"
"""click's marker for a paragraph whose lines must be kept."""


def format_prose(text: str) -> str:
    """Return plain text as one line of Markdown. Text in backticks is kept as it is."""
    parts = _CODE_SPAN.split(" ".join(text.split()))
    parts[::2] = [
        _CODE_WORD.sub(r"`\1`", part).replace("<", "&lt;").replace("*", r"\*") for part in parts[::2]
    ]
    return "".join(parts)


def format_docstring(text: str | None) -> str:
    """Return a docstring's paragraphs as Markdown. Preformatted and indented ones become code blocks."""
    paragraphs = inspect.cleandoc(text or "").split("\n\n")
    return "\n\n".join(
        format_code(textwrap.dedent(paragraph.removeprefix(f"{_NO_REWRAP_MARKER}\n")))
        if paragraph.startswith((_NO_REWRAP_MARKER, "  "))
        else format_prose(paragraph)
        for paragraph in paragraphs
    )


def format_code(code: str, language: str = "text") -> str:
    return f"```{language}\n{code}\n```"


def format_list(items: Iterable[str]) -> str:
    return "\n".join(f"- {item}" for item in items)


def format_names(names: Iterable[str]) -> str:
    """Return names as code, separated by commas."""
    return ", ".join(f"`{name}`" for name in names)
