"""Tests which kernels the guard disconnects from the user's AWS account, in Jupyter and VS Code."""

import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import boto3
import pytest
from IPython.core.events import EventManager, available_events
from IPython.core.interactiveshell import InteractiveShell

from aurora_lab.common.environment import use_environment
from aurora_lab.common.home import DUMMY_KEY, Home
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel import kernel_connection, kernel_guard
from aurora_lab.course.places import find_places
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from support.fakes.script import patch_everywhere, patch_imports

LESSON = find_places().notebook_path("00")
USER_AWS_VARIABLES = {
    "AWS_ACCESS_KEY_ID": "USERSKEY",
    "AWS_SECRET_ACCESS_KEY": "secret",
    "AWS_DEFAULT_REGION": "eu-west-1",
}
LESSONS_CELL = next(
    cell.source for cell in notebooks.read(LESSON).cells if "try:\n    rds.delete_db_cluster" in cell.source
)


@pytest.fixture(autouse=True)
def kernel_process(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(boto3, "DEFAULT_SESSION", None)
    kernel_guard._all_lesson_cells.cache_clear()
    kernel_guard._is_lesson_by_name.cache_clear()
    shutil.copy(LESSON, "lesson.ipynb")
    Path("work.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    with use_environment({**USER_AWS_VARIABLES, "HOME": str(tmp_path), "PATH": "/usr/bin"}):
        yield


def trigger_pre_run_cell(source: str, variables: dict) -> None:
    shell = Mock(user_ns=variables, input_transformers_cleanup=[], spec=InteractiveShell)
    shell.events = EventManager(shell, available_events)
    kernel_guard.load_ipython_extension(shell)
    shell.events.trigger("pre_run_cell", SimpleNamespace(raw_cell=source))


@pytest.mark.parametrize(
    ("jupyter", "vs_code", "source", "key"),
    [
        ("lesson.ipynb", "", "!aws rds unsaved-answer", DUMMY_KEY),
        ("relative/to/server/lesson.ipynb", "", "!aws rds unsaved-answer", DUMMY_KEY),
        ("", "lesson.ipynb", "!aws rds unsaved-answer", DUMMY_KEY),
        ("renamed-since.ipynb", "", LESSONS_CELL, DUMMY_KEY),
        ("", "", LESSONS_CELL, DUMMY_KEY),
        ("work.ipynb", "", LESSONS_CELL, "USERSKEY"),
        ("", "work.ipynb", LESSONS_CELL, "USERSKEY"),
        ("", "", "!aws s3 ls", "USERSKEY"),
        ("", "", "", "USERSKEY"),
    ],
)
def test_guard_replaces_aws_keys_only_in_lesson_notebooks(
    jupyter: str, vs_code: str, source: str, key: str
) -> None:
    os.environ["JPY_SESSION_NAME"] = jupyter
    trigger_pre_run_cell(source, {"__vsc_ipynb_file__": vs_code})
    assert os.environ["AWS_ACCESS_KEY_ID"] == key


@pytest.mark.parametrize(("name", "loaded"), [("lesson.ipynb", 1), ("work.ipynb", 0), ("", 0)])
def test_only_a_lessons_kernel_loads_checks_before_its_first_cell(monkeypatch, name, loaded) -> None:
    os.environ["JPY_SESSION_NAME"] = name
    sys.path[:] = ["", *filter(None, sys.path)]
    last_folders = []
    patch_imports(monkeypatch, kernel_guard, load_lesson=lambda _: last_folders.append(sys.path[-1]))
    kernel_guard.load_ipython_extension(Mock(user_ns={}, input_transformers_cleanup=[]))
    assert last_folders == [""] * loaded  # A learner's boto3.py isn't imported.
    assert os.environ["AWS_ACCESS_KEY_ID"] == "USERSKEY"


def test_guard_discards_boto3_clients_from_startup_files() -> None:
    variables = {"rds": boto3.client("rds"), "answer": 42}
    trigger_pre_run_cell(LESSONS_CELL, variables)
    assert variables == {"answer": 42}
    assert boto3.client("rds").meta.endpoint_url.startswith("http://127.0.0.1:1/")
    assert boto3.DEFAULT_SESSION.get_credentials().access_key == DUMMY_KEY


def test_kernel_stays_offline_if_region_fails_to_start(tmp_path: Path, monkeypatch) -> None:
    def fail(*_, **__):
        raise RegionError("No.")

    patch_everywhere(monkeypatch, client, start_region=fail)
    boto3.client("s3")
    with pytest.raises(RegionError):
        kernel_connection.connect_to_region(Home(tmp_path), os.environ)
    assert boto3.client("rds").meta.endpoint_url.startswith("http://127.0.0.1:1/")
    assert boto3.DEFAULT_SESSION.get_credentials().access_key == DUMMY_KEY
    assert "USERSKEY" not in str(os.environ)
