"""Adapts Markdown that was written for GitHub and Jupyter to Python-Markdown, which MkDocs uses."""

import re
from collections.abc import Iterator

FENCE = re.compile(r" *(`{3,})[^`]*$")
LIST_MARKER = re.compile(r"(?:[-*+]|\d+\.) +")
CODE_SPAN = re.compile(r"(?<!`)(`+)(?!`).+?(?<!`)\1(?!`)", re.DOTALL)
LIST_INDENT = "    "


def mark_fenced_lines(text: str) -> Iterator[tuple[str, bool]]:
    """Yield each line, and whether it belongs to a fenced code block, including the fences."""
    opening = ""
    for line in text.splitlines():
        fence = FENCE.match(line)
        yield line, bool(opening or fence)
        if fence and not opening:
            opening = fence[1]
        elif fence and line.strip().startswith(opening):
            opening = ""


def to_python_markdown(text: str) -> str:
    """Indent the content of list items by four spaces, and unescape the pipes in a table's code spans."""
    lines = []
    content_columns: list[int] = []  # one for each open list item
    was_fenced = False
    for line, is_fenced in mark_fenced_lines(text):
        content = line.lstrip(" ")
        column = len(line) - len(content)
        marker = None if is_fenced else LIST_MARKER.match(content)
        if content and not (is_fenced and was_fenced):
            content_columns = [each for each in content_columns if each <= column]
        extra_indent = column - (content_columns[-1] if content_columns else 0)
        if content.startswith("|") and not is_fenced:
            content = CODE_SPAN.sub(lambda span: span[0].replace(r"\|", "|"), content)
        lines.append(LIST_INDENT * len(content_columns) + " " * extra_indent + content if content else "")
        if marker and extra_indent < len(LIST_INDENT):  # with more, it is an indented code block
            content_columns.append(column + marker.end())
        was_fenced = is_fenced
    return "\n".join(lines) + "\n"
