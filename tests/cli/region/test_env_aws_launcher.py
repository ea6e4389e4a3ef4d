"""Tests that lab shells use the user's AWS CLI if it is version 2. A fake stands in for it."""

import os
import sys
from pathlib import Path

import pytest

from aurora_lab.cli.region import doctor
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.client.environment import activation_change, deactivation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from support import marks
from support.aws_cli import write_fake_aws_cli
from support.commands import run_command
from support.fakes.script import patch_imports

pytestmark = [pytest.mark.extended, marks.isolated_cli]

INFO = RegionInfo(1, 4566, "127.0.0.1", 5499, "token", "us-west-2", "embedded")
BUNDLED_AWS = Path(launchers.lab_bin_folders()[0]) / "aws"


@pytest.mark.parametrize(
    ("version", "interpreter", "accepted"),
    [
        ("2.36.47", sys.executable, True),
        ("2.13.0", sys.executable, True),
        ("2.12.9", sys.executable, False),  # ignores AWS_ENDPOINT_URL, so it would call real AWS
        ("1.47.0", sys.executable, False),
        ("2.36.47", "/bin/sh", False),  # a wrapper script, which may set a profile
    ],
    ids=["recent", "oldest supported", "too old", "version 1", "wrapper"],
)
def test_find_aws_cli_accepts_only_unwrapped_version_2_13_or_later(
    tmp_path: Path, version: str, interpreter: str, accepted: bool
) -> None:
    program = write_fake_aws_cli(tmp_path / "own", version, interpreter)
    path = os.pathsep.join([str(BUNDLED_AWS.parent), "/nonexistent", str(program.parent)])
    assert launchers.find_aws_cli({"PATH": path}) == (str(program) if accepted else None)


def test_lab_shell_uses_only_aws_from_users_folder_until_it_is_removed(tmp_path: Path) -> None:
    user_aws = write_fake_aws_cli(tmp_path / "own", "2.36.47")
    (user_aws.parent / "python").symlink_to("/bin/false")
    home, before = Home(tmp_path / "home"), {"PATH": str(user_aws.parent)}
    home.folder.mkdir()
    configure_shell_clients(home, INFO, before)
    assert home.programs_folder.stat().st_mode & 0o777 == 0o700, (
        "other users' shells can't run the launchers in this folder"
    )
    shell = activation_change(home, INFO, None, before).apply(before)
    command = ["/bin/sh", "-c", "command -v python; aws rds 'two words'"]
    python, output = run_command(command, env=shell).stdout.splitlines()
    assert Path(python).parent == BUNDLED_AWS.parent
    assert output == "aws-cli/2.36.47 ['rds', 'two words']"
    assert deactivation_change(home, None, shell).apply(shell) == before
    user_aws.unlink()
    assert run_command(["aws", "--version"], env=shell).stdout.startswith("aws-cli/1."), (
        "the launcher falls back to the lab's bundled AWS CLI"
    )
    configure_shell_clients(home, INFO, shell)
    assert not (home.programs_folder / "aws").exists()


def test_aws_cli_version_is_cached_across_processes(tmp_path: Path) -> None:
    user_aws = write_fake_aws_cli(tmp_path / "own", "1.47.0")
    for _process in range(2):
        launchers.aws_cli_version.cache_clear()
        launchers.update_aws_launcher(tmp_path / "programs", {"PATH": str(user_aws.parent)})
    assert (user_aws.parent / "asked").read_text() == "."


def test_doctor_reports_which_aws_cli_is_used(tmp_path: Path) -> None:
    user_aws = write_fake_aws_cli(tmp_path / "own", "2.36.47")
    finding = doctor.check_aws_cli({"PATH": os.pathsep.join([str(BUNDLED_AWS.parent), str(user_aws.parent)])})
    assert (finding.level, finding.found) == (doctor.Level.GOOD, f"2.36.47 (your own, {user_aws})")
    finding = doctor.check_aws_cli({"PATH": str(BUNDLED_AWS.parent)})
    assert finding.found.startswith("1.")
    assert str(BUNDLED_AWS) in finding.found


def test_doctor_reports_version_timeout_without_real_aws_warning(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    slow = tmp_path / "aws"
    slow.write_text("#!/bin/sh\nexec sleep 600\n")
    slow.chmod(0o755)
    monkeypatch.setattr(launchers, "VERSION_TIMEOUT_SECONDS", 0.1)
    patch_imports(monkeypatch, doctor, program_folders=lambda _: [])
    finding = doctor.check_aws_cli({"PATH": f"{tmp_path}:/bin"})
    assert finding.found == f"{slow} did not report its version"
    assert "real AWS" not in finding.advice
