"""Wanders through lesson 01 in a real browser: errs, goes back, edits, and returns with a new kernel."""

import re

import pytest
from playwright.sync_api import expect

from aurora_lab.course.formats.lesson_source import find_solution
from support.course.browser import expect_output, find_code_cell, open_browser_page, run_cell, serve_lesson
from support.course.browser_learner import BrowserLearner
from support.course.lesson_sources import load_source

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(1500)]


def answer(page, exercise):
    return page.locator(f'.jp-Cell[data-aurora-lab-answer="{exercise}"]')


def check(page, exercise):
    return find_code_cell(page, f'lab.check("{exercise}")')


def solve(page, exercise):
    run_cell(page, answer(page, exercise), find_solution(load_source("01"), exercise))
    expect_output(check(page, exercise), ": passed")


def err_until_the_card_follows(page):
    run_cell(page, answer(page, "01.1"), 'sql = "selec 1"')
    expect_output(check(page, "01.1"), "not yet", "SyntaxError")
    run_cell(page, answer(page, "01.1"), "sql = selec")
    expect_output(check(page, "01.1"), "not yet", "NameError")
    expect(page.locator(".jp-InputPrompt", has_text="*")).to_have_count(0)
    run_cell(page, answer(page, "01.1"), 'sql = "select count(*) from orders"')
    expect_output(check(page, "01.1"), "not yet", "Your result is 200")


def go_back_from_the_check(page):
    check(page, "01.1").get_by_role("button", name="Rerun only the check").click()
    expect_output(check(page, "01.1"), "not checked", "including 01.4")
    answer(page, "01.1").locator(".cm-content").fill(find_solution(load_source("01"), "01.1"))
    check(page, "01.1").get_by_role("button", name="Go back and run my answer").click()
    expect_output(check(page, "01.1"), ": passed")
    expect_output(check(page, "01.4"), "undone when the lab went back")
    expect(answer(page, "01.1").get_by_text("including 01.4")).to_be_visible()
    expect(answer(page, "01.1").get_by_text("It removed the instance")).to_be_hidden()
    check(page, "01.4").get_by_role("button", name="Run it again").click()
    expect_output(check(page, "01.4"), ": passed")


def come_back_with_a_new_kernel(page):
    page.get_by_role("menuitem", name="Kernel", exact=True).click()
    page.locator(".lm-Menu").get_by_text("Restart Kernel…", exact=True).click()
    page.set_viewport_size({"width": 1366, "height": 768})
    page.locator(".jp-Notebook h1").first.wait_for(state="attached")
    page.keyboard.press("Control+S")
    expect(page.locator(".lm-TabBar-tab.jp-mod-dirty")).to_have_count(0)
    page.reload()
    button = page.get_by_role("button", name="Go on from here")
    expect(button).to_be_in_viewport()
    expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
    button.click()
    expect(answer(page, "01.4").locator(".cm-content")).to_be_focused()
    page.keyboard.press("Control+A")
    page.keyboard.insert_text(find_solution(load_source("01"), "01.4"))
    page.keyboard.press("Shift+Enter")
    expect_output(check(page, "01.4"), ": passed")


def test_cards_follow_the_work_and_equal_the_points():
    with serve_lesson("01") as url, open_browser_page(url) as page:
        learner = BrowserLearner(page, "01")
        for cell in learner.core_cells():
            if cell.role == "answer":
                break
            if cell.kind == "code" and cell.role == "given":
                learner.run(cell)
        first, later = (
            page.locator("p", has_text=text)
            for text in ("Aurora confirms an order only", "Why six, two in each")
        )
        err_until_the_card_follows(page)
        expect(first).to_be_hidden()
        expect(later).to_be_hidden()
        page.locator("details", has=later).locator("summary").press("Enter")
        expect(later).to_be_visible()
        solve(page, "01.4")
        go_back_from_the_check(page)
        expect(first).to_be_visible()

        editor = answer(page, "01.1").locator(".cm-content")
        editor.press_sequentially("#")
        expect(check(page, "01.1")).to_have_attribute("data-aurora-lab-edited", "")
        editor.press("Backspace")
        run_cell(page, answer(page, "01.4"), 'bakery.add_instance("bakery-2", "us-west-2b")')
        expect_output(check(page, "01.4"), "fails now, but you solved it earlier")

        come_back_with_a_new_kernel(page)
        expect(page.get_by_text(re.compile("outside this notebook|Outage"))).to_have_count(0)
        assert learner.count_points() == 2
