"""Takes lesson 05's core in a real browser with Shift-Enter and the buttons only, up to the path's ending."""

import re

import pytest
from playwright.sync_api import Locator, Page, expect

from aurora_lab.course.formats.lesson_source import read_source, strip_solution_markers
from aurora_lab.course.places import find_places, read_catalog
from support.course.browser import expect_output, open_browser_page, require_chromium, serve_lesson

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(1800)]

CATALOG = {entry.number: entry for entry in read_catalog(find_places().lessons)}
CELLS = [cell for cell in read_source(find_places().source_path("05")).cells if cell.role != "instructor"]
SOLUTIONS = {cell.exercise: strip_solution_markers(cell.source) for cell in CELLS if cell.role == "answer"}
EARLIER_LESSONS = "path half-day chosen\n" + "".join(
    f"{name} passed 2026\n"
    for number in ("00", "01", "02", "03")
    for name in CATALOG[number].unsolved_required(())
)
ADD_READER = (
    "aws rds create-db-instance --db-instance-identifier library-{0} --availability-zone us-west-2{1} "
    "--db-cluster-identifier library --engine aurora-postgresql --db-instance-class db.r8g.large > /dev/null; "
    "aws rds wait db-instance-available --db-instance-identifier library-{0}"
)
SLIPS = [
    ('lab.query("$WRITER", "select 1")', 'write os.environ["WRITER"]'),
    ('for i in $(seq 2); do\n  psql -h "$WRITER"\ndone', "is a shell command"),
    ('%%bash\nHOST = "$WRITER"\npsql -h "$HOST" -c "select 1"', "no spaces around ="),
]


def cell_at(page: Page, index: int) -> Locator:
    return page.locator(f'.jp-Notebook .jp-Cell[data-windowed-list-index="{index}"]')


def active_index(page: Page) -> int:
    return int(page.locator(".jp-Notebook .jp-Cell.jp-mod-active").get_attribute("data-windowed-list-index"))


def type_and_run(page: Page, cell: Locator, source: str) -> None:
    cell.locator(".cm-content").click()
    page.keyboard.press("Control+A")
    page.keyboard.insert_text(source)
    page.keyboard.press("Shift+Enter")


def make_slips(page: Page, answer: Locator, check: Locator) -> None:
    for source, cause in SLIPS:
        type_and_run(page, answer, source)
        expect(check.locator(".jp-OutputArea-output > div > div").nth(1)).to_contain_text(cause)
        expect(check).not_to_contain_text("Why:")


def add_one_reader_in_a_terminal(page: Page, answer: Locator, check: Locator) -> None:
    type_and_run(page, answer, "%%bash\n" + ADD_READER.format(2, "b"))
    expect_output(check, "not yet", "library-2")
    run_in_terminal(page, ADD_READER.format(3, "c"))
    check.get_by_role("button", name="Rerun only the check").click()
    expect_output(check, "passed, but the point is still missing", "library-3")
    type_and_run(page, answer, SOLUTIONS["05.4"])
    answer.get_by_role("button", name="Go back and run this cell").click()


def run_in_terminal(page: Page, commands: str) -> None:
    page.get_by_role("menuitem", name="File").click()
    page.locator(".lm-Menu").get_by_text("New", exact=True).click()
    with page.expect_event("websocket", lambda socket: "terminals" in socket.url) as opened:
        page.locator(".lm-Menu").get_by_text("Terminal", exact=True).click()
    page.locator(".jp-Terminal").click()
    with opened.value.expect_event("framereceived", lambda frame: "done 42" in frame):
        page.keyboard.insert_text(f"{commands}; echo done $((6 * 7))")
        page.keyboard.press("Enter")
    page.get_by_role("tab", name="05_hands_on_psql").click()


def test_shift_enter_stays_on_the_core_and_the_path_ends_on_its_summary():
    require_chromium()
    with serve_lesson("05", EARLIER_LESSONS) as url, open_browser_page(url) as page:
        expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
        expect(page.locator(".jp-CodeCell[data-aurora-lab-optional]").first).to_be_hidden()
        page.locator(".jp-Notebook h1").click()
        answered = []
        # The notebook begins with a cell that the source lacks.
        while (index := active_index(page)) < len(CELLS):
            source, cell, check = CELLS[index - 1], cell_at(page, index), cell_at(page, index + 1)
            assert source.role in ("given", "answer")
            if source.role == "answer":
                if source.exercise == "05.3":
                    make_slips(page, cell, check)
                if source.exercise == "05.4":
                    add_one_reader_in_a_terminal(page, cell, check)
                else:
                    type_and_run(page, cell, SOLUTIONS[source.exercise])
                expect(check).to_contain_text(re.compile(r": passed(?!,)"), timeout=300_000)
                expect(check).not_to_contain_text("outside this notebook")
                expect(check.locator(".cm-content")).to_be_hidden()
                expect(check).not_to_have_class(re.compile("jp-mod-active"))
                answered.append(source.exercise)
                expect(page.locator(".lm-TabBar-tab.jp-mod-current")).not_to_have_class(
                    re.compile("jp-mod-dirty")
                )
            elif index and CELLS[index].role == "prediction":
                cell.locator(".aurora-lab-option").first.click()
                expect_output(check, "You chose a")
            else:
                page.keyboard.press("Shift+Enter")
            expect(cell).not_to_have_class(re.compile("jp-mod-active"))
        assert answered == CATALOG["05"].unsolved_required(())
        expect(
            page.locator(".jp-CodeCell[data-aurora-lab-optional]", has_text=re.compile(r"\[\d+\]:"))
        ).to_have_count(0)

        page.get_by_role("button", name="See your results").first.click()
        home = page.locator(".jp-MarkdownViewer")
        page.set_viewport_size({"width": 1366, "height": 768})
        expect(home.locator("h1", has_text="You've completed your path")).to_be_in_viewport()
        expect(home).to_contain_text("but the answer is “it exits with an error”")
        expect(home.get_by_role("link", name="Continue with lesson 06")).to_be_in_viewport()
