"""Tests what the plugins make of a lesson's page on a laptop's screen, with a small notebook that has each case."""

import re

import pytest
from playwright.sync_api import Locator, Page, expect

from aurora_lab.course.formats import notebooks
from support.course.browser import open_browser_page, require_chromium, run_cell, serve_lesson

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(600)]

LONG_PROSE = "\n\n".join(["A paragraph."] * 25)
CELLS = {
    "top": "# Page\n\nA cluster [1.1] has a volume [1.26] [1.1]. "
    """<span class="other-editors">Run `a` too.</span> That's all.""",
    "terminal": "## Another cluster\n\nOpen a terminal (**File > New > Terminal**) to see the cluster.",
    "given": "from aurora_lab import lab\nprint('first line', *range(30), sep='\\n')",
    "heading": f"{LONG_PROSE}\n\n### 00.6 First\n\n### 00.2 Extra\n\n### 00.1 Second",
    "answer 00.6": "pass",
    "check 00.6": 'lab.check("00.6")',
    "check 00.2": 'lab.check("00.2")',
    "answer 00.1": "%%bash\nif true; then seq -f '  \"%g\",' 55; fi",
    "check 00.1": 'lab.check("00.1")',
    "end": LONG_PROSE,
}


def build_notebook() -> str:
    notebook = notebooks.new_notebook()
    notebook.metadata.update(kernelspec=notebooks.KERNELSPEC, aurora_lab={"lesson": "00", "extras": ["00.2"]})
    for name, source in CELLS.items():
        role, _, exercise = name.partition(" ")
        is_code = role in ("given", "answer", "check")
        cell = (notebooks.new_code_cell if is_code else notebooks.new_markdown_cell)(
            source, re.sub(r"\W", "-", name)
        )
        cell.metadata["aurora_lab"] = {"role": role if is_code else "given", "exercise": exercise}
        notebook.cells.append(cell)
    return notebooks.dumps(notebook)


def test_page_is_calm_shows_results_and_opens_a_terminal() -> None:
    require_chromium()
    with (
        serve_lesson("00", files={"page.ipynb": build_notebook()}) as url,
        open_browser_page(url.replace("00_start_here", "page")) as page,
    ):
        page.set_viewport_size({"width": 1366, "height": 768})
        expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
        read_prose(page)
        run_cells(page)
        interrupt(page, "import time; print('started'); time.sleep(600)")
        interrupt(page, "%%bash\necho started; sleep 600")
        interrupt(page, "%%bash\ntrap 'sleep 1' INT; echo started; sleep 600")
        use_terminal(page)


def find_cell(page: Page, name: str) -> Locator:
    return page.locator(f'.jp-Notebook .jp-Cell[data-windowed-list-index="{list(CELLS).index(name)}"]')


def read_prose(page: Page) -> None:
    top = find_cell(page, "top")
    expect(top.locator("p")).to_have_text("A cluster has a volume. That's all.sources")
    expect(page.locator(".aurora-lab-term", has_text=re.compile("^cluster$"))).to_have_count(1)
    top.get_by_role("button", name="Source 1.26").click()
    expect(page.locator(".aurora-lab-popover > div")).to_contain_text(["[1.1]", "[1.26]"])
    page.keyboard.press("Escape")


def run_cells(page: Page) -> None:
    given, answer, check = (find_cell(page, name) for name in ("given", "answer 00.1", "check 00.1"))
    given.locator(".cm-content").click()
    page.keyboard.press("Shift+Enter")
    expect(given).to_contain_text("29")
    expect(given.locator(".jp-OutputArea-output")).to_be_in_viewport(ratio=0.8)
    expect(given.locator(".cm-line").last).to_be_in_viewport()

    page.keyboard.press("Shift+Enter")
    headings = find_cell(page, "heading").locator("h3")
    for index, place in enumerate(("Exercise 1 of 2", "Optional exercise", "Exercise 2 of 2")):
        expect(headings.nth(index)).to_have_attribute("data-aurora-lab-place", place)
    expect(headings.locator(".aurora-lab-id")).to_have_text(["00.6", "00.2", "00.1"])
    # Python would see no keyword in it.
    expect(answer.locator(".cm-line span", has_text=re.compile("^fi$"))).to_be_visible()

    run_cell(page, answer)
    expect(check.get_by_text("not yet")).to_be_in_viewport()
    expect(answer.get_by_role("button", name="Show all 55 lines")).to_be_visible()
    answer.get_by_role("button", name="Show all 55 lines").click()
    expect(check).not_to_be_in_viewport()

    run_cell(page, answer, "print(*range(35), sep='\\n')")
    expect(answer).to_contain_text("34")
    expect(check.locator(".jp-OutputArea-output", has_text="not yet")).to_be_in_viewport(ratio=0.95)

    # After the last exercise, the first cell starts the lesson over.
    run_cell(page, given)
    expect(given).to_contain_text("The lab undid this cell and those below it, including 00.1.")


def interrupt(page: Page, source: str) -> None:
    given = find_cell(page, "given")
    run_cell(page, given, source)
    expect(given.locator(".jp-OutputArea-output")).to_have_text(["started"])
    page.locator('[data-command="notebook:interrupt-kernel"]').first.click()
    expect(given.locator(".jp-OutputArea-output")).to_have_text(
        ["started", "Interrupted before it finished."]
    )


def use_terminal(page: Page) -> None:
    button = page.get_by_role("button", name="Open a terminal")
    with page.expect_event("websocket", lambda socket: "terminals" in socket.url) as opened:
        button.click()
    page.locator(".jp-Terminal").click()
    # Only the region's own address gets a request.
    command = (
        'case "$AWS_ENDPOINT_URL" in http://127.0.0.1:*) '
        "aws rds describe-db-engine-versions --query 'DBEngineVersions[].Engine';; esac"
    )
    with opened.value.expect_event("framereceived", lambda frame: "aurora-postgresql" in frame):
        page.keyboard.insert_text(command)
        page.keyboard.press("Enter")
    expect(page.locator(".jp-Notebook")).to_be_visible()
