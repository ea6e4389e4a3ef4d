"""Tests a learner's first minutes in a real browser: a wrong answer, hints, the right answer and progress."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from support.course.browser import (
    TIMEOUT_SECONDS,
    expect_output,
    find_code_cell,
    find_scratch_cell,
    open_browser_page,
    run_cell,
    serve_lesson,
)

pytestmark = [pytest.mark.browser, pytest.mark.timeout(300)]

WRONG_ANSWER = """rds.create_db_cluster(DBClusterIdentifier="library", Engine="aurora-postgresql",
    MasterUsername="postgres", MasterUserPassword=os.environ["PGPASSWORD"], DatabaseName="library")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="library")"""
RIGHT_ANSWER = """%%bash
aws rds create-db-cluster --db-cluster-identifier library --engine aurora-postgresql \\
  --master-username "$PGUSER" --master-user-password "$PGPASSWORD" --database-name library > /dev/null
aws rds wait db-cluster-available --db-cluster-identifier library"""

CARD_WITH_PRICES = """from aurora_lab.course.display.cards import Card, Status
Card(Status.FAIL, "Prices", (("Seen", "It is $0.225 instead of $0.10 a GB."),))"""

CELL_MARKER = '  # lab.predict("05.1"'
"""Appended to new code, so that the cell's locator still matches."""


@pytest.mark.slow
@pytest.mark.user
def test_wrong_answer_shows_mistake_and_right_answer_passes(lesson_page: Page) -> None:
    expect(lesson_page.locator("h1").first).to_contain_text("Hands-on with psql")
    expect(lesson_page.locator("img[alt^='A cluster']")).to_be_visible()
    first = find_code_cell(lesson_page, "rds = boto3.client")
    run_cell(lesson_page, first)
    expect(first.locator(".aurora-lab-map-picture svg")).to_be_visible(timeout=TIMEOUT_SECONDS * 1000)

    prediction = find_scratch_cell(lesson_page, "05.1")
    run_cell(lesson_page, prediction, 'lab.predict("05.1", "b")')
    expect_output(prediction, "You chose b")

    answer, check = find_code_cell(lesson_page, "%%bash"), find_code_cell(lesson_page, 'lab.check("05.1")')
    answer.evaluate("node => node.scrollIntoView()")
    run_cell(lesson_page, answer, WRONG_ANSWER)
    answer = find_code_cell(lesson_page, "create_db_cluster(")
    expect_output(check, "not yet", "The master user of library is postgres", "Show a hint")

    run_cell(lesson_page, answer, RIGHT_ANSWER)
    expect_output(
        check,
        "passed",
        "You chose “",
        "the answer is “the host names of both endpoints” (a).",
    )
    assert Path(lesson_page.url.partition("?")[0]).name == "05_hands_on_psql.ipynb"


@pytest.mark.slow
def test_prose_is_narrow_prices_on_a_card_are_no_formula_and_the_readme_is_rendered(
    lesson_page: Page,
) -> None:
    lesson_page.set_viewport_size({"width": 2400, "height": 900})
    prose = lesson_page.locator(".jp-MarkdownOutput > p").first
    width, size = prose.evaluate("node => [node.clientWidth, parseFloat(getComputedStyle(node).fontSize)]")
    assert width <= 50 * size + 1
    table = lesson_page.locator(".jp-MarkdownOutput").first
    assert table.evaluate("node => node.clientWidth") > 2 * width

    prediction = find_scratch_cell(lesson_page, "05.1")
    run_cell(lesson_page, prediction, CARD_WITH_PRICES)
    expect_output(
        find_code_cell(lesson_page, "from aurora_lab.course.display.cards"),
        "It is $0.225 instead of $0.10 a GB.",
    )

    expect(lesson_page.locator("#aurora-lab-side-map")).to_be_visible()  # in place of the file browser
    lesson_page.get_by_role("tab", name="File Browser").click()
    lesson_page.locator(".jp-DirListing-item", has_text="README.md").dblclick()
    expect(lesson_page.locator(".jp-MarkdownViewer h1")).to_be_visible()


@pytest.mark.slow
def test_prices_in_prose_are_not_rendered_as_formula() -> None:
    with serve_lesson("02") as url, open_browser_page(url) as page:
        # MathJax loads late, so wait until it has typeset a real formula.
        first = page.locator(".jp-MarkdownCell").first
        expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
        first.locator("h1").dblclick()
        first.locator(".cm-content").fill("$x^2$")
        page.keyboard.press("Shift+Enter")
        expect(first.locator("mjx-container")).to_be_attached()
        # JupyterLab renders only the cells near the viewport.
        page.set_viewport_size({"width": 1200, "height": 16_000})
        prices = page.locator(".jp-MarkdownOutput", has_text="server costs")
        expect(prices).to_contain_text("costs $0.225 an hour on RDS")
        expect(page.locator("mjx-container")).to_have_count(1)


@pytest.mark.slow
def test_failed_check_shows_card_hints_advance_and_pass_updates_progress(lesson_page: Page) -> None:
    check = find_code_cell(lesson_page, 'lab.check("05.1")')
    check.evaluate("node => node.scrollIntoView()")
    expect(check.locator(".jp-OutputArea-output")).to_contain_text("not checked yet")
    first = find_code_cell(lesson_page, "rds = boto3.client")
    run_cell(lesson_page, first)
    expect(first.locator(".aurora-lab-map-picture svg")).to_be_visible()

    scratch = find_scratch_cell(lesson_page, "05.1")
    run_cell(lesson_page, scratch, "lab.progress()" + CELL_MARKER)
    expect_output(scratch, "not finished yet", "○○○ 0 of ")
    for number in (1, 2, 3):
        run_cell(lesson_page, scratch, 'lab.hint("05.1")' + CELL_MARKER)
        expect_output(scratch, f"Hint {number} of 3")
        expect(scratch.locator(".jp-OutputArea-output")).to_have_count(1)
        expect(scratch.locator(".jp-OutputArea-output")).not_to_contain_text(f"Hint {number + 1} of 3")

    run_cell(lesson_page, check)
    expect_output(check, "05.1 Create the cluster: not yet", "There is no DB cluster")
    expect(check.locator(".jp-OutputArea-output")).to_have_count(1)
    assert "Traceback" not in lesson_page.content()

    answer = find_code_cell(lesson_page, "%%bash")
    run_cell(lesson_page, answer, RIGHT_ANSWER)
    expect_output(check, "passed", "1 of ", "exercises solved. Next is “")
    run_cell(lesson_page, scratch, "lab.progress()" + CELL_MARKER)
    expect_output(scratch, "1 of ", "●○○", "still unsolved")


@pytest.mark.slow
def test_home_page_links_to_due_questions_and_next_exercise() -> None:
    solved = "".join(f"05.{number} passed 2026-03-04T05:06:07.000Z\n" for number in (1, 2))
    with serve_lesson("", solved) as url, open_browser_page(url) as page:
        home = page.locator(".jp-MarkdownViewer")
        expect(home.locator("h1")).to_contain_text("Your lessons")
        home.get_by_role("link", name="answer here").click()
        run_cell(page, find_code_cell(page, "lab.review()"))
        answer_input = page.locator(".jp-Stdin-input")
        answer_input.fill("a")
        answer_input.press("Enter")
        expect(page.locator(".jp-OutputArea-output", has_text="Next review:").first).to_be_visible()
        page.get_by_role("tab", name="Home.md").click()
        expect(home).to_contain_text("1 question is due")
        home.get_by_role("link", name="Create a table and insert rows").click()
        cell_after_last_check = find_code_cell(page, 'lab.check("05.2")').locator("+ .jp-Cell")
        expect(cell_after_last_check).to_be_in_viewport()
