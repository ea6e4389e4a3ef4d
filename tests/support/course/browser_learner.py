"""Works through a lesson in JupyterLab with the mouse and the keyboard, cell by cell."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

from playwright.sync_api import Locator, Page, expect

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import SourceCell, is_optional_heading, read_source
from aurora_lab.course.places import find_places
from support.course.browser import open_browser_page, require_chromium, run_cell, serve_lesson
from support.course.lesson_sources import GRADING_TEST_TIMEOUT_SECONDS

CELL_TIMEOUT_MS = 600_000
TALL_WINDOW = {"width": 1500, "height": 30_000}
"""It has room for all cells. JupyterLab removes those that are far outside the viewport."""


class BrowserLearner:
    def __init__(self, page: Page, lesson: str) -> None:
        places = find_places()
        self.page = page
        self._cells = [
            cell for cell in read_source(places.source_path(lesson)).cells if cell.role != "instructor"
        ]
        self._ids = [cell.id for cell in notebooks.read(places.notebook_path(lesson)).cells]
        self._runs = 0
        self._ran_by_themselves: list[SourceCell] = []
        page.set_viewport_size(TALL_WINDOW)
        expect(page.locator(".jp-Notebook .jp-Cell")).to_have_count(len(self._ids), timeout=CELL_TIMEOUT_MS)

    def core_cells(self) -> list[SourceCell]:
        """Return the cells outside the optional sections."""
        core, is_optional = [], False
        for cell in self._cells:
            if cell.kind == "markdown" and (headings := re.findall(r"^## (.*)", cell.source, re.MULTILINE)):
                is_optional = is_optional_heading(headings[-1])
            if not is_optional and cell.role != "real-aws":
                core.append(cell)
        return core

    def locate(self, cell: SourceCell) -> Locator:
        return self.page.locator(".jp-Notebook .jp-Cell").nth(self._ids.index(cell.id))

    def run(self, cell: SourceCell, source: str | None = None) -> str:
        """Run a cell, and return its output. One that has just run by itself isn't run again."""
        if cell in self._ran_by_themselves:
            self._ran_by_themselves.remove(cell)
            return self.read_output(cell)
        run_cell(self.page, self.locate(cell), source)
        return self.wait_for_run(cell)

    def read_output(self, cell: SourceCell) -> str:
        return "\n".join(self.locate(cell).locator(".jp-OutputArea-output").all_inner_texts())

    def wait_for_run(self, cell: SourceCell) -> str:
        output = self._wait_for_prompt(cell)
        following = [] if "This cell wasn't run." in output else self._list_cells_up_to_check(cell)
        if len(following) > 1:  # After an error, only the check runs.
            expect(self.locate(following[-1]).locator(".jp-InputPrompt")).not_to_contain_text(
                "*", timeout=CELL_TIMEOUT_MS
            )
            if self.locate(following[0]).locator(".jp-InputPrompt").text_content() != f"[{self._runs + 1}]:":
                following = following[-1:]
        for other in following:
            self._wait_for_prompt(other)
        self._ran_by_themselves = following
        return output

    def _wait_for_prompt(self, cell: SourceCell) -> str:
        self._runs, started_at = self._runs + 1, time.monotonic()
        expect(self.locate(cell).locator(".jp-InputPrompt")).to_have_text(
            f"[{self._runs}]:", timeout=CELL_TIMEOUT_MS
        )
        output = self.read_output(cell)
        print(f"--- {cell.id}, {time.monotonic() - started_at:.1f} s\n{output}")
        return output

    def _list_cells_up_to_check(self, cell: SourceCell) -> list[SourceCell]:
        below = self._cells[self._cells.index(cell) + 1 :]
        end = next((index for index, other in enumerate(below) if other.role == "check"), None)
        if end is None or cell.role == "check":
            return []
        code = [other for other in below[:end] if other.kind == "code"]
        follows_at_once = code == below[: len(code)] and all(other.role == "given" for other in code)
        return [*code, below[end]] if follows_at_once else []

    def predict(self, cell: SourceCell) -> None:
        """Click the first option."""
        question = next(
            other for other in reversed(self._cells[: self._cells.index(cell)]) if other.kind == "markdown"
        )
        self.locate(question).locator(".aurora-lab-option").first.click()
        self.wait_for_run(cell)

    def count_points(self) -> int:
        """Click Points, and return the total."""
        self.page.get_by_role("button", name="Points", exact=True).click()
        panel = self.page.locator(".aurora-lab-points")
        total = re.compile(r"would get (\d+) of")
        expect(panel).to_contain_text(total, timeout=1000 * GRADING_TEST_TIMEOUT_SECONDS)
        print(text := panel.inner_text())
        return int(total.findall(text)[0])


@contextmanager
def open_as_learner(lesson: str) -> Iterator[BrowserLearner]:
    require_chromium()
    with serve_lesson(lesson) as url, open_browser_page(url) as page:
        yield BrowserLearner(page, lesson)
