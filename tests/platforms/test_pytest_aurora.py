"""Tests of the `pytest-aurora` package in projects whose dependencies conflict with the region's."""

import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from support import ROOT
from support.commands import run_command
from support.environment import environment_without

INSTALLING = "aurora: installing the local region"
SETTINGS = """
import os
from urllib.parse import urlsplit

url = urlsplit(os.environ["DATABASE_URL"])
login = {"USER": url.username, "PASSWORD": url.password, "NAME": url.path[1:], "HOST": url.hostname, "PORT": url.port}
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", **login}}
INSTALLED_APPS = ["django.contrib.contenttypes"]
"""
DJANGO_TESTS = """
import subprocess, sys
import django.db, pytest, sqlalchemy
from django.contrib.contenttypes.models import ContentType

@pytest.mark.django_db(transaction=True)
def test_django(aurora):
    ContentType.objects.create(app_label="shop", model="order")
    aurora.fail_over()
    with pytest.raises(django.db.OperationalError):
        ContentType.objects.count()
    django.db.connection.close()
    assert ContentType.objects.filter(model="order").exists()

def test_the_projects_own_packages(aurora):
    engine = sqlalchemy.create_engine(aurora.url.replace("postgresql:", "postgresql+psycopg:"))
    with engine.connect() as connection:
        assert connection.scalar(sqlalchemy.text("SELECT current_database()")) == aurora.name
    assert len(aurora.rds.describe_db_instances()["DBInstances"]) == 2
    subprocess.run(["python", "-c", "import aiobotocore"], env=aurora.environment, check=True)
"""
DRIVERLESS_TEST = """
import pytest
from pytest_aurora import AuroraError

def test_without_a_driver(aurora):
    aurora.fail_over()
    with pytest.raises(AuroraError, match="install psycopg"):
        aurora.connect()
"""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
]


class Machine:
    """The projects of a user who has never used the fixtures."""

    def __init__(self, uv: str, folder: Path) -> None:
        self._uv, self.folder = uv, folder
        excluded = ("AURORA_LAB", "AWS_", "PG", "VIRTUAL_ENV", "PYTHON", "PYTEST")
        self._environment = environment_without(*excluded)
        self._run(uv, "build", "--wheel", "--out-dir", folder, ROOT / "docker" / "pytest-aurora")

    def _run(self, *command: str | Path) -> str:
        result = run_command(command, env=self._environment, cwd=self.folder, timeout=300)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def create_project(self, name: str, test: str, *packages: str) -> set[str]:
        """Create a project, and return the names of the packages in its environment."""
        project_folder = self.folder / name
        self._run(self._uv, "venv", "--python", sys.executable, project_folder / ".venv")
        python = ("--python", project_folder / ".venv")
        self._run(self._uv, "pip", "install", *python, *self.folder.glob("*.whl"), *packages)
        (project_folder / "test_it.py").write_text(test)
        return {
            line.split()[0].split("==")[0]
            for line in self._run(self._uv, "pip", "freeze", *python).splitlines()
        }

    def run_pytest(self, name: str, *options: str, cache: str = "cache", **variables: str) -> str:
        project_folder = self.folder / name
        # Point XDG_CACHE_HOME at a test folder, so that the region is installed afresh. Let uv keep using its usual
        # cache.
        caches = {
            "UV_CACHE_DIR": self._run(self._uv, "cache", "dir").strip(),
            "XDG_CACHE_HOME": str(self.folder / cache),
        }
        command = [project_folder / ".venv/bin/python", "-m", "pytest", *options]
        result = run_command(
            command, env={**self._environment, **caches, **variables}, cwd=project_folder, timeout=800
        )
        return result.stdout + result.stderr


@pytest.fixture(scope="module")
def machine() -> Iterator[Machine]:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("uv, which installs pytest-aurora, was not found")
    with tempfile.TemporaryDirectory(prefix="plugin-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)  # the servers' user needs access
        yield Machine(uv, Path(name))


def test_region_is_installed_once_outside_project_environments(machine: Machine) -> None:
    packages = ("aiobotocore", "django", "pytest-django", "sqlalchemy", "psycopg[binary]")
    assert not {"boto3", "moto", "flask"} & machine.create_project("first", DJANGO_TESTS, *packages)
    (machine.folder / "first" / "settings.py").write_text(SETTINGS)
    output = machine.run_pytest("first", "--aurora-env", "--ds=settings")
    assert "2 passed" in output, output
    assert output.count(INSTALLING) == 1

    assert machine.create_project("second", DRIVERLESS_TEST) <= {
        "pytest-aurora",
        "pytest",
        "pluggy",
        "iniconfig",
        "packaging",
        "pygments",
    }
    output = machine.run_pytest("second", UV_OFFLINE="1")
    assert "1 passed" in output, output
    assert INSTALLING not in output


def test_first_run_offline_reports_error_and_leaves_no_partial_install(machine: Machine) -> None:
    machine.create_project("offline", DRIVERLESS_TEST)
    offline = {"UV_OFFLINE": "1", "UV_NO_CACHE": "1", "PIP_NO_INDEX": "1"}
    output = machine.run_pytest("offline", cache="empty", **offline)
    assert "1 error" in output, output
    assert "The local region could not be installed. Installing it needs network access" in output
    assert [path.name for path in (machine.folder / "empty" / "pytest-aurora").iterdir()] == ["lock"]
