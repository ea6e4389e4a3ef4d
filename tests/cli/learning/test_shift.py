"""Tests `aurora-lab shift`: its report and notebook, interruptions, and `--missed`."""

import signal
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.course.formats.cell_matching import read_shift_seed
from aurora_lab.course.formats.notebooks import read
from aurora_lab.course.places import HOME_PAGE
from aurora_lab.course.shift.incidents import INCIDENTS_BY_NAME
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from support import marks
from support.live.region import eventually, start_local_region

TIMEOUT_SECONDS = 60.0

pytestmark = [marks.isolated_cli, pytest.mark.extended]

FIXED_OUTCOME = Outcome("no index", "vouchers", 61.0, 75.0, True, ["vouchers", "index"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("number", "code"),
    [
        (signal.SIGINT, 0),
        pytest.param(signal.SIGTERM, 128 + signal.SIGTERM, marks=pytest.mark.slow),
        pytest.param(signal.SIGHUP, 128 + signal.SIGHUP, marks=pytest.mark.slow),
    ],
)
def test_interrupted_shift_writes_partial_report_and_notebook(
    tmp_path: Path, number: signal.Signals, code: int
) -> None:
    log_file, page = tmp_path / "output", tmp_path / "night.md"
    command = [sys.executable, "-m", "aurora_lab.cli", "shift"]
    with start_local_region() as region, log_file.open("wb") as output:
        shift = subprocess.Popen(
            [*command, "--seed", "7", "--minutes", "3", "--page", str(page)],
            env=region.environment() | {"COLUMNS": "120"},  # the test looks for a whole phrase
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )
        try:
            eventually(
                lambda: "  The phone rings: " in log_file.read_text(), "the phone rings", TIMEOUT_SECONDS
            )
            shift.send_signal(number)
            assert shift.wait(TIMEOUT_SECONDS) == code
        finally:
            shift.kill()
            shift.wait()
        again = subprocess.run(
            [*command, "--last"], env=region.environment(), capture_output=True, text=True, check=False
        )
    text = page.read_text(encoding="utf-8")
    assert "seed 7, up to 3 minutes. **It was cut short after 1 of 5 incidents.**" in text
    assert "| nothing ✗" in text
    assert text in log_file.read_text(encoding="utf-8")
    assert again.stdout == text, again.stderr
    assert read_shift_seed(read(page.with_suffix(".ipynb"))) == 7


@pytest.mark.slow
def test_missed_option_replays_only_missed_incidents_and_updates_home_page(tmp_path: Path) -> None:
    missed = Outcome("old password", "loyalty", 200.0, 9.0, False)
    (tmp_path / HOME_PAGE).write_text("# Your lessons\n\n[00](00_start_here.ipynb)\n")
    with start_local_region() as region:
        save_shift(region.home, ShiftRecord(7, 45, "2027-01-02", 5, [FIXED_OUTCOME, missed]))
        result = subprocess.run(
            [
                sys.executable,
                "-m",
                "aurora_lab.cli",
                "shift",
                "--missed",
                "--minutes",
                "3",
                "--page",
                "night.md",
            ],
            env={**region.environment(), "AURORA_LAB_WORKSPACE": str(tmp_path)},
            cwd=tmp_path,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
    assert result.returncode == 0, result.stderr
    text = (tmp_path / "night.md").read_text(encoding="utf-8")
    assert "Fixed in time: **0 of 1**" in text
    assert "valid until 'infinity'" in text
    assert "loyalty" not in text
    assert INCIDENTS_BY_NAME[missed.name].phone_call in " ".join(result.stdout.split())
    assert not (tmp_path / "night.ipynb").exists()
    assert "0 of 1 went well" in (tmp_path / HOME_PAGE).read_text(encoding="utf-8")


def test_missed_option_fails_without_missed_incidents_or_with_last(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def error_output(*options: str) -> str:
        result = CliRunner().invoke(main, ["shift", "--missed", *options])
        assert result.exit_code == 1
        return result.output

    monkeypatch.setenv("AURORA_LAB_HOME", str(tmp_path))
    assert "There's no shift to show" in error_output()
    save_shift(Home(tmp_path), ShiftRecord(7, 45, "2027-01-02", 1, [FIXED_OUTCOME]))
    assert "You missed nothing" in error_output()
    assert "Choose one" in error_output("--last")
