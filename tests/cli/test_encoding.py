"""Tests the command line's output on terminals that don't support UTF-8."""

from __future__ import annotations

import os
import sys

import pytest

from aurora_lab.cli import encoding
from support import marks
from support.commands import run_command

pytestmark = marks.isolated_cli


@pytest.mark.parametrize("command", [["progress"], ["facts", "3.11"], ["drill", "--help"]], ids=" ".join)
def test_commands_succeed_on_latin_1_terminal(command: list[str], tmp_path) -> None:
    environment = {**os.environ, "PYTHONIOENCODING": "iso-8859-1", "AURORA_LAB_HOME": str(tmp_path)}
    result = run_command(
        [sys.executable, "-m", "aurora_lab.cli", *command], env=environment, encoding="iso-8859-1"
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout


def test_transliteration_approximates_only_unencodable_characters() -> None:
    encoding.enable_transliteration()
    assert (
        "✓ café → Dvořák… ☃".encode("iso-8859-1", encoding.ERROR_HANDLER_NAME)
        == b"+ caf\xe9 > Dvor\xe1k... ?"
    )
