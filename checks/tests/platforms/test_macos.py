"""Whole lessons where every process takes itself for one on a Mac, with the PostgreSQL that a Mac gets.

What Apple's kernel and libraries do, only a Mac shows: see .github/workflows/tests.yml.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.client.client import stop_region
from aurora_lab.emulator.controlplane.home import Home
from support import SCRIPTS_FOLDER
from support.commands import run_command

ROOT = Path(__file__).resolve().parents[3]
PRETEND = SCRIPTS_FOLDER / "fake_macos.py"
LESSONS = [path.name[:2] for path in sorted((ROOT / "solutions").glob("[0-9][0-9]_*.ipynb"))]

pytestmark = [
    pytest.mark.ci("lessons on a Mac"),
    pytest.mark.timeout(1500),
    pytest.mark.skipif(sys.platform != "linux", reason="a Mac need not pretend to be one"),
]


@pytest.fixture(scope="module")
def folder() -> Iterator[Path]:
    """A folder that the servers' user can reach, on a disk that a Mac has, too."""
    with tempfile.TemporaryDirectory(prefix="mac-", dir="/tmp", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)
        yield Path(name)


@pytest.fixture(scope="module")
def mac(folder: Path) -> Iterator[dict[str, str]]:
    """The environment of a learner's shell on the pretended Mac, where aurora-lab is installed."""
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which installs the lab for the pretended Mac, was not found")
    place = folder / "environment"

    def install(*words: str) -> None:
        environment = {**os.environ, "UV_PROJECT_ENVIRONMENT": str(place)}
        done = run_command([uv, *words], env=environment, cwd=ROOT, timeout=600)
        assert done.returncode == 0, done.stderr

    install("sync", "--python", f"{sys.version_info.major}.{sys.version_info.minor}")
    (site,) = place.glob("lib/python*/site-packages")
    shutil.copy(PRETEND, site)
    (site / "pretend_macos.pth").write_text("import pretend_macos\n")
    # As on a Mac: the user's data lie in a folder with a space, temporary files at the end of a long path.
    data = folder / "Library" / "Application Support" / "aurora-lab"
    temporary = folder / "folders" / "k5" / "bxy40w394cz_z73k7f69bc2h0000gn" / "T"
    temporary.mkdir(parents=True)
    yield {
        "HOME": str(folder),
        "AURORA_LAB_HOME": str(data),
        "TMPDIR": str(temporary),
        "PATH": f"{place / 'bin'}:/usr/bin:/bin",
        "LANG": "C.UTF-8",
    }
    stop_region(Home(data))


def typed(mac: dict[str, str], *words: str, seconds: float = 120) -> str:
    done = run_command(words, env=mac, cwd=mac["HOME"], timeout=seconds)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_lab_takes_it_for_a_mac_and_finds_its_postgresql(mac: dict[str, str]) -> None:
    found = {item["name"]: item for item in json.loads(typed(mac, "aurora-lab", "doctor", "--json"))}
    assert typed(mac, "python", "-c", "import sys; print(sys.platform)") == "darwin\n"
    assert "/packages/postgresql-17.10-" in found["PostgreSQL"]["found"]
    assert {"missing"}.isdisjoint(item["level"] for item in found.values())


def test_a_region_runs_in_a_folder_as_macos_names_it(mac: dict[str, str]) -> None:
    """Servers, storage nodes and the backup have a space in their paths there."""
    typed(mac, "aurora-lab", "start", "--runtime", "embedded")
    lines = """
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
    assert typed(mac, "bash", "-c", lines).endswith("read: tea\n")
    assert " " in str(Home(Path(mac["AURORA_LAB_HOME"])).data)
    typed(mac, "aurora-lab", "stop")


@pytest.mark.parametrize("lesson", LESSONS)
def test_solved_lesson_earns_all_its_points(mac: dict[str, str], lesson: str) -> None:
    (notebook,) = (ROOT / "solutions").glob(f"{lesson}_*.ipynb")
    report = Path(mac["HOME"]) / f"grades-{lesson}"
    options = ("--runtime", "embedded", "--cell-seconds", "180", "--report", str(report))
    typed(mac, "aurora-lab", "grade", *options, str(notebook), seconds=1400)
    graded = json.loads((report / "grades.json").read_text())
    lost = [
        (item["item"], item["seen"], item["cells"])
        for notebook in graded
        for item in notebook["exercises"]
        if not item["passed"]
    ]
    assert not lost
    assert [item["lesson"] for item in graded] == [lesson]
    assert all(item["points"] == item["of"] > 0 for item in graded)
