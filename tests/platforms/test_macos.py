"""Tests of whole lessons on a simulated macOS, with the PostgreSQL package that a Mac gets.

Only a real Mac exercises Apple's kernel and libraries: see .github/workflows/tests.yml.
"""

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import landlockpy
import platformdirs
import pytest

from aurora_lab.common.home import Home
from aurora_lab.emulator.client.client import stop_region
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.emulator.runtime.package_cache import ensure_postgres
from support import ROOT, SCRIPTS_FOLDER
from support.commands import run_command

FAKE_MACOS_SCRIPT = SCRIPTS_FOLDER / "fake_macos.py"

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1500),
    pytest.mark.skipif(sys.platform != "linux", reason="macOS can only be simulated on Linux"),
]


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """A folder that the servers' user can reach, under a path that also exists on macOS."""
    with tempfile.TemporaryDirectory(prefix="mac-", dir="/tmp", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture(scope="module")
def mac_environment(folder: Path) -> Iterator[dict[str, str]]:
    """The environment of a learner's shell on the simulated Mac, where aurora-lab is installed."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which installs the lab for the simulated Mac, was not found")
    venv = folder / "environment"

    def install(*arguments: str) -> None:
        environment = {**os.environ, "UV_PROJECT_ENVIRONMENT": str(venv)}
        result = run_command([uv, *arguments], env=environment, cwd=ROOT, timeout=600)
        assert result.returncode == 0, result.stderr

    # The simulated Mac would download a Mac's programs, which don't run here. It uses this machine's cache instead.
    ensure_postgres("17.10")
    ensure_mysql_binaries(default_version())
    install("sync", "--python", f"{sys.version_info.major}.{sys.version_info.minor}")
    (site,) = venv.glob("lib/python*/site-packages")
    shutil.copy(FAKE_MACOS_SCRIPT, site)
    (site / "fake_macos.pth").write_text(f"import {FAKE_MACOS_SCRIPT.stem}\n")
    # As on macOS, the path of the user's data folder contains a space, and the path of the temporary folder is long,
    # and has a link in it.
    data = folder / "Library" / "Application Support" / "aurora-lab"
    (folder / "private").mkdir()
    (folder / "var").symlink_to("private")
    temporary = folder / "var" / "k5" / "bxy40w394cz_z73k7f69bc2h0000gn" / "T"
    temporary.mkdir(parents=True)
    yield {
        "HOME": str(folder),
        "AURORA_LAB_HOME": str(data),
        "TMPDIR": str(temporary),
        "XDG_CACHE_HOME": str(platformdirs.user_cache_path()),
        "PATH": f"{venv / 'bin'}:/usr/bin:/bin",
        "LANG": "C.UTF-8",
    }
    stop_region(Home(data))


def run_on_mac(mac_environment: dict[str, str], *arguments: str, seconds: float = 120) -> str:
    result = run_command(arguments, env=mac_environment, cwd=mac_environment["HOME"], timeout=seconds)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_doctor_on_simulated_macos_finds_postgresql_and_nothing_missing(
    mac_environment: dict[str, str],
) -> None:
    checks = {
        item["name"]: item
        for item in json.loads(run_on_mac(mac_environment, "aurora-lab", "doctor", "--json"))
    }
    assert run_on_mac(mac_environment, "python", "-c", "import sys; print(sys.platform)") == "darwin\n"
    assert "/packages/postgresql-17.10-" in checks["PostgreSQL"]["found"]
    assert {"missing"}.isdisjoint(item["level"] for item in checks.values())


def test_cluster_works_in_home_with_space_in_path(mac_environment: dict[str, str]) -> None:
    """The space is in the paths of the servers, the storage nodes and the backup."""
    run_on_mac(mac_environment, "aurora-lab", "start", "--runtime", "embedded")
    script = """
        eval "$(aurora-lab env --shell bash)"; set -e; export PGPASSWORD=correct-horse-9
        aws rds create-db-cluster --db-cluster-identifier shop --engine aurora-postgresql \
            --master-username teacher --master-user-password $PGPASSWORD
        for name in shop-1 shop-2; do
            aws rds create-db-instance --db-instance-identifier $name --db-cluster-identifier shop \
                --engine aurora-postgresql --db-instance-class db.r6g.large
        done
        aws rds wait db-instance-available --db-instance-identifier shop-1
        aws rds wait db-instance-available --db-instance-identifier shop-2
        aurora-lab psql shop -- -c "CREATE TABLE item AS SELECT 'tea' AS name"
        aurora-lab psql shop reader -- -Atc "SELECT 'read: ' || name FROM item"
    """
    assert run_on_mac(mac_environment, "bash", "-c", script).endswith("read: tea\n")
    assert " " in str(Home(Path(mac_environment["AURORA_LAB_HOME"])).data)
    run_on_mac(mac_environment, "aurora-lab", "stop")


def with_sandbox_exec(mac_environment: dict[str, str], script: str) -> dict[str, str]:
    folder = Path(tempfile.mkdtemp(dir=mac_environment["HOME"]))
    (folder / "sandbox-exec").write_text(script)
    for path in (folder, folder / "sandbox-exec"):
        path.chmod(0o755)
    return {**mac_environment, "PATH": f"{folder}:{mac_environment['PATH']}"}


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("echo 'syntax error' >&2; exit 65", "PostgreSQL doesn't start (syntax error)"),
        ('shift 2; while [ "${1#-D}" != "$1" ]; do shift; done; exec "$@"', "could connect to another port"),
    ],
    ids=["rejected", "ignored"],
)
def test_nothing_is_graded_if_the_profile_has_no_effect(mac_environment, script: str, reason: str) -> None:
    environment = with_sandbox_exec(mac_environment, f"#!/bin/sh\n{script}\n")
    command = ["aurora-lab", "grade", str(ROOT / "solutions" / "00_start_here.ipynb")]
    result = run_command(command, env=environment, cwd=environment["HOME"], timeout=250)
    assert (result.returncode, "points" in result.stdout) == (1, False)
    assert reason in " ".join(result.stderr.split())


@pytest.mark.parametrize("lesson", ["05", "18"], ids=["psql", "MySQL"])
def test_solved_lesson_earns_all_its_points(mac_environment: dict[str, str], lesson: str) -> None:
    if landlockpy.abi_version() < 9:
        pytest.skip("the stand-in for sandbox-exec needs a Landlock that guards Unix sockets")
    script = (SCRIPTS_FOLDER / "fake_sandbox_exec.py").read_text(encoding="utf-8")
    (site,) = Path(mac_environment["HOME"]).glob("environment/lib/python*/site-packages")
    # Without `site`, this Python is Linux's again.
    header = f"#!{Path(sys.executable).resolve()} -IS\nimport sys; sys.path.append({str(site)!r})\n"
    mac_environment = with_sandbox_exec(mac_environment, header + script)
    (notebook,) = (ROOT / "solutions").glob(f"{lesson}_*.ipynb")
    report = Path(mac_environment["HOME"]) / f"grades-{lesson}"
    options = ("--runtime", "embedded", "--cell-seconds", "180", "--report", str(report))
    run_on_mac(mac_environment, "aurora-lab", "grade", *options, str(notebook), seconds=1400)
    graded = json.loads((report / "grades.json").read_text())
    failures = [
        (item["item"], item["seen"], item["cells"])
        for notebook in graded
        for item in notebook["exercises"]
        if not item["passed"]
    ]
    assert not failures
    assert [(item["lesson"], item["sandbox"].split()[0]) for item in graded] == [(lesson, "(seatbelt)")]
    assert all(item["points"] == item["of"] > 0 for item in graded)
