"""Tests the endpoints that JupyterLab's course plugins call."""

import pytest

from aurora_lab.course.facts import load_facts
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.records.run_journal import CellRun, write_journal
from aurora_lab.jupyter import course_server
from support.fakes.jupyter_server import ExtensionServer
from support.grader.counting_lesson import write_course

pytestmark = pytest.mark.usefixtures("home")


@pytest.fixture
def server(workspace) -> ExtensionServer:
    return ExtensionServer(course_server, workspace, ("read", "contents"), ("write", "contents"))


def test_references_have_a_card_for_each_term_and_fact(server):
    status, references = server.call("references")
    assert (status, references["facts"].keys()) == (200, load_facts().rows.keys())
    assert all(card.startswith("<div") for card in references["facts"].values())
    assert "•</span> failover</div>" in references["terms"]["failover"].lower()


@pytest.mark.parametrize(
    ("solved", "expected"), [([], {}), (["93.1"], {"93": "93.2"}), (["93.2"], {"93": "93.3"}), (["93.3"], {})]
)
def test_only_a_lesson_in_progress_has_a_next_exercise(server, course, home, solved, expected):
    write_course(course.parent)
    for exercise in solved:
        ProgressLog(home).record_pass(exercise)
    assert server.call("next-exercises") == (200, expected)


def test_lesson_opens_at_the_last_answer_until_its_check_passes(server, course, home):
    write_course(course.parent)
    write_journal(home, "93", [CellRun("", "answer", "93.2", "", "", period=["2020", "2021"])])
    assert server.call("next-exercises") == (200, {"93": "93.2"})
    LessonRecord(home, "93").record_pass("93.2")
    ProgressLog(home).record_pass("93.2")
    assert server.call("next-exercises") == (200, {"93": "93.3"})


def test_chosen_path_is_recorded(server, home):
    assert server.call("learning-path", {"id": "half-day"}) == (200, {})
    assert ProgressLog(home).chosen_path().id == "half-day"


def test_progress_file_that_cannot_be_written_is_explained(server, home):
    ProgressLog(home).path.mkdir(parents=True)
    status, error = server.call("learning-path", {"id": "day"})
    assert (status, error["message"]) == (500, "Your progress file can't be written (Is a directory).")
