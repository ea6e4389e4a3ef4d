"""Tests that reading notebooks doesn't import the slow `rfc3987_syntax` parser."""

import sys
from pathlib import Path

import pytest

from support.commands import run_command

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    "module",
    ["course.formats.notebooks", "course.formats.lesson_source", "authoring.build", "grader.notebook"],
)
def test_notebook_modules_skip_rfc3987_parser_but_leave_it_importable(module: str, tmp_path: Path) -> None:
    """A checkout doesn't install the parser, so a fake that prints on import stands in for it."""
    (tmp_path / "rfc3987_syntax.py").write_text("print('loaded')\ndef is_valid_syntax(*_): return True\n")
    program = f"import aurora_lab.{module}; print('then'); import rfc3987_syntax"
    result = run_command([sys.executable, "-c", program], env={"PYTHONPATH": str(tmp_path)}, check=True)
    assert result.stdout.split() == ["then", "loaded"]
