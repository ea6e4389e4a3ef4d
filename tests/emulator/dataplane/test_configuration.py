"""The text of PostgreSQL's configuration files, and the generated `restore_command`."""

import subprocess
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.configuration import (
    build_restore_command,
    format_conninfo,
    quote_setting,
    render_passfile,
)


def test_settings_conninfo_passfile_and_restore_command_are_escaped() -> None:
    assert quote_setting("it's \\ here") == "'it''s \\\\ here'"
    with pytest.raises(ValueError, match="control characters"):
        quote_setting("two\nlines")
    assert format_conninfo(host="h", password="it's") == "host='h' password='it\\'s'"
    assert render_passfile({"u:1": "a\\b"}) == "*:*:*:u\\:1:a\\\\b\n"
    command = build_restore_command((Path("/some where/it's 5%/pg_wal"),), Path("/x/asked"))
    assert "'/some where/it'\\''s 5%%/pg_wal'/%f" in command


def test_restore_command_distinguishes_failed_copy_from_missing_segment(tmp_path: Path) -> None:
    source, requests, target = tmp_path / "durable", tmp_path / "requests", tmp_path / "pg_wal"
    for folder in (source, requests, target):
        folder.mkdir()
    (source / "here").write_text("log")
    command = build_restore_command((tmp_path / "gone", source), requests)

    def exit_code(name: str, path: Path) -> int:
        line = command.replace("%f", name).replace("%p", str(path))
        return subprocess.run(["sh", "-c", line], capture_output=True, check=False).returncode

    assert exit_code("here", target / "here") == 0
    assert (target / "here").read_text() == "log"
    assert exit_code("not-there", target / "not-there") == 1
    assert exit_code("here", tmp_path / "no-such-folder" / "here") > 125
    assert sorted(file.name for file in requests.iterdir()) == ["here", "not-there"]
