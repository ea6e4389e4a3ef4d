"""Lab shells use the learner's own AWS CLI where that is version 2. Here it only says so."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.cli.region import doctor
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.client.environment import activation_change, deactivation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from support import marks
from support.aws_cli import write_fake_aws_cli
from support.commands import run_command

pytestmark = marks.isolated_cli

INFO = RegionInfo(1, 4566, "127.0.0.1", 5499, "token", "us-west-2", "embedded")
LAB = Path(launchers.lab_bin_folders()[0]) / "aws"


@pytest.mark.parametrize(
    ("version", "interpreter", "taken"),
    [
        ("2.36.47", sys.executable, True),
        ("2.13.0", sys.executable, True),
        ("2.12.9", sys.executable, False),  # would call real AWS
        ("1.47.0", sys.executable, False),
        ("2.36.47", "/bin/sh", False),  # a company's, which may set a profile first
    ],
)
def test_the_learners_own_aws_is_taken_if_it_is_version_2(
    tmp_path: Path, version: str, interpreter: str, taken: bool
) -> None:
    program = write_fake_aws_cli(tmp_path / "own", version, interpreter)
    path = os.pathsep.join([str(LAB.parent), "/nonexistent", str(program.parent)])
    assert launchers.find_aws_cli({"PATH": path}) == (str(program) if taken else None)


def test_a_lab_shell_has_the_learners_aws_but_no_other_program_of_its_folder(tmp_path: Path) -> None:
    own = write_fake_aws_cli(tmp_path / "own", "2.36.47")
    (own.parent / "python").symlink_to("/bin/false")
    home, before = Home(tmp_path / "home"), {"PATH": str(own.parent)}
    home.folder.mkdir()
    configure_shell_clients(home, INFO, before)
    assert home.programs_folder.stat().st_mode & 0o777 == 0o700, "other users' shells pass it by"
    shell = activation_change(home, INFO, None, before).apply(before)
    ask = ["/bin/sh", "-c", "command -v python; aws rds 'two words'"]
    python, said = run_command(ask, env=shell).stdout.splitlines()
    assert Path(python).parent == LAB.parent
    assert said == "aws-cli/2.36.47 ['rds', 'two words']"
    assert deactivation_change(home, None, shell).apply(shell) == before
    own.unlink()
    assert run_command(["aws", "--version"], env=shell).stdout.startswith("aws-cli/1."), (
        "the lab's own stands in"
    )
    configure_shell_clients(home, INFO, shell)
    assert not (home.programs_folder / "aws").exists()


def test_a_program_is_asked_for_its_version_only_once(tmp_path: Path) -> None:
    own = write_fake_aws_cli(tmp_path / "own", "1.47.0")
    for _process in range(2):
        launchers.aws_cli_version.cache_clear()
        launchers.update_aws_launcher(tmp_path / "programs", {"PATH": str(own.parent)})
    assert (own.parent / "asked").read_text() == "."


def test_the_doctor_names_the_aws_that_is_used(tmp_path: Path) -> None:
    own = write_fake_aws_cli(tmp_path / "own", "2.36.47")
    found = doctor.check_aws_cli({"PATH": os.pathsep.join([str(LAB.parent), str(own.parent)])})
    assert (found.level, found.found) == (doctor.Level.GOOD, f"2.36.47 (your own, {own})")
    found = doctor.check_aws_cli({"PATH": str(LAB.parent)})
    assert found.found.startswith("1.")
    assert str(LAB) in found.found


def test_the_doctor_accuses_no_aws_that_is_only_slow(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    slow = tmp_path / "aws"
    slow.write_text("#!/bin/sh\nexec sleep 600\n")
    slow.chmod(0o755)
    monkeypatch.setattr(launchers, "VERSION_TIMEOUT_SECONDS", 0.1)
    monkeypatch.setattr(doctor, "program_folders", lambda _: [])
    found = doctor.check_aws_cli({"PATH": f"{tmp_path}:/bin"})
    assert found.found == f"{slow} did not report its version"
    assert "real AWS" not in found.advice
