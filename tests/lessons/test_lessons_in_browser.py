"""Takes lesson 05 in Chromium with a mistake in every core exercise, and lesson 19 by clicks in the console.

What ends green must earn its point.
"""

from itertools import takewhile

import pytest
from playwright.sync_api import expect

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import strip_solution, strip_solution_markers
from aurora_lab.course.places import find_places
from support.console.page import ConsolePage
from support.course.browser_learner import open_as_learner
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)]

UNCHANGED = {"05.11": "ended with exit code 1"}
"""The lesson has learners run this starter as it is, to see this."""


def choose_mistake(cell, exercise):
    """Return a wrong answer, and what the cells or the card then say."""
    if exercise.id in UNCHANGED:
        return strip_solution(cell.source), UNCHANGED[exercise.id]
    return next(iter(exercise.wrong.values())).source, "not yet"


@pytest.mark.parametrize("lesson", ["05"])
def test_corrected_answers_pass_and_earn_their_points(lesson):
    exercises = load_lesson(find_places().checks_path(lesson)).exercises
    with open_as_learner(lesson) as learner:
        cells = [cell for cell in learner.core_cells() if cell.kind == "code"]
        checks = {cell.exercise: cell for cell in cells if cell.role == "check"}
        following = []
        for index, cell in enumerate(cells):
            if cell.role == "prediction":
                learner.predict(cell)
            elif cell.role == "given" and cell not in following:
                assert "Traceback" not in learner.run(cell)
            elif cell.role == "answer":
                following = cells[index + 1 : cells.index(checks[cell.exercise]) + 1]
                source, text = choose_mistake(cell, exercises[cell.exercise])
                assert text in "\n".join([learner.run(cell, source), *map(learner.run, following)])
                output = learner.run(cell, strip_solution_markers(cell.source))
                assert learner.locate(cell).locator("[data-mime-type*=error]").count() == 0, output
                *_, card = map(learner.run, following)
                assert "passed" in card
        assert learner.count_points() == len(checks)


def test_console_clicks_that_were_not_recorded_earn_their_points_with_one_button():
    with open_as_learner("19") as learner:
        cells = [cell for cell in learner.core_cells() if cell.kind == "code"]
        answers = {cell.exercise: cell for cell in cells if cell.role == "answer"}
        for cell in cells:
            if cell.role == "given":
                learner.run(cell)
            elif cell.role == "answer" and cell.exercise in CLICKS:
                frame = learner.page.locator("iframe.aurora-lab-console").element_handle().content_frame()
                CLICKS[cell.exercise](ConsolePage(frame, None))
            elif cell.role == "answer":
                learner.run(cell, strip_solution_markers(cell.source))
            elif cell.role == "check":
                assert "passed" in learner.run(cell)
                notice = learner.locate(cell).locator(".aurora-lab-missing-point")
                if cell.exercise in CLICKS:
                    notice.get_by_role("button", name="Add it to my answer").click()
                    expect(learner.locate(answers[cell.exercise])).to_contain_text("aws rds")
                expect(notice).to_have_count(0)
        assert learner.count_points() == len(answers)


def create_cluster(console):
    console.follow("Create database")
    password = dict.fromkeys(("Master password", "Confirm master password"), "open-daily-19")
    console.fill({"Easy create": True, "Dev/Test": True, "DB cluster identifier": "museum", **password})
    console.submit("Create database")


def add_reader(console):
    console.choose_action("museum", "Add reader")
    console.submit("Add reader")


def fail_over(console):
    console.choose_action("museum-instance-2", "Failover")
    console.submit("Failover")


def delete_everything(console):
    for name in ("museum-instance-1", "museum-instance-2", "museum"):
        console.choose_action(name, "Delete")
        console.fill({"To confirm, type delete me": "delete me"})
        console.page.locator("form button[type=submit]").last.click()
        console.wait_for_banner()
        expect(console.row(name)).to_have_count(0)


CLICKS = {"19.1": create_cluster, "19.3": add_reader, "19.5": fail_over, "19.7": delete_everything}


def test_result_is_covered_until_its_experiment_has_run_or_it_is_clicked():
    with open_as_learner("03") as learner:
        cells = learner.core_cells()
        early, late = (
            learner.page.locator("p", has_text=text)
            for text in ("The cluster is healthy, but", "The delay is called")
        )
        expect(late).to_be_hidden()
        (cover,) = (cell for cell in cells if "The delay is called" in cell.source)
        learner.locate(cover).get_by_text("Show it now").click()
        expect(late).to_be_visible()
        for cell in takewhile(lambda cell: "result" not in cell.tags, cells):
            expect(early).to_be_hidden()
            if cell.role == "prediction":
                learner.predict(cell)
            elif cell.kind == "code":
                learner.run(cell, strip_solution_markers(cell.source) if cell.role == "answer" else None)
        expect(early).to_be_visible()
