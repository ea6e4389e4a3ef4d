"""Solves a lesson of any release in JupyterLab, by its solved notebook. It needs none of our plugins."""

import json
import re
from pathlib import Path

from playwright.sync_api import Page, expect

from aurora_lab.course.formats.lesson_source import strip_solution_markers
from support.course.browser import expect_output, run_cell
from support.course.browser_learner import CELL_TIMEOUT_MS, TALL_WINDOW

PLUGIN_FILES = "**/extensions/aurora-lab/**"


def read_missing_plugins_notice(page: Page) -> str:
    """Return the text that the style sheet shows above the first cell, or "none"."""
    first = page.locator(".jp-Notebook .jp-Cell").first
    return first.evaluate("node => getComputedStyle(node, '::before').content")


class LessonPage:
    def __init__(self, page: Page, solved_notebook: Path, learners_notebook: Path) -> None:
        self._page = page
        self._cells = json.loads(solved_notebook.read_text(encoding="utf-8"))["cells"]
        self._ids = [
            cell["id"] for cell in json.loads(learners_notebook.read_text(encoding="utf-8"))["cells"]
        ]
        page.set_viewport_size(TALL_WINDOW)
        expect(page.locator(".jp-Notebook .jp-Cell")).to_have_count(len(self._ids), timeout=CELL_TIMEOUT_MS)

    def solve(self, first: str, last: str, *, runs_checks: bool = False) -> None:
        """Run the cells of these exercises, and see each check pass."""
        marks = [cell["metadata"].get("aurora_lab", {}) for cell in self._cells]
        checks = {mark["exercise"]: index for index, mark in enumerate(marks) if mark.get("role") == "check"}
        start = max((index + 1 for index in checks.values() if index < checks[first]), default=0)
        for index in range(start, checks[last] + 1):
            cell = self._cells[index]
            role = marks[index].get("role")
            if cell["cell_type"] != "code":
                continue
            if role == "given":
                self.run(cell["id"])
            elif role == "answer":
                self.run(cell["id"], strip_solution_markers("".join(cell["source"])))
            elif role == "check":
                self.expect_card(cell["id"], "passed", runs_check=runs_checks)

    def expect_card(self, cell_id: str, text: str, *, runs_check: bool = False) -> None:
        if runs_check:
            self.run(cell_id)
        expect_output(self._locate(cell_id), text)

    def run(self, cell_id: str, source: str | None = None) -> None:
        cell = self._locate(cell_id)
        prompt = cell.locator(".jp-InputPrompt")
        before = prompt.text_content()
        run_cell(self._page, cell, source)
        expect(prompt).not_to_have_text(before)
        expect(prompt).to_have_text(re.compile(r"\[\d+\]"), timeout=CELL_TIMEOUT_MS)

    def _locate(self, cell_id: str):
        return self._page.locator(".jp-Notebook .jp-Cell").nth(self._ids.index(cell_id))
