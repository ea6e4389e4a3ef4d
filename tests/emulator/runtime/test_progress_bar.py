"""Tests which progress bars are shown, and how."""

import io
import os
from pathlib import Path

from aurora_lab.emulator.runtime import downloads, progress_bar


def test_bar_of_a_killed_process_or_another_package_is_ignored(tmp_path: Path) -> None:
    (folder := downloads.download_folder(tmp_path / "server-1")).mkdir()
    (bar := folder / downloads.BAR_FILE).write_text("half")
    assert [progress_bar.read_progress(tmp_path, prefix) for prefix in ("server-", "client-")] == ["half", ""]
    os.utime(bar, (1, 1))
    assert (progress_bar.read_progress(tmp_path), progress_bar.read_heartbeat(tmp_path)) == ("", 0)


def test_progress_line_covers_a_longer_bar_and_is_erased() -> None:
    line = progress_bar.ProgressLine(stream := io.StringIO())
    for bar in ("", "long", "long", "ab", ""):
        line.draw(bar)
    assert stream.getvalue() == "\rlong\rab  \r  \r"
