"""Tests lesson 19 as learners take it: with the console's forms, and with the code that the console generates."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import run_check
from aurora_lab.course.exercises import Mistake, load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answer_insertion import BASH_MAGIC, BOTO3, CLI, insert_calls
from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import RegionView
from aurora_lab.grader.grade import GradeOptions
from support.console_client import CONFIRMED, ConsoleClient, Page, open_app, text_of
from support.course.lesson_runs import grade_notebook
from support.course.lesson_sources import load_source
from support.course.replay import replay_edited
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended

PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("19"))
PASSWORD = "open-daily-19"
FIRST, SECOND = "museum-instance-1", "museum-instance-2"
SELL_TICKET = "create table tickets as select 'Ada'::text as visitor"
COUNT_TICKETS = "select aurora_db_instance_identifier(), count(*) from tickets"
CLASS_CHANGE_EVENT = "Applying modification to database instance class."
CREATED_AT = datetime(2026, 12, 1, tzinfo=UTC)


class Learner:
    """Works in the console, and keeps what belongs in each answer cell."""

    def __init__(self, region: LocalRegion) -> None:
        self.region = region
        self.view = RegionView.from_home(region.home)
        self.console = ConsoleClient(open_app(region.info))
        self.results: dict[str, list[Page]] = {}
        self.commands: dict[str, str] = {}

    def click(self, exercise: str, action: str, values: dict[str, Any] | None = None) -> None:
        self.results.setdefault(exercise, []).append(self.console.act(action, values))
        self.wait_until_stable()

    def wait_until_stable(self) -> None:
        eventually(lambda: not self.view.resources_in_transition(), "the action has finished", seconds=120)

    def query(self, exercise: str, endpoint: str, sql: str) -> None:
        """Run a statement, and note it down with the host name that the console shows."""
        host = (self.view.cluster("museum") or {})[endpoint]
        assert host in self.console.get("clusters/museum").text("#endpoints")
        self.region.query(host, sql, user="postgres", password=PASSWORD, dbname="postgres")
        self.commands[exercise] = f'{BASH_MAGIC}\npsql -h {host} -c "{sql}"'

    def assert_passes(self, exercise: str) -> None:
        verdict = run_check(LESSON[exercise], self.view, {})
        assert verdict.passed, verdict

    def write_notebook(self, folder: Path, language: str) -> Path:
        notebook = notebooks.read(PLACES.notebook_path("19"))
        for cell in notebook.cells:
            mark = notebooks.cell_mark(cell)
            if mark.get("role") != "answer":
                continue
            if mark["exercise"] in self.commands:
                cell.source = self.commands[mark["exercise"]]
            elif language == BOTO3:
                cell.source = cell.source.partition("\n")[2]
            for page in self.results.get(mark["exercise"], ()):
                code = {CLI: page.code(CLI), BOTO3: page.code(BOTO3)}
                cell.source = insert_calls(cell.source, "Action", code, language).source
        path = folder / PLACES.notebook_path("19").name
        path.write_text(notebooks.dumps(notebook), encoding="utf-8")
        return path


def option_label(form: Page, instance_class: str) -> str:
    return text_of(form.control("DB instance class").select_one(f'option[value="{instance_class}"]'))


def take_lesson(learner: Learner, choices: dict[str, Any]) -> None:
    """Follow the lesson's steps with these choices in Create database, and check each exercise."""
    login = {"Master password": PASSWORD, "Confirm master password": PASSWORD}
    learner.click("19.1", "create-database", {**choices, "DB cluster identifier": "museum", **login})
    learner.assert_passes("19.1")
    learner.query("19.2", "Endpoint", SELL_TICKET)
    learner.assert_passes("19.2")
    learner.click("19.3", "add-reader?cluster=museum")
    learner.assert_passes("19.3")
    learner.query("19.4", "ReaderEndpoint", COUNT_TICKETS)
    learner.assert_passes("19.4")
    learner.click("19.5", f"failover?instance={SECOND}")
    larger = option_label(learner.console.get(f"actions/modify?instance={FIRST}"), "db.r6g.large")
    learner.click(
        "19.6", f"modify?instance={FIRST}", {"DB instance class": larger, "Apply immediately": True}
    )
    for exercise in ("19.1", "19.2", "19.3", "19.4", "19.5", "19.6"):
        learner.assert_passes(exercise)
    # The lesson's given cell makes the last of these the writer.
    for name in sorted(learner.view.instances("museum")):
        learner.click("19.7", f"delete?instance={name}", CONFIRMED)
    learner.click("19.7", "delete?cluster=museum", CONFIRMED)
    learner.assert_passes("19.7")
    learner.commands["19.8"] = find_solution(load_source("19"), "19.8")


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("choices", "language"),
    [({"Easy create": True, "Dev/Test": True}, CLI), ({"Dev/Test": True}, BOTO3)],
    ids=["as-told-cli", "full-form-boto3"],
)
def test_notebook_with_console_code_gets_full_points(
    choices: dict[str, Any], language: str, tmp_path: Path
) -> None:
    with start_local_region() as region:
        learner = Learner(region)
        take_lesson(learner, choices)
    results = grade_notebook(learner.write_notebook(tmp_path, language), GradeOptions(runtime="embedded"))
    assert [(item.exercise, item.seen, item.cells) for item in results if not item.passed] == []
    assert sum(item.points for item in results) == len(LESSON.exercises)


def test_first_exercise_of_lesson_02_can_be_solved_in_console() -> None:
    with start_local_region() as region:
        learner = Learner(region)
        form = learner.console.get("actions/create-database").fill({"PostgreSQL": True, "Dev/Test": True})
        values = {
            "DB instance class": option_label(form, "db.r6g.large"),
            "DB instance identifier": "rds-shop",
            "Master username": "baker",
            "Master password": "fresh-bread-1",
            "Confirm master password": "fresh-bread-1",
            "Create a standby instance": True,
            "Initial database name": "shop",
        }
        form.submit(values)
        learner.wait_until_stable()
        evidence = {"standby": (learner.view.instance("rds-shop") or {})["SecondaryAvailabilityZone"]}
        verdict = run_check(load_lesson(PLACES.checks_path("02"))["02.1"], learner.view, evidence)
    assert verdict.passed, verdict


def fake_region(failover_minute: int, connection_minute: int, reached: str) -> Any:
    """Return a region in which the second instance took over, and one client used the reader endpoint."""

    def at(minute: int) -> datetime:
        return CREATED_AT + timedelta(minutes=minute)

    cluster = {
        "Status": "available",
        "ClusterCreateTime": CREATED_AT,
        "ReaderEndpoint": "reader",
        "DBClusterMembers": [{"DBInstanceIdentifier": SECOND, "IsClusterWriter": True}],
    }
    instances = {
        name: {
            "DBInstanceIdentifier": name,
            "DBInstanceStatus": "available",
            "InstanceCreateTime": at(minute),
        }
        for minute, name in enumerate((FIRST, SECOND))
    }
    failover = {"Date": at(failover_minute), "Message": f"Completed failover to DB instance: {SECOND}."}
    return SimpleNamespace(
        cluster=lambda _name: cluster,
        instances=lambda _name: instances,
        events=lambda *_source: [failover],
        connections=lambda _host: [SimpleNamespace(at=at(connection_minute), instance=reached)],
    )


@pytest.mark.parametrize(("minute", "reader", "writer"), [(5, SECOND, FIRST), (15, FIRST, SECOND)])
def test_reader_endpoint_check_uses_roles_at_time_of_connection(
    minute: int, reader: str, writer: str
) -> None:
    assert reader in LESSON["19.4"].check(fake_region(10, minute, reader), {}).seen
    with pytest.raises(Mistake, match="writer-answered"):
        LESSON["19.4"].check(fake_region(10, minute, writer), {})


@pytest.mark.parametrize(("exercise", "mistake"), [("19.4", "not-connected"), ("19.5", "no-failover")])
def test_work_on_deleted_cluster_of_same_name_does_not_count(exercise: str, mistake: str) -> None:
    with pytest.raises(Mistake, match=mistake):
        LESSON[exercise].check(fake_region(-5, -10, FIRST), {})


@pytest.mark.parametrize(
    ("resized_at", "mistake"),
    [({FIRST: 15}, ""), ({SECOND: 15}, "writer-resized"), ({FIRST: 5, SECOND: 15}, "writer-resized")],
    ids=["reader", "writer", "both as writers"],
)
def test_resize_check_uses_roles_at_time_of_change(resized_at: dict[str, int], mistake: str) -> None:
    region = fake_region(10, 0, FIRST)
    failovers = region.events()
    changes = {
        name: [{"Date": CREATED_AT + timedelta(minutes=minute), "Message": CLASS_CHANGE_EVENT}]
        for name, minute in resized_at.items()
    }
    region.events = lambda name, *_type: failovers if name == "museum" else changes.get(name, [])
    for instance in region.instances("museum").values():
        instance.update(DBInstanceClass="db.r6g.large", PendingModifiedValues={})
    assert run_check(LESSON["19.6"], region, {}).name == mistake


def test_empty_table_card_explains_that_the_shell_removes_nested_single_quotes() -> None:
    explanation = replay_edited("19.2", {}, "empty").explanation
    assert 'column "ada" does not exist' in explanation
    assert "statement in double quotes" in explanation
    assert "the shell removes" in explanation
