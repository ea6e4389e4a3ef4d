"""Tests the command line's output on terminals that don't support UTF-8."""

import io
import os
import sys
from types import SimpleNamespace

import pytest

from aurora_lab.cli import encoding
from support import marks
from support.commands import run_command

pytestmark = [marks.isolated_cli]


@pytest.mark.extended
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


@pytest.mark.parametrize(("name", "needs_ascii"), [("UTF8", False), ("latin-1", True)])
def test_only_other_encodings_get_replacements_and_escaped_json(monkeypatch, name, needs_ascii) -> None:
    streams = SimpleNamespace(**{key: io.TextIOWrapper(io.BytesIO(), name) for key in ("stdout", "stderr")})
    monkeypatch.setattr(encoding, "sys", streams)
    encoding.enable_transliteration()
    assert encoding.json_needs_ascii() is needs_ascii
    assert {streams.stdout.errors, streams.stderr.errors} == {
        encoding.ERROR_HANDLER_NAME if needs_ascii else "strict"
    }


def test_undecodable_bytes_of_a_file_name_are_written_back() -> None:
    encoding.enable_transliteration()
    assert "a\udc80\udcffb\udc7f".encode("ascii", encoding.ERROR_HANDLER_NAME) == b"a\x80\xffb?"
    with pytest.raises(UnicodeDecodeError):
        b"\xff".decode("ascii", encoding.ERROR_HANDLER_NAME)


def test_symbols_of_tables_and_charts_keep_their_meaning_in_ascii() -> None:
    encoding.enable_transliteration()
    text = "✓✗ ○● ▁▃█ ─│ ’“ ←→↑↓ ≈≤≥ ⚠"
    assert text.encode("ascii", encoding.ERROR_HANDLER_NAME) == b"+x o* .:# -| '\" <>^v ~<=>= !"
