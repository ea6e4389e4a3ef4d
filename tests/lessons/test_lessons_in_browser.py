"""Takes the core of lessons in Chromium, with a mistake in every exercise. What ends green must earn its point."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import expect

from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import strip_solution, strip_solution_markers
from aurora_lab.course.places import find_places
from support.console.page import ConsolePage
from support.course.browser_learner import open_as_learner
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(GRADING_TEST_TIMEOUT_SECONDS)]

SLIPS = {
    "04.1": [('"az", "us-west-2c"', '"storage-node", "c1"', "an AZ has two")],
    "04.2": [("print(lab.query(READER, READ))", "", "no client connected to the reader endpoint")],
    "04.4": [(", reverse=True", "", "third-largest")],
    "04.6": [("left - 1 >= vr", "left >= vr", "rule 4")],
    "04.11": [
        ("weather.writer()", '"weather-2"', "Crash the writer"),
        ('["a1", "b1"]', '["a1", "b2"]', "exactly one more"),
    ],
    "06.2": [("share = max(", "share = 100 or max(", "doesn't say how busy")],
    "06.5": [('"MinCapacity": 0,', '"MinCapacity": 0.5,', "It can't pause, because the minimum is 0.5")],
    "06.9": [('"MinCapacity": 12', '"MinCapacity": 8', "10.8 GiB of cache")],
    "06.10": [("sum(billed)", "sum(needed)", "the load alone")],
    "07.2": [("app.set_connections(0)\n", "", "when did the app open these")],
    "07.5": [("    oldest.close()\n", "", "doesn't close it"), ("= 240", "= 900", "takes one lifetime")],
    "07.7": [("MinCapacity=0", "MinCapacity=3", "still blocks scale-in")],
    "07.8": [('tracking["TargetValue"] = 60', "", "The target is a percentage")],
    "08.4": [('"tcp_user_timeout": 5000', '"tcp_user_timeout": 5', "in milliseconds")],
    "08.9": [("int primary key", "int", "is duplicated")],
    "09.2": [("MONTH * 3600", "30 * 24 * 3600", "passed")],
    "09.11": [
        ("(8 * 300 + 16 * 30) / 24", "300", "the average decides"),
        ("many_parcels", "same_parcel", "500 different parcels"),
    ],
    "09.12": [("(90 - 30) * 800", "90 * 800", "within the retention period")],
    "09.13": [
        ("count = 2, acu", "count = 1, acu", "the writer alone"),
        ("2.67", "64 / 24", "not valid TOML"),
    ],
}
"""A text of the solution, its replacement, and what the cells or the card then say."""
UNCHANGED = {
    "03.8": "read-only transaction",
    "05.11": "ended with exit code 1",
    "19.8": "ended with exit code 1",
}
"""The lesson has learners run these starters as they are, to see this."""


def list_attempts(cell, exercise):
    solution = strip_solution_markers(cell.source)
    attempts = [(solution.replace(old, new), text) for old, new, text in SLIPS.get(exercise.id, ())]
    if exercise.id in UNCHANGED:
        attempts.append((strip_solution(cell.source), UNCHANGED[exercise.id]))
    return attempts or [(next(iter(exercise.wrong.values())).source, "not yet")]


def count_connections_on_new_readers(cell):
    boxes = cell.locator(".al-box[data-id^='application-autoscaling-'] > title")
    boxes.first.wait_for(state="attached")
    return [int(re.findall(r"(\d+) conn", text)[0]) for text in boxes.all_text_contents()]


@pytest.mark.parametrize("lesson", ["00", "01", "02", "03", "04", "05", "06", "07", "08", "09", "19"])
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
                for source, text in list_attempts(cell, exercises[cell.exercise]):
                    output = learner.run(cell, source)
                    if cell.exercise == "04.2":
                        live_map = learner.page.locator(".aurora-lab-map-picture:visible").last
                        expect(live_map).to_contain_text("write quorum (4 of 6) lost")
                    assert text in "\n".join([output, *map(learner.run, following)])
                output = learner.run(cell, strip_solution_markers(cell.source))
                assert learner.locate(cell).locator("[data-mime-type*=error]").count() == 0, output
                *_, card = map(learner.run, following)
                assert "passed" in card
        if lesson == "07":
            before, after = (learner.locate(cell) for cell in cells if "lab.map(" in cell.source)
            assert count_connections_on_new_readers(before) == [0, 0]
            assert 0 not in count_connections_on_new_readers(after)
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
