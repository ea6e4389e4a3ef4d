from __future__ import annotations

import errno
import json
import os
import re
import socket
from collections import namedtuple
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.errors import explain_os_error
from aurora_lab.cli.learning.open import choose_lesson
from aurora_lab.cli.region import doctor, logs
from aurora_lab.cli.region.doctor import Level
from aurora_lab.course.lesson_record import LessonRecord
from aurora_lab.course.progress import ProgressLog
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from support import marks
from support.fakes.lab_api import RunCli
from support.temp_folders import fill_disk, mount_small_disk

pytestmark = [marks.isolated_cli, pytest.mark.user]

Usage = namedtuple("Usage", "total used free")


def one_sentence(stderr: str) -> str:
    lines = stderr.splitlines()
    assert len(lines) == 1, stderr
    assert lines[0].startswith("aurora-lab: ")
    return lines[0]


@pytest.mark.parametrize("command", [["start"], ["open", "--no-browser"]])
def test_a_home_that_cannot_be_made(run_cli: RunCli, tmp_path: Path, command: list[str]) -> None:
    (tmp_path / "file").touch()
    result = run_cli(*command, "--home", str(tmp_path / "file" / "home"))
    assert result.exit_code == 1
    assert re.search("cannot be written .*Choose another with --home", one_sentence(result.stderr))


def test_a_home_of_somebody_else(run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr(context.tempfile, "TemporaryFile", refuse)
    result = run_cli("start", "--home", str(tmp_path / "home"))
    assert result.exit_code == 1
    assert "cannot be written (permission denied)" in one_sentence(result.stderr)


def test_a_full_disk_is_seen_before_anything_is_started(
    run_cli: RunCli, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(context.shutil, "disk_usage", lambda _: Usage(10**9, 10**9, 3 * 2**20))
    result = run_cli("start")
    assert result.exit_code == 1
    assert "is full: 3 MB are left, and a small cluster needs 200 MB" in one_sentence(result.stderr)


def test_a_region_with_clusters_starts_with_little_room_left(
    run_cli: RunCli, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else nobody could delete one to make some."""
    home = Home(tmp_path / "home")
    home.folder.mkdir()
    home.state.touch()
    monkeypatch.setattr(context.shutil, "disk_usage", lambda _: Usage(10**9, 10**9, 3 * 2**20))
    started = []
    info = RegionInfo(1, 1, "127.0.0.1", 5432, "", "us-west-2", "embedded")
    monkeypatch.setattr(
        context.client, "start_region", lambda *given, **_: started.append(given[0].folder) or info
    )
    run_cli("start", "--home", str(home.folder))
    assert started == [home.folder]


@pytest.mark.root
def test_a_disk_that_is_really_full(run_cli: RunCli) -> None:
    with mount_small_disk(0.0625) as disk:
        fill_disk(disk)
        result = run_cli("start", "--home", str(disk))
        assert result.exit_code == 1
        assert f"The disk that holds {disk} is full" in one_sentence(result.stderr)


@pytest.mark.usefixtures("region")
def test_a_workspace_that_cannot_be_written(run_cli: RunCli, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    result = run_cli("open", "--no-browser", "--workspace", str(tmp_path / "file" / "work"))
    assert result.exit_code == 1
    assert re.search("folder of notebooks .* cannot be written.*--workspace", one_sentence(result.stderr))


def test_a_lesson_that_is_not_there(run_cli: RunCli) -> None:
    for command in (["open", "42"], ["42"], ["reset", "42"]):
        result = run_cli(*command)
        assert result.exit_code == 1
        assert "There is no lesson '42'. The lessons are: 05_hands_on_psql, 07" in one_sentence(result.stderr)


@pytest.mark.usefixtures("region")
def test_a_port_that_is_taken(run_cli: RunCli) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        result = run_cli("open", "--no-browser", "--port", str(port))
    assert result.exit_code == 1
    assert f"Port {port} is taken. Choose another with --port" in one_sentence(result.stderr)


@pytest.mark.parametrize(
    ("error", "sentence"),
    [
        (OSError(errno.ENOSPC, "No space left on device"), "The disk is full."),
        (OSError(errno.ENOSPC, "No space left on device", "/x/y"), "The disk that holds /x/y is full."),
        (PermissionError(errno.EACCES, "Permission denied", "/x"), "You have no permission for /x."),
        (OSError(errno.EROFS, "Read-only file system", "/x"), "You have no permission for /x."),
        (NotADirectoryError(errno.ENOTDIR, "Not a directory", "/x"), "/x is in the way"),
    ],
)
def test_the_systems_refusals_in_plain_words(error: OSError, sentence: str) -> None:
    assert (explain_os_error(error) or "").startswith(sentence)


def test_a_refusal_without_plain_words_keeps_its_traceback() -> None:
    assert explain_os_error(OSError(errno.EIO, "Input/output error", "/x")) is None


def test_reset_moves_the_home_aside_and_says_where(run_cli: RunCli, home: Home) -> None:
    home.folder.mkdir()
    (home.folder / "region.sqlite3").write_text("state")
    assert run_cli("reset", input="n\n").exit_code == 130
    assert home.folder.exists()
    result = run_cli("reset", "--yes")
    assert result.exit_code == 0
    (aside,) = home.folder.parent.glob("home.20*")
    assert re.fullmatch(r"home\.\d{4}-\d\d-\d\d-\d{6}", aside.name)
    assert str(aside) in result.stdout
    assert (aside / "region.sqlite3").read_text() == "state"
    assert not home.folder.exists()


def test_reset_takes_servers_files_that_lie_elsewhere_along(
    run_cli: RunCli, home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    apart = tmp_path / "apart" / "data"
    apart.mkdir(parents=True)
    (apart / "PG_VERSION").write_text("17")
    home.folder.mkdir()
    monkeypatch.setattr(Home, "data", property(lambda _: apart))
    result = run_cli("reset", "--yes")
    (aside,) = apart.parent.glob("data.20*")
    assert (aside / "PG_VERSION").exists()
    assert str(aside) in result.stdout


def test_reset_where_there_is_nothing(run_cli: RunCli) -> None:
    result = run_cli("reset", "--yes")
    assert result.exit_code == 0
    assert "nothing to reset" in result.stdout


def test_reset_of_a_lesson_says_where_the_work_is(run_cli: RunCli, workspace: Path) -> None:
    workspace.mkdir()
    (workspace / "05_hands_on_psql.ipynb").write_text("my work")
    result = run_cli("reset", "05")
    (backup,) = (workspace / "backups").iterdir()
    assert backup.read_text() == "my work"
    assert str(backup) in result.stdout


def test_reset_of_a_lesson_begins_it_anew_and_keeps_what_was_noted(run_cli: RunCli, home: Home) -> None:
    LessonRecord(home, "05").record_prediction("05.1", "a")
    for exercise in ("05.1", "07.1"):
        ProgressLog(home).record_pass(exercise)
    result = run_cli("reset", "05")
    assert LessonRecord(home, "05").entries() == {}
    (kept,) = (home.folder / "course").glob("lesson-05.*.json")
    assert "prediction" in kept.read_text()
    assert str(kept) in result.stdout
    assert list(ProgressLog(home).solved_exercises()) == ["07.1"]


def test_reset_of_the_region_keeps_what_was_solved(run_cli: RunCli, home: Home) -> None:
    ProgressLog(home).record_pass("05.1")
    home.log.write_text("a region was here")
    run_cli("reset", "--yes")
    assert not home.log.exists()
    assert list(ProgressLog(home).solved_exercises()) == ["05.1"]
    assert "nothing to reset" in run_cli("reset", "--yes").stdout


def test_watch_without_a_terminal_says_so(run_cli: RunCli) -> None:
    result = run_cli("watch")
    assert result.exit_code == 1
    assert "`watch` needs a terminal" in one_sentence(result.stderr)


def test_the_first_lesson_that_is_not_done_is_chosen(course: Path, home: Home) -> None:
    path = course / "05_hands_on_psql.ipynb"
    notebook = json.loads(path.read_text())
    mark = {"aurora_lab": {"role": "check", "exercise": "05.1"}}
    notebook["cells"].append({"cell_type": "code", "metadata": mark, "source": ""})
    path.write_text(json.dumps(notebook))
    before = choose_lesson(course, None)
    ProgressLog(home).record_pass("05.1")
    after, named = choose_lesson(course, None), choose_lesson(course, "5")
    assert [item and item.number for item in (before, after, named)] == ["05", "07", "05"]


def test_progress_says_what_is_done_and_where_it_is_kept(run_cli: RunCli, home: Home) -> None:
    result = run_cli("progress")
    assert "05 hands on psql:" in result.stdout
    assert f"Kept in {home.folder / 'progress.txt'}." in result.stderr


def test_logs_show_the_end_and_nothing_else(run_cli: RunCli, home: Home) -> None:
    assert "There is no log yet" in run_cli("logs").stderr
    home.folder.mkdir()
    home.log.write_text("".join(f"line {number}\n" for number in range(100)))
    assert run_cli("logs", "-n", "2").stdout == "line 98\nline 99\n"
    assert "There is no instance 'shop-1'" in run_cli("logs", "shop-1").stderr


def test_a_followed_log_is_shown_once_though_it_is_set_aside(
    run_cli: RunCli, home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    def server() -> Iterator[None]:
        """Does one thing whenever the command waits."""
        with home.log.open("a") as file:
            file.write("three\n")
        home.log.rename(home.folder / "aside")
        home.log.write_text("four\n")
        yield
        home.log.write_text("5\n")
        yield
        raise KeyboardInterrupt

    home.folder.mkdir()
    home.log.write_text("one\ntwo\n")
    steps = server()
    monkeypatch.setattr(logs, "time", SimpleNamespace(sleep=lambda _seconds: next(steps)))
    assert run_cli("logs", "-f", "-n", "1").stdout.split() == ["two", "three", "four", "5"]


def test_a_terminal_is_told_nothing_by_what_others_have_written(
    run_cli: RunCli, home: Home, capsys: pytest.CaptureFixture[str]
) -> None:
    evil = "SELECT '\x1b]0;pwned\x07\x9b2J' -- é\u202e\t."
    shown = r"SELECT '\x1b]0;pwned\x07\x9b2J' -- é\u202e" + "\t."
    home.folder.mkdir(exist_ok=True)
    home.log.write_text(f"{evil}\n")
    assert run_cli("logs").stdout == f"{shown}\n"
    assert shown.partition(" --")[0] in run_cli("logs", evil).stderr
    context.make_console().print(Text("\x1b]0;pwned\x9b2J", "red"))
    assert capsys.readouterr().out == "\\x1b]0;pwned\\x9b2J\n"


def test_the_doctor_finds_this_machine_fit(run_cli: RunCli, home: Home) -> None:
    result = run_cli("doctor")
    assert result.exit_code == 0, result.output
    assert "The lab can run here." in result.stdout
    for name in ("Python", "PostgreSQL", "Docker", "JupyterLab", "AWS CLI", "psql", "Home", "Disk", "Region"):
        assert re.search(rf"(ok|note) +{name} ", result.stdout), name
    assert not home.folder.exists(), "looking changes nothing"


def test_the_doctor_says_what_is_missing_and_ends_with_1(run_cli: RunCli, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    os.environ["AURORA_LAB_PG_BIN"] = str(tmp_path)
    result = run_cli("doctor", "--home", str(tmp_path / "home"))
    assert result.exit_code == 1
    assert re.search(r"missing +PostgreSQL", result.stdout)
    assert "The lab cannot run yet: PostgreSQL." in result.stdout


def test_an_older_aws_before_ours_is_named(tmp_path: Path) -> None:
    older = tmp_path / "aws"
    older.write_text("#!/bin/sh\necho aws-cli/1.44.0 Python/3.11\n")
    older.chmod(0o755)
    found = doctor.check_aws_cli({"PATH": str(tmp_path)})
    assert found.level is Level.NOTE
    assert f"in this shell `aws` means another one, {older}" in found.found


@pytest.mark.parametrize(
    ("known", "obeys"),
    [((1, 44, 9), False), ((1, 46, 0), True), ((2, 9, 19), False), ((2, 13, 0), True), ((), False)],
)
def test_which_aws_obeys_the_endpoint(known: tuple[int, ...], obeys: bool) -> None:
    assert doctor._supports_endpoint_url(known) is obeys


def test_findings_about_what_is_low() -> None:
    assert doctor.check_memory(100 * 2**20).level is Level.NOTE
    assert doctor.check_python((3, 10)).level is Level.MISSING
    assert doctor.check_python((3, 15)).level is Level.GOOD
    assert doctor.check_environment({"AWS_PROFILE": "work"}).found.endswith("AWS_PROFILE may point elsewhere")
