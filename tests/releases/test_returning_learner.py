"""Tests an update as a learner meets it: in the middle of a lesson, with the same home, port and browser profile."""

import re
import shutil
import sys
from pathlib import Path

import pytest
from playwright.sync_api import expect

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from aurora_lab.jupyter.server import reserve_port
from support.commands import run_command
from support.course.browser import expect_output, open_browser_page, require_chromium, run_cell, serve
from support.course.lesson_page import LessonPage, read_missing_plugins_notice
from support.releases.commits import NEWEST_RELEASE
from support.releases.release_homes import install_release
from support.waiting import eventually

pytestmark = [pytest.mark.browser, pytest.mark.timeout(1800)]

NOTEBOOK = "00_start_here.ipynb"
HAND_OVER = 'from aurora_lab import lab; lab.hand_over("00", "first")'
FIXED_SCRIPT_ADDRESS = "ca812e08"
"""A browser that has seen this release keeps a script without a cell executor for a year."""


@pytest.mark.parametrize(
    "release",
    [
        pytest.param(NEWEST_RELEASE, marks=pytest.mark.extended),
        pytest.param(FIXED_SCRIPT_ADDRESS, marks=pytest.mark.slow),
    ],
)
def test_lesson_begun_with_a_release_is_finished_after_the_update(release: str, tmp_path: Path) -> None:
    require_chromium()
    with install_release(release) as old, reserve_port(None) as port:
        home = Home(old.folder / "home")
        notebook = old.folder / "work" / NOTEBOOK
        solution = old.folder / "source" / "solutions" / NOTEBOOK
        arguments = ["open", "00", "--port", str(port), "--workspace", str(notebook.parent)]
        try:
            with (
                serve(["aurora-lab", *arguments], old.environment, old.folder) as url,
                open_browser_page(url, tmp_path / "profile") as page,
            ):
                LessonPage(page, solution, notebook).solve("00.1", "00.3", runs_checks=True)
                page.keyboard.press("Control+S")
                eventually(lambda: "○ 00.3" not in notebook.read_text(), "the notebook is saved")

            # The steps of docs/learners/updating.md.
            path = old.environment["PATH"].replace(
                f"{old.folder}/source/.venv/bin", str(Path(sys.executable).parent)
            )
            environment = {**old.environment, "PATH": path}
            command = [sys.executable, "-m", "aurora_lab.cli"]
            run_command([*command, "start"], env=environment, cwd=old.folder, timeout=600, check=True)
            with (
                serve([*command, *arguments], environment, old.folder) as url,
                open_browser_page(url, tmp_path / "profile") as page,
            ):
                lesson = LessonPage(page, solution, notebook)
                expect(page.get_by_role("button", name="Points", exact=True)).to_be_visible()
                assert read_missing_plugins_notice(page) == "none"
                # The saved layout has the file browser in this place.
                expect(page.locator("#aurora-lab-side-map .al-box.al-writer")).to_be_visible()
                if release == FIXED_SCRIPT_ADDRESS:  # It also has no record of who made a cluster.
                    lesson.expect_card("answer-00-4", HAND_OVER, runs_check=True)
                    page.get_by_role("button", name="Click to add a cell.").click()
                    run_cell(page, added := page.locator(".jp-Notebook .jp-Cell").last, HAND_OVER)
                    expect_output(added, "now has the cluster first")
                lesson.solve("00.4", "00.6")
                expect(page.locator("#aurora-lab-side-map .al-box")).to_have_count(0)
            passed = re.findall(r"(?m)^(00\.\d) passed", (home.folder / "progress.txt").read_text())
            assert sorted(set(passed)) == [f"00.{number}" for number in range(1, 7)]
        finally:
            client.stop_region(home)
            shutil.rmtree(home.data, ignore_errors=True)
