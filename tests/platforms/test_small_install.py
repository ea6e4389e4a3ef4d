"""Tests of `aurora-lab-region` in its own environment: its size, and which commands work."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from support import ROOT
from support.commands import run_command
from support.environment import environment_without

REGION = ROOT / "docker" / "region"
MAX_PACKAGES, MAX_MEGABYTES = 45, 160
LOAD_ALL_COMMANDS = """
import click
from aurora_lab.cli.main import main
with click.Context(main) as context:
    for name in main.list_commands(context):
        assert main.get_command(context, name)
"""
IMPORT_LAB = """
from aurora_lab import lab
import boto3, socket
login = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
cluster = boto3.client("rds").create_db_cluster(DBClusterIdentifier="shop", Engine="aurora-postgresql", **login)
print(socket.getaddrinfo(cluster["DBCluster"]["Endpoint"], 5432)[0][4][0])
lab.map()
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

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


class SmallInstall:
    """An environment with nothing but the small install."""

    def __init__(self, uv: str, folder: Path) -> None:
        self.folder = folder
        self._uv = uv
        excluded = ("AURORA_LAB", "AWS_", "PG", "VIRTUAL_ENV", "PYTHON")
        self._environment = {
            **environment_without(*excluded),
            "AURORA_LAB_HOME": str(folder / "home"),
            "PATH": os.pathsep.join([str(folder / "bin"), os.environ["PATH"]]),
        }

    def uv(self, *arguments: str | Path) -> str:
        result = run_command([self._uv, *arguments], env=self._environment, cwd=self.folder, timeout=300)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def pip(self, verb: str, *arguments: str | Path) -> str:
        return self.uv("pip", verb, "--python", self.folder, *arguments)

    def run(self, *command: str) -> subprocess.CompletedProcess[str]:
        return run_command(
            [self.folder / "bin" / command[0], *command[1:]],
            env=self._environment,
            cwd=self.folder,
            timeout=300,
        )


@pytest.fixture(scope="module")
def small_install() -> Iterator[SmallInstall]:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which installs aurora-lab-region, was not found")
    with tempfile.TemporaryDirectory(prefix="small-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)  # the servers' user needs access
        install = SmallInstall(uv, Path(name))
        install.uv("venv", "--allow-existing", "--python", sys.executable, name)
        install.pip("install", "--compile-bytecode", REGION)
        yield install


def test_package_count_and_size_stay_within_limits(small_install: SmallInstall) -> None:
    packages = small_install.pip("freeze").splitlines()
    assert len(packages) <= MAX_PACKAGES, packages
    site = next(small_install.folder.glob("lib/python*/site-packages"))
    size = sum(path.stat().st_size for path in site.rglob("*") if path.is_file())
    assert size <= MAX_MEGABYTES * 10**6, f"{size / 10**6:.0f} MB, with Python's compiled files"


def test_course_commands_fail_with_install_hint(small_install: SmallInstall) -> None:
    for arguments in ((), ("05",), ("grade", "--help"), ("reset", "05")):
        result = small_install.run("aurora-lab", *arguments)
        assert result.returncode == 1
        assert result.stderr == (
            "aurora-lab: This needs the course, which aurora-lab-region leaves out. "
            f"To add it: pip install {ROOT}\n"
        )


def test_all_listed_commands_import_and_doctor_passes(small_install: SmallInstall) -> None:
    result = small_install.run("python", "-c", LOAD_ALL_COMMANDS)
    assert result.returncode == 0, result.stderr
    assert (
        "local Amazon Aurora region to test your own programs"
        in small_install.run("aurora-lab", "--help").stdout
    )
    result = small_install.run("aurora-lab", "doctor")
    assert result.returncode == 0, result.stdout


def test_importing_lab_resolves_endpoints_and_its_helpers_name_the_course(
    small_install: SmallInstall,
) -> None:
    try:
        result = small_install.run("python", "-c", IMPORT_LAB)
    finally:
        small_install.run("aurora-lab", "stop")
    assert result.stdout.startswith("127."), result.stderr
    assert "`lab.map` needs the course" in result.stderr.splitlines()[-1]


def test_failover_drill_passes_in_small_install(small_install: SmallInstall) -> None:
    (small_install.folder / "worker.py").write_text(WORKER)
    result = small_install.run(
        *("aurora-lab", "drill", "--only", "failover", "--sign-in", "secret", "--gap", "20"),
        *("--strikes", "1", "--no-strict", "--", "python", "worker.py"),
    )
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("options", [(), ("--editable",)], ids=["installed", "editable install"])
def test_full_lab_takes_precedence_when_both_distributions_are_installed(
    small_install: SmallInstall, options: tuple[str, ...]
) -> None:
    def imported_package_path() -> Path:
        result = small_install.run("python", "-c", "import aurora_lab; print(aurora_lab.__file__)")
        return Path(result.stdout.strip()).parent

    alone = imported_package_path()
    assert alone.parent.name == "aurora_lab_region"
    small_install.pip("install", "--no-deps", *options, ROOT)
    try:
        both = imported_package_path()
        assert both == ROOT / "aurora_lab" if options else both.parent == alone.parents[1]
        small_install.pip("uninstall", "aurora-lab-region")
        assert imported_package_path() == both
        small_install.pip("install", REGION)
        assert imported_package_path() == both
    finally:
        small_install.pip("uninstall", "aurora-lab")
        # Uninstalling removed the shared `aurora-lab` script, as docker/region/README.md explains.
        small_install.pip("install", "--reinstall-package", "aurora-lab-region", REGION)
    assert imported_package_path() == alone
    assert small_install.run("aurora-lab", "--version").returncode == 0
