"""Tests the stall timeout and the progress bar of a download's child process."""

from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import downloads, progress_bar
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import DownloadInterruptedError, NoBuildError

pytestmark = pytest.mark.extended


@pytest.fixture(autouse=True)
def fast_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(downloads, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(progress_bar, "POLL_SECONDS", 0.01)


def run(script: str, packages: Path) -> str:
    (staging := packages / "staging").mkdir()
    folder = downloads.download_folder(packages / "server-1")
    return downloads.run_download(["sh", "-c", script], "a server", staging, folder, {"FOLDER": str(folder)})


@pytest.mark.essential
@pytest.mark.parametrize("place", ["folder", "TMPDIR"])
def test_bytes_that_arrive_count_as_progress(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, place: str
) -> None:
    folders = {"folder": downloads.download_folder(tmp_path / "server-1"), "TMPDIR": tmp_path / "staging/tmp"}
    seen = []

    def expired(_timeout: object, progress: object) -> bool:
        seen.append(progress)
        if len(seen) <= 4:
            (folders[place] / f"part-{len(seen)}").write_bytes(b"1")
        else:
            (tmp_path / "staging/done").touch()
        return False

    monkeypatch.setattr(downloads.StallTimeout, "expired", expired)
    assert run("until [ -e done ]; do sleep 0.01; done; echo done", tmp_path) == "done\n"
    assert len(set(seen[:5])) == 5


def test_stalled_download_is_killed(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(downloads, "STALL_SECONDS", 0.1)
    with pytest.raises(
        RuntimeUnavailableError, match=r"a server could not be fetched: nothing arrived for 0\.1 s"
    ):
        run("exec sleep 600", tmp_path)
    assert progress_bar.read_heartbeat(tmp_path) == 0


@pytest.mark.parametrize("kind", [DownloadInterruptedError, NoBuildError])
def test_child_reports_its_kind_of_failure(tmp_path: Path, kind: type[NoBuildError]) -> None:
    with pytest.raises(kind, match="fetched: the cause"):
        run(f"echo the cause >&2; exit {kind.exit_code}", tmp_path)


def test_watcher_sees_the_bar_and_the_heartbeat(tmp_path: Path) -> None:
    script = """cd "$FOLDER"; mkdir archives; head -c 1000000 /dev/zero >archives/a
        echo '{"a": 2000000, "b": 1000000}' >manifest.json; until [ -e ../seen ]; do sleep 0.01; done"""
    heartbeats = []

    def on_change(bar: str) -> None:
        if bar == f"[{'#' * 10:<30}]   1 of 3 MB, a server":
            heartbeats.append(progress_bar.read_heartbeat(tmp_path))
            (tmp_path / "seen").touch()

    with progress_bar.watch_progress(tmp_path, "server-", on_change):
        run(script, tmp_path)
    assert heartbeats[0] > 0
    assert progress_bar.read_progress(tmp_path) == ""
