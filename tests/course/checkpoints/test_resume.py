"""Tests `lab.resume()`: what a restarted kernel gets back, and what is not run again."""

import ast
import os
import socket
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import aws_advanced_python_wrapper  # noqa: F401 - lesson 08 imports it, which starts threads that never end
import boto3
import pytest
from IPython.core.inputtransformer2 import TransformerManager
from psycopg_pool import ConnectionPool

from aurora_lab.common.home import Home
from aurora_lab.course import lab as lab_module
from aurora_lab.course.checking.checker import CheckerClient
from aurora_lab.course.checkpoints import resume
from aurora_lab.course.kernel import definitions
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.emulator.client import client as client_module
from aurora_lab.emulator.client.client import RegionError
from support.fakes.script import patch_everywhere

TRANSFORM = TransformerManager().transform_cell
CLUSTER = {"Endpoint": "writer.example", "ReaderEndpoint": "reader.example", "DBClusterArn": "arn"}


class ReadOnlyClient:
    """An AWS client that answers describe calls, and fails the test on any other call."""

    def __getattr__(self, name: str) -> Any:
        assert name.startswith("describe_"), f"{name} was called again"
        return lambda **_: {"DBClusters": [CLUSTER], "DBInstances": []}


@pytest.fixture
def shell(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Any:
    """The part of IPython's shell that `resume_lesson` uses. Its AWS clients are read-only."""

    def start(*_: object, **__: object) -> None:
        raise RegionError("There is no region in this test.")

    patch_everywhere(monkeypatch, boto3, client=lambda *_, **__: ReadOnlyClient())
    # Some cells call the lab, which would start the developer's own region.
    patch_everywhere(monkeypatch, client_module, start_region=start)
    monkeypatch.setattr(CheckerClient, "warm_up", lambda _checker: None)
    # The lab that `connect` caches would keep this test's home.
    monkeypatch.setattr(lab_module, "connect", lab_module.connect.__wrapped__)
    monkeypatch.setattr("os.environ", {"AURORA_LAB_HOME": str(tmp_path)})
    # Lesson 08 replaces this function. Patching it with itself makes monkeypatch restore it after the test.
    monkeypatch.setattr("socket.gethostbyname", socket.gethostbyname)
    variables = {}
    yield SimpleNamespace(user_ns=variables, transform_cell=TRANSFORM)
    for value in variables.values():
        if isinstance(value, ConnectionPool):
            value.close()


@pytest.mark.extended
@pytest.mark.parametrize("lesson", find_places().lesson_numbers())
def test_every_lesson_can_be_resumed_at_its_end(lesson: str, shell: Any, tmp_path: Path) -> None:
    home = Home(tmp_path)
    LessonRecord(home, lesson).record_pass(f"{lesson}.9")
    card = resume.resume_lesson(home, lesson, shell)
    assert "definitions are restored" in card.title
    assert "lab" in shell.user_ns


def test_resume_picks_lesson_by_notebook_name_else_latest_record(
    shell: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = Home(tmp_path)
    LessonRecord(home, "09").record_evidence("09.1", {"minutes": 10})
    LessonRecord(home, "10").record_evidence("10.5", {"lost": {}})
    monkeypatch.setitem(os.environ, "JPY_SESSION_NAME", "/somewhere/09_the_cost_model.ipynb")
    assert resume.resume_lesson(home, "", shell).title.startswith("Lesson 09")
    assert shell.user_ns["minutes"] == 10
    monkeypatch.setitem(os.environ, "JPY_SESSION_NAME", "/somewhere/notes.ipynb")
    assert resume.resume_lesson(home, "", shell).title.startswith("Lesson 10")


def test_resume_restores_evidence_and_definitions_up_to_last_exercise(shell: Any, tmp_path: Path) -> None:
    home = Home(tmp_path)
    with pytest.raises(CourseError, match=r'lab\.resume\("05"\)'):
        resume.resume_lesson(home, "", shell)
    evidence = {"longest": 1.5, "never": None, "stored": {"601": True}}
    LessonRecord(home, "08").record_evidence("08.3", evidence)
    card = resume.resume_lesson(home, "", shell)
    assert card.title.startswith("Lesson 08")
    assert shell.user_ns["stored"] == {601: True}
    assert "`story`" not in str(card), "variables from the learner's answers are not listed as missing"
    assert shell.user_ns["longest"] == 1.5
    assert "never" not in shell.user_ns
    assert shell.user_ns["WRITER"] == "writer.example"
    assert callable(shell.user_ns["messages"])
    assert "connect_with_aws_driver" not in shell.user_ns, "a later exercise defines it"


def test_resume_counts_exercise_10_as_later_than_exercise_2(shell: Any, tmp_path: Path) -> None:
    home = Home(tmp_path)
    for exercise in ("05.2", "05.10"):
        LessonRecord(home, "05").record_pass(exercise)
    assert "`library`" in str(resume.resume_lesson(home, "05", shell))


def test_resume_recomputes_value_from_read_only_function(shell: Any, tmp_path: Path) -> None:
    shop = {"identifier": "x", "tags": {"Name": "tickets"}, "status": "ACTIVE", "endpoint": "x.example"}
    client = SimpleNamespace(list_clusters=lambda: {"clusters": [shop]}, get_cluster=lambda **_: shop)
    home = Home(tmp_path)
    LessonRecord(home, "11").record_pass("11.5")
    with pytest.MonkeyPatch.context() as patch:
        patch_everywhere(patch, boto3, client=lambda *_, **__: client)
        resume.resume_lesson(home, "11", shell)
    assert shell.user_ns["HOST"] == "x.example"


def test_value_that_is_built_in_two_statements_is_restored_whole() -> None:
    namespace: dict[str, Any] = {}
    source = "hours = [1, 2]\nhours += [3]\nhours += measure()"
    definitions.execute_definitions(definitions.cell_definitions(source, str, set()), namespace)
    assert namespace["hours"] == [1, 2, 3]


def test_is_safe_definition_rejects_statements_with_side_effects() -> None:
    source = """
import os
rds = boto3.client("rds")
os.environ.update(PGUSER="me")
rds.create_db_cluster(DBClusterIdentifier="x")
made = rds.create_db_instance(DBInstanceIdentifier="x")
gap = take_orders(1, 200)
cluster = rds.describe_db_clusters(DBClusterIdentifier="x")["DBClusters"][0]
WRITER, READER = cluster["Endpoint"], cluster["ReaderEndpoint"]
pool = [psycopg.connect(host=WRITER) for _ in range(3)]
lab.fault("instance", "x")
def take(n):
    lab.fault("instance", n)
"""
    safe_statements = [each for each in ast.parse(source).body if definitions._is_safe_definition(each)]
    assert [sorted(definitions.assigned_names(each)) for each in safe_statements] == [
        ["os"],
        ["rds"],
        [],
        ["cluster"],
        ["READER", "WRITER"],
        ["take"],
    ]
