"""Tests that a moved virtual environment's scripts are repaired, and that `doctor` reports them until then."""

import sys

import pytest

from aurora_lab.cli.region import doctor
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import environment, launchers
from aurora_lab.emulator.client.moved_environment import repair_scripts
from support.commands import run_command
from support.fakes.script import patch_imports

PLAIN = "#!/gone/.venv/bin/python3\n"
QUOTED = "#!/bin/sh\n'''exec' '/gone/my course/.venv/bin/python' \"$0\" \"$@\"\n' '''\n"
BODY = "import sys\nprint('aws-cli/1.46.0', sys.argv[1:])\n"


@pytest.fixture
def scripts(tmp_path):
    (tmp_path / "pyvenv.cfg").touch()
    (tmp_path / "bin").mkdir()
    return tmp_path / "bin"


def write_script(file, header):
    file.write_text(header + BODY)
    file.chmod(0o755)
    return file


@pytest.mark.parametrize("header", [PLAIN, QUOTED], ids=["plain", "path with a space"])
def test_connecting_repairs_the_scripts_that_doctor_reports(scripts, tmp_path, monkeypatch, header):
    moved = [write_script(scripts / name, header) for name in ("aws", "pytest")]
    other = write_script(scripts / "other", "#!/elsewhere/python\n")
    monkeypatch.setattr(launchers, "lab_bin_folders", lambda: [str(scripts)])
    patch_imports(monkeypatch, doctor, environment, program_folders=lambda _: [str(scripts)])
    finding = doctor.check_aws_cli({"PATH": ""})
    assert finding.level is doctor.Level.MISSING
    assert "the folder has moved" in finding.found
    launchers.configure_shell_clients(Home(tmp_path), RegionInfo(1, 1, "", 1, "", "", ""), {"PATH": ""})
    assert {run_command([script, "a b"]).stdout for script in moved} == {"aws-cli/1.46.0 ['a b']\n"}
    assert other.read_text() == f"#!/elsewhere/python\n{BODY}"
    assert doctor.check_aws_cli({"PATH": ""}).level is doctor.Level.GOOD


@pytest.mark.parametrize(
    "header",
    [
        f"#!{sys.executable}\n",
        "#!/usr/bin/env python\n",
        "#!/bin/sh\n'''exec' \"$(dirname -- \"$(realpath -- \"$0\")\")\"/'python' \"$0\" \"$@\"\n' '''\n",
    ],
    ids=["working", "found on the PATH", "relocatable"],
)
def test_scripts_that_have_their_python_are_left_alone(scripts, header):
    script = write_script(scripts / "aws", header)
    repair_scripts(scripts)
    assert script.read_text() == header + BODY


def test_scripts_outside_a_virtual_environment_are_left_alone(scripts):
    (scripts.parent / "pyvenv.cfg").unlink()
    script = write_script(scripts / "aws", PLAIN)
    repair_scripts(scripts)
    assert script.read_text() == PLAIN + BODY
