"""Takes lesson 00 in JupyterLab as a learner who splits, merges, pastes and adds cells."""

import pytest
from playwright.sync_api import expect

from aurora_lab.course.formats.lesson_source import find_solution
from support.course.browser import expect_output
from support.course.browser_learner import open_as_learner
from support.course.lesson_sources import load_source

pytestmark = [
    pytest.mark.slow,
    pytest.mark.browser,
    pytest.mark.timeout(1200),
]


def bind_actions(page):
    cells = page.locator(".jp-Notebook .jp-CodeCell")

    def find(text):
        return cells.filter(has=page.locator(".cm-content", has_text=text)).last

    def answers(exercise):
        return page.locator(f'.jp-Cell[data-aurora-lab-answer="{exercise}"]')

    def press(cell, *keys):
        cell.locator(".cm-content").click()
        for key in keys:
            page.keyboard.press(key)

    def run(cell, source=None):
        before = cell.locator(".jp-InputPrompt").text_content()
        press(cell, "Control+A")
        if source is not None:
            page.keyboard.insert_text(source)
        page.keyboard.press("Control+Enter")
        expect(cell.locator(".jp-InputPrompt")).not_to_have_text([before], timeout=300_000)
        expect(cell.locator(".jp-InputPrompt")).not_to_contain_text("*", timeout=300_000)

    def expect_card(exercise, text):
        expect_output(cells.filter(has_text=f'lab.check("{exercise}")').first, text)

    return find, answers, press, run, expect_card


def test_corrections_work_and_points_equal_the_green_cards():
    solutions = {f"00.{number}": find_solution(load_source("00"), f"00.{number}") for number in range(1, 7)}
    with open_as_learner("00") as learner:
        page = learner.page
        find, answers, press, run, expect_card = bind_actions(page)

        run(find("import psycopg"))
        run(find("rds.meta.endpoint_url"))
        run(answers("00.1"), solutions["00.1"])

        # A pasted copy of the earlier answer.
        press(answers("00.1"), "Escape", "c")
        press(answers("00.2"), "Escape", "v")
        expect(answers("00.2")).to_have_count(2)
        run(answers("00.2").last, solutions["00.2"].replace('MasterUsername="me"', 'MasterUsername="you"'))
        expect_card("00.2", "not yet")
        run(answers("00.2").last, solutions["00.2"])
        expect_card("00.2", ": passed")

        # A split between the call and its waiter, after a wrong answer.
        run(find("retry=False"))
        run(answers("00.3"), solutions["00.3"].replace("db.t4g.medium", "db.r6g.large"))
        expect_card("00.3", "not yet")
        press(answers("00.3"), "Control+End", "Home")
        while "get_waiter" not in answers("00.3").evaluate(
            "() => getSelection().anchorNode.parentElement.closest('.cm-line').textContent"
        ):
            page.keyboard.press("ArrowUp")
        page.keyboard.press("Control+Shift+Minus")
        expect(answers("00.3")).to_have_count(2)
        run(answers("00.3").first, solutions["00.3"].partition("rds.get_waiter")[0])
        expect_card("00.3", ": passed")

        # A new cell, which is run twice.
        press(answers("00.4"), "Escape", "b")
        expect(answers("00.4")).to_have_count(2)
        for _ in range(2):
            run(answers("00.4").last, solutions["00.4"])
        expect(answers("00.4").last).to_contain_text("The lab undid")
        expect_card("00.4", ": passed")

        # The answer, merged with its check.
        press(answers("00.5"), "Control+A")
        page.keyboard.insert_text(solutions["00.5"])
        press(answers("00.5"), "Escape", "Shift+M")
        expect(answers("00.5")).to_contain_text("lab.check")
        run(answers("00.5"))
        expect_card("00.5", ": passed")

        expect(page.get_by_text("Done outside this notebook")).to_have_count(0)
        expect(page.locator(".aurora-lab-missing-point")).to_have_count(0)
        assert learner.count_points() == 5
