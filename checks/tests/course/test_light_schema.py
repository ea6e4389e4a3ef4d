"""What reads notebooks doesn't wait for a parser that it has no use for."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from support import marks
from support.commands import run_command

pytestmark = marks.slow("aurora_lab/course/light_schema.py")


@pytest.mark.parametrize("module", ["notebooks", "source", "authoring.build", "grading.notebook"])
def test_the_parser_is_there_and_is_not_loaded(module: str, tmp_path: Path) -> None:
    """A clone doesn't have it: one that tells when it's imported stands in for it."""
    (tmp_path / "rfc3987_syntax.py").write_text("print('loaded')\ndef is_valid_syntax(*_): return True\n")
    program = f"import aurora_lab.course.{module}; print('then'); import rfc3987_syntax"
    said = run_command([sys.executable, "-c", program], env={"PYTHONPATH": str(tmp_path)}, check=True)
    assert said.stdout.split() == ["then", "loaded"]
