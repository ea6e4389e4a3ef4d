"""Tests the home page and the links, buttons and labels of a lesson in a real browser."""

import re
from collections.abc import Iterator

import pytest
from playwright.sync_api import Locator, Page, expect

from support.course.browser import (
    expect_output,
    find_code_cell,
    open_browser_page,
    require_chromium,
    run_cell,
    serve_lesson,
    show_optional_sections,
)

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(600)]

ANSWER_01_5 = """count_copies = "select count(*) from aurora_lab_storage_nodes()"
before = lab.query(cluster_endpoint, count_copies)
bakery.add_instance("bakery-3", "us-west-2c"); bakery.add_instance("bakery-4", "us-west-2a")
after = lab.query(cluster_endpoint, count_copies)
"""


@pytest.fixture
def page() -> Iterator[Page]:
    require_chromium()
    with serve_lesson("") as url, open_browser_page(url) as page:
        yield page


def answer_cell(page: Page, exercise: str) -> Locator:
    return page.locator(f'.jp-Cell[data-aurora-lab-answer="{exercise}"]')


def test_new_learner_chooses_path_predicts_gets_hints_and_sets_up_exercise(page: Page) -> None:
    choose_path_and_open_lesson(page)
    look_up_term_and_source(page)
    predict_and_skip_to_end(page)
    return_to_skipped_exercise(page)
    page.get_by_role("tab", name="Home.md").click()
    progress = re.compile(r"0 of \d lessons done, 1 of \d+ exercises solved")
    expect(page.locator(".jp-MarkdownViewer")).to_contain_text(progress)


def choose_path_and_open_lesson(page: Page) -> None:
    page.set_viewport_size({"width": 1366, "height": 768})
    home = page.locator(".jp-MarkdownViewer")
    expect(home.locator("h1")).to_contain_text("Learn Amazon Aurora")
    expect(home.locator("img")).to_have_js_property("naturalWidth", 640)
    home.get_by_role("link", name="Half a day").click()
    expect(home).to_contain_text("Your path: Half a day")

    # Fit all cells into the viewport: JupyterLab removes those that are far outside it.
    page.set_viewport_size({"width": 1200, "height": 16_000})
    home.get_by_role("link", name="01 What Aurora is").click()


def look_up_term_and_source(page: Page) -> None:
    lesson, popover = page.locator(".jp-Notebook"), page.locator(".aurora-lab-popover")
    lesson.get_by_role("button", name="Availability Zones", exact=True).first.click()
    expect(popover).to_contain_text("one or more data centers in a Region")
    page.keyboard.press("Escape")
    expect(popover).to_have_count(0)
    lesson.get_by_role("button", name=re.compile(r"Source 1\.2\b")).first.press("Enter")
    expect(popover).to_contain_text("[1.2]")
    page.keyboard.press("Escape")
    expect(lesson.locator(".jp-MarkdownOutput", has_text="[1.2]")).to_have_count(0)


def predict_and_skip_to_end(page: Page) -> None:
    lesson = page.locator(".jp-Notebook")
    # A kernel that hasn't run the first cell says so.
    prediction = find_code_cell(page, 'lab.predict("01.5"')
    expect(prediction.locator(".cm-content")).to_be_hidden()
    lesson.get_by_role("button", name="6, then 18").click()
    expect_output(prediction, "This kernel doesn't know lab yet")
    first = find_code_cell(page, "rds = boto3.client")
    run_cell(page, first)
    expect(first.locator(".aurora-lab-map-note")).to_have_text("This map is live.")
    expect(first.locator(".aurora-lab-map-picture")).to_contain_text("a1 in-sync")
    expect(first.locator(".aurora-lab-map-picture")).not_to_contain_text("SCL")

    option = lesson.get_by_role("button", name="6, then 18")
    option.click()
    expect_output(prediction, "You chose c")
    expect(prediction.locator(".cm-content")).to_contain_text('choice = "c"')
    expect(option).to_have_attribute("aria-pressed", "true")
    expect(lesson.get_by_role("button", name="6, then 6")).to_be_disabled()

    # The learner goes on to the lesson's end, which deletes the cluster, and then returns to 01.5.
    show_optional_sections(page)
    run_cell(page, find_code_cell(page, 'lab.check("01.7")'))
    clean_up = find_code_cell(page, "bakery.delete()")
    run_cell(page, clean_up)
    expect_output(clean_up, "not finished yet")
    expect(first.locator(".aurora-lab-map-picture")).to_contain_text("bakery-1")
    first.get_by_role("button", name="Show it live").click()
    expect(first.locator(".aurora-lab-map-picture")).to_contain_text("There are no clusters")


def return_to_skipped_exercise(page: Page) -> None:
    answer, check = answer_cell(page, "01.5"), find_code_cell(page, 'lab.check("01.5")')
    run_cell(page, answer, '%%bash\necho one\nrds.create_db_instance(Engine="aurora-postgresql")')
    expect_output(answer, "is Python, but the cell starts with")
    # Running the earlier answer has undone the cleanup.
    expect_output(check, "not yet", "is the only instance", "Your answer:", "is Python")
    for number in (1, 2):
        check.get_by_role("button", name="Show a hint").click()
        expect_output(check, f"Hint {number} of 3")
    check.get_by_role("button", name="Set it up again").click()
    expect_output(check, "Deletes: the cluster bakery, with all data")
    check.get_by_role("button", name="Delete and set up").click()
    expect_output(check, "01.5 is set up.")

    run_cell(page, answer, "import time; time.sleep(600)")
    expect(answer).to_have_attribute("data-aurora-lab-running", re.compile(r"\d+"))
    page.locator('[data-command="notebook:interrupt-kernel"]').first.click()
    expect(answer).not_to_have_attribute("data-aurora-lab-running", re.compile(r"\d+"))

    run_cell(page, answer, ANSWER_01_5)
    expect_output(check, "passed", "You chose “6, then 18” (c), but the answer is “6, then 6” (b).")
    expect(check.get_by_role("button", name="Source 1.2")).to_be_visible()


def test_continue_button_opens_lesson_at_next_exercise() -> None:
    require_chromium()
    progress = "path half-day chosen\n00.1 passed\n00.2 passed\n00.3 passed\n"
    with serve_lesson("", progress) as url, open_browser_page(url) as page:
        page.get_by_role("link", name="Continue").click()
        expect(page.locator(".jp-Notebook h3", has_text="00.4")).to_be_in_viewport()
