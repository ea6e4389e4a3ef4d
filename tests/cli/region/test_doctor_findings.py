"""Tests each finding of `aurora-lab doctor` on both sides of its limit, with fakes of the machine."""

import errno
import json
import os
import tempfile
import time
import webbrowser
from importlib.metadata import PackageNotFoundError
from types import SimpleNamespace
from unittest.mock import Mock

import psutil
import pytest

from aurora_lab.cli import small_install
from aurora_lab.cli.region import doctor
from aurora_lab.common.home import RegionInfo
from aurora_lab.emulator.client import client, launchers
from aurora_lab.emulator.runtime import select
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ToolError
from aurora_lab.emulator.runtime.errors import IpcLimitError
from support import marks
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = marks.isolated_cli

MB = 2**20
GB = 2**30
CHECKS = {
    "python": "Python",
    "packages": "Packages",
    "postgresql": "PostgreSQL",
    "containers": "Docker",
    "jupyterlab": "JupyterLab",
    "aws_cli": "AWS CLI",
    "psql": "psql",
    "home": "Home",
    "disk": "Disk",
    "memory": "Memory",
    "sysv_limits": "System V IPC",
    "ports": "Ports",
    "region": "Region",
    "clock": "Clock",
    "browser": "Browser",
    "environment": "Shell",
}


def summary(finding):
    """Return the level, what was found, and whether there is advice."""
    return finding.level, finding.found, bool(finding.advice)


@pytest.fixture
def passing_checks(monkeypatch, home):
    def check(*arguments):
        assert all(argument is os.environ or argument.folder == home.folder for argument in arguments)
        return doctor.Finding(doctor.Level.GOOD, "fine")

    for name in CHECKS:
        monkeypatch.setattr(doctor, f"check_{name}", check)


@pytest.mark.parametrize(("is_small", "skipped"), [(False, ()), (True, ("JupyterLab", "Browser"))])
@pytest.mark.usefixtures("passing_checks")
def test_check_that_raises_is_a_note_and_the_others_still_run(run_cli, monkeypatch, is_small, skipped):
    patch_everywhere(monkeypatch, small_install, is_small_install=lambda: is_small)
    monkeypatch.setattr(doctor, "check_python", Mock(side_effect=ValueError("odd")))
    result = run_cli("doctor", "--json")
    assert result.exit_code == 0
    assert json.loads(result.stdout) == [
        {"name": "Python", "level": "note", "found": "the check failed: ValueError: odd", "advice": ""},
        *(
            {"name": name, "level": "ok", "found": "fine", "advice": ""}
            for name in list(CHECKS.values())[1:]
            if name not in skipped
        ),
    ]


@pytest.mark.usefixtures("passing_checks")
def test_table_has_the_advice_under_its_finding_and_names_all_that_is_missing(run_cli, monkeypatch):
    for name in ("python", "psql"):
        monkeypatch.setattr(
            doctor, f"check_{name}", lambda: doctor.Finding(doctor.Level.MISSING, "[bad]", "Fix it.")
        )
    lines = [" ".join(line.split()) for line in run_cli("doctor").stdout.splitlines()]
    assert lines[:3] == [
        "missing Python [bad]",
        "Fix it.",
        "ok Packages fine",
    ]
    assert lines[-1] == "The lab cannot run yet: Python, psql."


@pytest.mark.parametrize(
    ("runtime", "expected", "can_replace"),
    [
        (
            "containers",
            ("ok", "this home's servers run in containers, and one has just started", False),
            True,
        ),
        ("embedded", ("note", "Docker: 27", True), False),
        (None, ("note", "Nothing runs.", True), False),
    ],
)
def test_containers_are_optional_but_can_replace_postgresql(
    home, monkeypatch, runtime, expected, can_replace
):
    def select_runtime(wanted, folder):
        assert (wanted, folder) == ("auto", home.folder)
        if runtime is None:
            raise RuntimeUnavailableError("Nothing runs.")
        return SimpleNamespace(name=runtime, close=Mock(), run_tool=Mock()), f"{runtime}: Docker: 27"

    patch_everywhere(monkeypatch, select, select_runtime=select_runtime)
    patch_imports(monkeypatch, doctor, find_binaries=Mock(side_effect=RuntimeUnavailableError("No server.")))
    assert summary(doctor.check_containers(home)) == expected
    assert summary(doctor.check_postgresql(home)) == ("missing", "No server.", can_replace)
    assert summary(doctor.check_sysv_limits()) == (
        "note",
        "not checked, because PostgreSQL is missing",
        False,
    )


def test_server_is_found_and_needs_room_in_the_kernel(home, monkeypatch):
    binaries = SimpleNamespace(version="17.10", source="a package", path={"postgres": "bin/postgres"}.get)
    patch_imports(monkeypatch, doctor, find_binaries=lambda: binaries)
    patch_imports(
        monkeypatch,
        doctor,
        require_room_for_server=(room := Mock(side_effect=[None, IpcLimitError("Full.")])),
    )
    assert summary(doctor.check_postgresql(home)) == ("ok", "17.10 from a package", False)
    assert summary(doctor.check_sysv_limits()) == ("ok", "there is room for another server", False)
    assert summary(doctor.check_sysv_limits()) == ("missing", "Full.", False)
    assert room.call_args.args == ("bin/postgres",)


def test_jupyterlab_is_required_and_psql_is_not(monkeypatch):
    patch_imports(monkeypatch, doctor, version={"jupyterlab": "4.4"}.get)
    assert summary(doctor.check_jupyterlab()) == ("ok", "4.4", False)
    patch_imports(monkeypatch, doctor, version=Mock(side_effect=PackageNotFoundError))
    assert summary(doctor.check_jupyterlab()) == ("missing", "not installed", True)
    patch_imports(monkeypatch, doctor, find_psql_folder=lambda: None)
    assert summary(doctor.check_psql()) == ("note", "not found", True)


def test_psql_is_asked_for_its_version(monkeypatch, tmp_path):
    psql = tmp_path / "psql"
    patch_imports(monkeypatch, doctor, find_psql_folder=lambda: tmp_path)
    assert summary(doctor.check_psql()) == ("missing", f"{psql} does not run (no output)", True)
    psql.write_text('#!/bin/sh\n[ "$1" = --version ] && echo "psql (PostgreSQL) 17.10"\n')
    psql.chmod(0o755)
    assert summary(doctor.check_psql()) == ("ok", f"psql (PostgreSQL) 17.10 ({psql})", False)


@pytest.mark.parametrize(("is_small", "level"), [(False, "missing"), (True, "note")])
def test_absent_or_old_aws_cli_is_missing_only_for_the_course(monkeypatch, tmp_path, is_small, level):
    patch_everywhere(monkeypatch, small_install, is_small_install=lambda: is_small)
    patch_imports(monkeypatch, doctor, program_folders=lambda _psql_folder: [])
    environ = {"PATH": str(tmp_path)}
    assert summary(doctor.check_aws_cli(environ)) == (level, "not found", True)
    (aws := tmp_path / "aws").write_text("#!/bin/sh\n")
    aws.chmod(0o755)
    patch_everywhere(monkeypatch, launchers, aws_cli_version={str(aws): (1, 45, 9)}.get)
    assert summary(doctor.check_aws_cli(environ)) == (
        level,
        f"1.45.9 ({aws}) does not support AWS_ENDPOINT_URL",
        True,
    )


def test_home_must_be_writable(home, monkeypatch, tmp_path):
    assert summary(doctor.check_home(home)) == ("ok", str(home.folder), False)
    create_file = Mock(side_effect=OSError(errno.EROFS, "Read-only"))
    patch_imports(monkeypatch, doctor, tempfile, TemporaryFile=create_file)
    assert summary(doctor.check_home(home)) == (
        "missing",
        f"{home.folder} cannot be written (read-only)",
        True,
    )
    assert create_file.call_args.kwargs == {"dir": tmp_path}


@pytest.mark.parametrize(
    ("region", "notebooks", "level", "sizes"),
    [
        (GB, 2 * GB, "ok", ("1.0", "2.0")),
        (2 * GB, GB - 1, "note", ("2.0", "1.0")),
        (200 * MB, GB, "note", ("0.2", "1.0")),
        (200 * MB - 1, GB, "missing", ("0.2", "1.0")),
    ],
)
def test_disk_needs_200_mb_for_the_region(*, home, workspace, monkeypatch, region, notebooks, level, sizes):
    workspace.mkdir()
    patch_imports(
        monkeypatch,
        doctor,
        disk_usage=lambda path: SimpleNamespace(free=notebooks if path == workspace else region),
    )
    found = "{} GB for the region, {} GB for the notebooks".format(*sizes)
    assert summary(doctor.check_disk(home)) == (level, found, level != "ok")


@pytest.mark.parametrize(("free", "level"), [(600 * MB, "ok"), (600 * MB - 1, "note")])
def test_memory_below_600_mb_is_noted(monkeypatch, free, level):
    patch_imports(monkeypatch, doctor, psutil, virtual_memory=lambda: SimpleNamespace(available=free))
    assert summary(doctor.check_memory()) == (level, "0.6 GB available", level != "ok")


@pytest.mark.parametrize(
    ("errors", "listener", "level", "found"),
    [
        ({0: errno.EACCES}, None, "missing", "can't listen on any port of 127.0.0.1 (denied)"),
        ({5432: errno.EADDRINUSE}, ("127.0.0.1", 5432), "ok", "the region listens on 127.0.0.1:5432"),
        ({5432: errno.EADDRINUSE}, ("127.0.0.2", 5432), "ok", "127.0.0.1:5432 is in use, so the region"),
        ({5432: errno.EACCES}, None, "ok", "ports on 127.0.0.1 are available"),
        ({}, ("127.0.0.1", 5433), "ok", "ports on 127.0.0.1 are available"),
    ],
)
def test_ports_say_who_has_5432(*, home, monkeypatch, errors, listener, level, found):
    def bind(port):
        if port in errors:
            raise OSError(errors[port], "Denied")

    info = listener and RegionInfo(1, 1, *listener, "token", "us-west-2", "embedded")
    monkeypatch.setattr(doctor, "_try_bind", bind)
    patch_everywhere(monkeypatch, client, find_running_region={home: info}.__getitem__)
    finding = doctor.check_ports(home)
    assert (finding.level, finding.found[: len(found)], bool(finding.advice)) == (level, found, level != "ok")


def test_region_is_named_while_it_runs(home, region):
    assert summary(doctor.check_region(home)) == ("ok", f"us-west-2 at {region.url}, embedded runtime", False)
    home.info_file.unlink()
    assert summary(doctor.check_region(home)) == ("note", "not running", True)


@pytest.mark.parametrize(("seconds_ahead", "level"), [(55, "ok"), (3600, "note")])
def test_clock_before_the_certificates_is_noted(home, seconds_ahead, level):
    home.certificates.mkdir(parents=True)
    home.ca_file.touch()
    os.utime(home.ca_file, (0, time.time() + seconds_ahead))
    finding = doctor.check_clock(home)
    assert (finding.level, finding.found.endswith("UTC"), bool(finding.advice)) == (
        level,
        level == "ok",
        level != "ok",
    )


@pytest.mark.parametrize(
    ("has_desktop", "browser", "expected"),
    [
        (True, SimpleNamespace(name="firefox"), ("ok", "firefox", False)),
        (True, SimpleNamespace(), ("ok", "found", False)),
        (True, webbrowser.Error(), ("note", "none was found", True)),
        (False, SimpleNamespace(name="lynx"), ("note", "no desktop was found here", True)),
    ],
)
def test_browser_needs_a_desktop(monkeypatch, has_desktop, browser, expected):
    patch_imports(monkeypatch, doctor, can_open_browser=lambda environ: environ["desktop"])
    patch_everywhere(monkeypatch, webbrowser, get=Mock(side_effect=[browser]))
    assert summary(doctor.check_browser({"desktop": has_desktop})) == expected


@pytest.mark.parametrize(
    ("names", "conflicts"),
    [
        (["PATH"], ""),
        (
            ["AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID"],
            "; AWS_ACCESS_KEY_ID, AWS_ENDPOINT_URL may point elsewhere",
        ),
    ],
)
def test_other_shell_is_told_which_variables_conflict(names, conflicts):
    finding = doctor.check_environment(dict.fromkeys(names, "x"))
    assert summary(finding) == ("note", f"it does not point at the region{conflicts}", True)


def test_home_whose_containers_do_not_start_cannot_run(home, monkeypatch):
    runtime = SimpleNamespace(
        name="containers", close=Mock(), run_tool=Mock(side_effect=ToolError("ambiguous"))
    )
    patch_everywhere(monkeypatch, select, select_runtime=lambda *_: (runtime, "containers: Docker answers"))
    level, text, _ = summary(doctor.check_containers(home))
    assert (level, text.endswith("none starts: ambiguous"), runtime.close.called) == ("missing", True, True)
