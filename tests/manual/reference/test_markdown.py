"""Tests of the conversion of help texts to Markdown."""

import pytest

from aurora_lab.manual.reference.markdown import format_docstring, format_prose

pytestmark = pytest.mark.extended


def test_options_variables_and_paths_become_code() -> None:
    assert format_prose("See --on-lab, $PGUSER or ~/.my.cnf.") == "See `--on-lab`, `$PGUSER` or `~/.my.cnf`."


def test_markup_is_escaped_only_outside_code() -> None:
    assert format_prose("<a> * `<b> * --c`") == r"&lt;a> \* `<b> * --c`"


def test_docstring_is_the_same_whether_or_not_python_has_dedented_it() -> None:
    """Python 3.13 removes the indentation of docstrings, and earlier versions keep it."""
    indented = "Title.\n\n    One\n    line.\n\n    \b\n    a   b\n      c\n    "
    expected = "Title.\n\nOne line.\n\n```text\na   b\n  c\n```"
    assert format_docstring(indented) == format_docstring(indented.replace("\n    ", "\n")) == expected
