"""Tests that the error messages on the troubleshooting page still occur in the source."""

import ast
import re
from collections.abc import Iterator

import pytest

from support import ROOT

pytestmark = pytest.mark.extended

PACKAGE = ROOT / "aurora_lab"
PAGE = ROOT / "docs" / "learners" / "troubleshooting.md"
PLACEHOLDER = "…"
OTHER_PROGRAMS = ("Python: ", "PostgreSQL: ", "uv: ")
"""Prefixes of the headings whose messages don't come from the lab."""


def string_literals(source: str) -> Iterator[str]:
    """Yield a module's strings, except docstrings. The fields of an f-string become `PLACEHOLDER`."""
    nodes = list(ast.walk(ast.parse(source)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            yield "".join(
                str(part.value) if isinstance(part, ast.Constant) else PLACEHOLDER for part in node.values
            )
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            yield node.value


def occurs_in(message: str, source: str) -> bool:
    # Parsing every module would take seconds, so skip those that lack one of the words.
    if not all(word in source for word in re.findall(r"\w+", message)):
        return False
    pattern = re.compile(".+".join(map(re.escape, message.split(PLACEHOLDER))))
    return any(map(pattern.search, string_literals(source)))


def test_quoted_lab_messages_occur_in_source() -> None:
    headings = re.findall(r"^### (.+)$", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    messages = [heading.strip("`") for heading in headings if not heading.startswith(OTHER_PROGRAMS)]
    sources = [file.read_text(encoding="utf-8") for file in PACKAGE.rglob("*.py")]
    offline_stub = (PACKAGE / "emulator" / "client" / "offline" / "aws").read_text(encoding="utf-8")
    assert messages
    assert [
        message
        for message in messages
        if message not in offline_stub and not any(occurs_in(message, source) for source in sources)
    ] == []


def test_message_matches_f_string_but_not_docstring_or_reworded_text() -> None:
    message = "The disk … is full."
    assert occurs_in(message, 'fail(f"The disk {name} " "is full.")')
    assert not occurs_in(message, '"""The disk a is full."""')
    assert not occurs_in(message, 'fail(f"The disk is full: {name}.")')
