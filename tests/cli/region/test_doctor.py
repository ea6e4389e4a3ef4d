"""Tests `aurora-lab doctor` and its checks."""

import os
import re
import tomllib
from importlib.metadata import packages_distributions
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from aurora_lab.cli.region import doctor
from aurora_lab.cli.region.doctor import Level
from aurora_lab.common.home import Home
from support import ROOT, marks
from support.fakes.lab_api import RunCli
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = [pytest.mark.extended, marks.isolated_cli, pytest.mark.user]


def test_doctor_passes_on_this_machine_without_creating_home(run_cli: RunCli, home: Home) -> None:
    result = run_cli("doctor")
    assert result.exit_code == 0, result.output
    assert "The lab can run here." in result.stdout
    for name in ("Python", "PostgreSQL", "Docker", "JupyterLab", "AWS CLI", "psql", "Home", "Disk", "Region"):
        assert re.search(rf"(ok|note) +{name} ", result.stdout), name
    assert not home.folder.exists(), "doctor creates no files"


def test_doctor_exits_1_if_postgresql_is_missing(run_cli: RunCli, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(doctor, "COURSE_IMPORTS", "sys")  # they take seconds
    (tmp_path / "file").touch()
    os.environ["AURORA_LAB_PG_BIN"] = str(tmp_path)
    result = run_cli("doctor", "--home", str(tmp_path / "home"))
    assert result.exit_code == 1
    assert re.search(r"missing +PostgreSQL", result.stdout)
    assert "The lab cannot run yet: PostgreSQL." in result.stdout


@pytest.mark.slow
def test_package_that_cannot_be_imported_is_missing(run_cli, tmp_path):
    # psycopg tries this module first. The lab has none of that name, so the folder stays on the path.
    (tmp_path / "psycopg_c.py").write_text("raise SystemExit('built for another Python')")
    result = run_cli("doctor", env={"PYTHONPATH": str(tmp_path)})
    output = " ".join(result.stdout.split())
    assert (result.exit_code, "The lab cannot run yet: Packages." in output) == (1, True)
    assert "built for another Python Unset PYTHONPATH" in output


@pytest.mark.parametrize(
    ("module", "advice"),
    [("picky", "Unset LAB_COAT, which causes this."), ("absent", doctor.REINSTALL_ADVICE)],
)
def test_failed_import_is_traced_to_its_variable_or_to_the_installation(
    tmp_path, monkeypatch, module, advice
):
    (tmp_path / "picky.py").write_text("import os; assert 'LAB_COAT' not in os.environ")
    monkeypatch.setattr(doctor, "REGION_IMPORTS", f"sys; sys.path.append({str(tmp_path)!r}); import {module}")
    monkeypatch.setattr(doctor, "COURSE_IMPORTS", "sys")
    finding = doctor.check_packages(
        {"LAB_COAT": "white", "LD_LIBRARY_PATH": str(tmp_path), "HTTP_PROXY": "x:1"}
    )
    assert (finding.level, finding.advice) == (Level.MISSING, advice)


def test_doctor_imports_each_dependency():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    required = {re.match(r"[\w-]+", line)[0] for line in project["dependencies"] if ";" not in line}
    modules = re.findall(r"(?:^|, )(\w+)", f"{doctor.REGION_IMPORTS}, {doctor.COURSE_IMPORTS}")
    distributions = packages_distributions()
    imported = {name.lower().replace("_", "-") for module in modules for name in distributions[module]}
    assert required - imported == {"pip", "testcontainers"}, "the lab runs without these two"


def test_missing_postgresql_is_reported_although_docker_probe_raises(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def time_out(_home: Home) -> doctor.Finding:
        raise TimeoutError

    monkeypatch.setenv("AURORA_LAB_PG_BIN", str(tmp_path))
    monkeypatch.setattr(doctor, "check_containers", time_out)
    finding = doctor.check_postgresql(home)
    assert (finding.level, finding.advice) == (Level.MISSING, "")


def test_doctor_notes_older_aws_cli_earlier_on_path(tmp_path: Path) -> None:
    older = tmp_path / "aws"
    older.write_text("#!/bin/sh\necho aws-cli/1.44.0 Python/3.11\n")
    older.chmod(0o755)
    finding = doctor.check_aws_cli({"PATH": str(tmp_path)})
    assert finding.level is Level.NOTE
    assert f"in this shell `aws` is a different program, {older}" in finding.found


@pytest.mark.parametrize(
    ("version", "supported"),
    [((1, 44, 9), False), ((1, 46, 0), True), ((2, 9, 19), False), ((2, 13, 0), True), ((), False)],
)
def test_endpoint_url_support_depends_on_aws_cli_version(version: tuple[int, ...], supported: bool) -> None:
    assert doctor._supports_endpoint_url(version) is supported


def test_doctor_flags_low_memory_and_aws_profile(monkeypatch: pytest.MonkeyPatch) -> None:
    patch_everywhere(monkeypatch, psutil, virtual_memory=lambda: SimpleNamespace(available=100 * 2**20))
    assert doctor.check_memory().level is Level.NOTE
    assert doctor.check_environment({"AWS_PROFILE": "work"}).found.endswith("AWS_PROFILE may point elsewhere")


def test_aws_or_psql_that_does_not_run_is_missing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("aws", "psql"):
        (tmp_path / name).write_text("#!/bin/sh\necho cannot load the library of PostgreSQL >&2; exit 127\n")
        (tmp_path / name).chmod(0o755)
    patch_imports(monkeypatch, doctor, program_folders=lambda _: [str(tmp_path)])
    patch_imports(monkeypatch, doctor, find_psql_folder=lambda: tmp_path)
    assert doctor.check_aws_cli({"PATH": ""}).level is Level.MISSING
    assert doctor.check_psql().level is Level.MISSING
    assert "cannot load the library" in doctor.check_psql().found
