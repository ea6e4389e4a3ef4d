"""Fixtures that give each CLI test a temporary home, course and workspace in an isolated environment."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from pathlib import Path

import click.testing
import pytest

from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from support.environment import OFFLINE
from support.fakes.lab_api import RunCli, StubLabApi, serve_stub_lab_api


@pytest.fixture
def isolated_environment() -> Iterator[None]:
    """Hide the machine's settings from the test, and undo changes that a command makes to the environment."""
    original = dict(os.environ)
    for name in list(os.environ):
        if name.startswith(("AURORA_LAB_", "AWS_", "PG", "JUPYTER")) or name == "UV":
            del os.environ[name]
    os.environ.update(OFFLINE)
    yield
    os.environ.clear()
    os.environ.update(original)


@pytest.fixture
def home(tmp_path: Path, isolated_environment: None) -> Home:  # noqa: ARG001 - orders the fixtures
    folder = tmp_path / "home"
    os.environ["AURORA_LAB_HOME"] = str(folder)
    return Home(folder)


@pytest.fixture
def course(tmp_path: Path, isolated_environment: None) -> Path:  # noqa: ARG001 - orders the fixtures
    """The lessons folder of a course with two lessons."""
    root = tmp_path / "course"
    (root / "checks").mkdir(parents=True)
    lessons = root / "lessons"
    lessons.mkdir()
    for name in ("07_auto_scaling", "05_hands_on_psql"):
        cell = {"cell_type": "markdown", "id": "title", "metadata": {}, "source": f"# {name}"}
        notebook = {"cells": [cell], "metadata": {}, "nbformat": 4, "nbformat_minor": 5}
        (lessons / f"{name}.ipynb").write_text(json.dumps(notebook))
    os.environ["AURORA_LAB_COURSE"] = str(root)
    return lessons


@pytest.fixture
def workspace(tmp_path: Path, isolated_environment: None) -> Path:  # noqa: ARG001 - orders the fixtures
    folder = tmp_path / "my notebooks"
    os.environ["AURORA_LAB_WORKSPACE"] = str(folder)
    return folder


@pytest.fixture
def region(home: Home) -> Iterator[StubLabApi]:
    with serve_stub_lab_api(home) as lab_api:
        yield lab_api


@pytest.fixture
def run_cli() -> RunCli:
    def invoke(*arguments: str, **options: object) -> click.testing.Result:
        return click.testing.CliRunner().invoke(main, list(arguments), prog_name="aurora-lab", **options)

    return invoke
