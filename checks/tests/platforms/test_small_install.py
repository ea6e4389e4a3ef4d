"""`aurora-lab-region` in an environment of its own: how much it brings, and what works there."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.commands import run_command

ROOT = Path(__file__).resolve().parents[3]
REGION = ROOT / "docker" / "region"
PACKAGES, MEGABYTES = 45, 160
LOADED = """
import click
from aurora_lab.cli.main import main
with click.Context(main) as context:
    for name in main.list_commands(context):
        assert main.get_command(context, name)
"""
WORKER = """
import json, os, time
import boto3, psycopg
secret = boto3.client("secretsmanager").get_secret_value(SecretId=os.environ["DB_SECRET_ARN"])
login = {"password": json.loads(secret["SecretString"])["password"], "connect_timeout": 3, "autocommit": True}
key = 0
while True:
    try:
        with psycopg.connect(os.environ["DATABASE_URL"], **login) as connection:
            connection.execute("CREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY)")
            while True:
                connection.execute("INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING", (key,))
                print("confirmed orders", key, flush=True)
                key += 1
                time.sleep(0.03)
    except psycopg.Error:
        time.sleep(0.1)
"""

pytestmark = [pytest.mark.ci("the small install", unless="docker/region/"), pytest.mark.timeout(600)]


class Small:
    """An environment with nothing but the small install."""

    def __init__(self, uv: str, folder: Path) -> None:
        self.folder = folder
        self._uv = uv
        outside = ("AURORA_LAB", "AWS_", "PG", "VIRTUAL_ENV", "PYTHON")
        self._environment = {
            **{name: value for name, value in os.environ.items() if not name.startswith(outside)},
            "AURORA_LAB_HOME": str(folder / "home"),
            "PATH": os.pathsep.join([str(folder / "bin"), os.environ["PATH"]]),
        }

    def uv(self, *words: str | Path) -> str:
        done = run_command([self._uv, *words], env=self._environment, cwd=self.folder, timeout=300)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def pip(self, verb: str, *words: str | Path) -> str:
        return self.uv("pip", verb, "--python", self.folder, *words)

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        return run_command(
            [self.folder / "bin" / command[0], *command[1:]],
            env=self._environment,
            cwd=self.folder,
            timeout=300,
        )


@pytest.fixture(scope="module")
def small() -> Iterator[Small]:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which installs it, was not found")
    with tempfile.TemporaryDirectory(prefix="small-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)  # the servers' user has to look into it
        made = Small(uv, Path(name))
        made.uv("venv", "--allow-existing", "--python", sys.executable, name)
        made.pip("install", "--compile-bytecode", REGION)
        yield made


def test_it_stays_small(small: Small) -> None:
    packages = small.pip("freeze").splitlines()
    assert len(packages) <= PACKAGES, packages
    site = next(small.folder.glob("lib/python*/site-packages"))
    size = sum(path.stat().st_size for path in site.rglob("*") if path.is_file())
    assert size <= MEGABYTES * 10**6, f"{size / 10**6:.0f} MB, with Python's compiled files"


def test_what_belongs_to_the_course_says_how_to_get_it(small: Small) -> None:
    for words in ((), ("05",), ("grade", "--help"), ("reset", "05")):
        done = small.run("aurora-lab", *words)
        assert done.returncode == 1
        assert done.stderr == (
            "aurora-lab: This needs the course, which aurora-lab-region leaves out. "
            f"To add it: pip install {ROOT}\n"
        )


def test_all_other_commands_have_what_they_need(small: Small) -> None:
    done = small.run("python", "-c", LOADED)
    assert done.returncode == 0, done.stderr
    assert "local Amazon Aurora region to test your own programs" in small.run("aurora-lab", "--help").stdout
    done = small.run("aurora-lab", "doctor")
    assert done.returncode == 0, done.stdout


def test_a_program_goes_through_a_failover(small: Small) -> None:
    (small.folder / "worker.py").write_text(WORKER)
    done = small.run(
        *("aurora-lab", "drill", "--only", "failover", "--sign-in", "secret", "--gap", "20"),
        *("--strikes", "1", "--", "python", "worker.py"),
    )
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("way", [(), ("--editable",)], ids=["installed", "a clone"])
def test_beside_the_whole_lab_it_changes_nothing(small: Small, way: tuple[str, ...]) -> None:
    def used() -> Path:
        """The package that Python finds."""
        done = small.run("python", "-c", "import aurora_lab; print(aurora_lab.__file__)")
        return Path(done.stdout.strip()).parent

    alone = used()
    assert alone.parent.name == "aurora_lab_region"
    small.pip("install", "--no-deps", *way, ROOT)
    try:
        both = used()
        assert both == ROOT / "aurora_lab" if way else both.parent == alone.parents[1]
        small.pip("uninstall", "aurora-lab-region")
        assert used() == both
        small.pip("install", REGION)
        assert used() == both
    finally:
        small.pip("uninstall", "aurora-lab")
        # As docker/region/README.md says: the command went with the other one.
        small.pip("install", "--reinstall-package", "aurora-lab-region", REGION)
    assert used() == alone
    assert small.run("aurora-lab", "--version").returncode == 0
