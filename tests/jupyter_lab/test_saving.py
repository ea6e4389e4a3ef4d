"""Wanders through lesson 03 in Chromium with a second tab, reloads and a kill. No answer that has run is lost."""

import json
import re
import shutil
from contextlib import ExitStack, suppress

import psutil
import pytest
from playwright.sync_api import expect

from aurora_lab.common.home import Home
from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.emulator.client import client
from support.course.browser import TIMEOUT_SECONDS, expect_output, find_code_cell, open_browser_page, run_cell
from support.course.jupyterlab import learner_environment, start_jupyterlab
from support.course.lesson_sources import load_source
from support.live.region import make_short_temp_folder
from support.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(1500)]

WINDOW = {"width": 1100, "height": 6000}
"""It has room for the core's first exercises."""


def answer(page, exercise):
    return page.locator(f'.jp-Cell[data-aurora-lab-answer="{exercise}"]')


def check(page, exercise):
    return find_code_cell(page, f'lab.check("{exercise}")')


def wait_until_saved(page):
    expect(page.locator(".jp-InputPrompt", has_text="*")).to_have_count(0)
    expect(page.locator(".lm-TabBar-tab.jp-mod-dirty")).to_have_count(0)


class Wanderer:
    def __init__(self, stack: ExitStack) -> None:
        self.stack = stack
        self.folder = make_short_temp_folder()
        stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.home = Home(self.folder / "home")
        stack.callback(shutil.rmtree, self.home.data, ignore_errors=True)
        stack.callback(client.stop_region, self.home)
        self.work = self.folder / "work"
        self.answers: list[str] = []
        self.start_server()
        self.page = stack.enter_context(open_browser_page(self.server.url))
        self.page.set_viewport_size(WINDOW)
        (self.path,) = self.work.glob("03_*.ipynb")

    def start_server(self):
        folders = {"AURORA_LAB_HOME": str(self.home.folder), "AURORA_LAB_WORKSPACE": str(self.work)}
        environment = learner_environment(self.folder) | folders
        self.server = self.stack.enter_context(start_jupyterlab(self.folder, environment, "03"))

    def run(self, exercise, source=None, page=None):
        """Each run has a text of its own, so that no later one can stand in for it."""
        source = f"{source or find_solution(load_source('03'), exercise)}\n# try {len(self.answers)}"
        self.answers.append(source)
        run_cell(page or self.page, answer(page or self.page, exercise), source)

    def list_lost(self):
        texts = [path.read_text() for path in (self.path, *self.work.glob("backups/03_*"))]
        for text in texts[:]:
            if text.startswith("{"):
                texts += ["".join(cell["source"]) for cell in json.loads(text)["cells"]]
        return [source for source in self.answers if not any(source in text for text in texts)]

    def leave_a_second_tab_alone(self):
        opened = self.path.read_bytes()
        self.other = self.page.context.browser.new_page(viewport=WINDOW)
        self.other.set_default_timeout(TIMEOUT_SECONDS * 1000)
        self.other.goto(self.server.url)
        expect(answer(self.other, "03.2")).to_be_visible()
        for page in (self.other, self.page):
            answer(page, "03.1").locator(".cm-content").click()
            expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
            wait_until_saved(page)
        assert self.path.read_bytes() == opened
        run_cell(self.page, find_code_cell(self.page, "from aurora_lab import lab"))
        self.run("03.1")
        expect_output(check(self.page, "03.1"), "Hasn't run")

    def run_what_is_missing(self, exercise="03.1"):
        check(self.page, exercise).get_by_role("button", name="Run what is missing").click()
        expect_output(check(self.page, exercise), ": passed")

    def skip_several_cells(self):
        self.run("03.2")
        expect_output(check(self.page, "03.2"), "Hasn't run")
        assert check(self.page, "03.2").get_by_text("Hasn't run").count() > 1
        self.run_what_is_missing("03.2")

    def save_in_the_second_tab(self):
        expect_output(check(self.other, "03.2"), ": passed")
        for key in ("Control+S", "Enter"):
            self.other.keyboard.press(key)
        wait_until_saved(self.other)
        expect(self.other.locator(".jp-Dialog")).to_have_count(0)

    def leave_a_question_unanswered(self):
        cards = [check(self.page, exercise) for exercise in ("03.1", "03.2")]
        before = [card.locator(".jp-OutputArea").text_content() for card in cards]
        self.run("03.1", "hosts = {")
        expect(answer(self.page, "03.1")).to_contain_text("Go back to 03.1?")
        wait_until_saved(self.page)
        assert [card.locator(".jp-OutputArea").text_content() for card in cards] == before
        expect(cards[0]).to_have_attribute("data-aurora-lab-edited", "")

    def go_back_and_reload(self):
        self.run("03.1")
        expect_output(check(self.page, "03.2"), "undone when the lab went back")
        expect_output(check(self.page, "03.1"), ": passed")
        wait_until_saved(self.page)
        self.page.reload()
        check(self.page, "03.2").get_by_role("button", name="Run it again").click()
        expect_output(check(self.page, "03.2"), ": passed")

    def edit_in_both_tabs(self):
        wait_until_saved(self.page)
        expect(answer(self.other, "03.1")).to_contain_text(self.answers[-1].rpartition("\n")[2])
        expect_output(check(self.other, "03.2"), ": passed")
        answer(self.other, "03.1").locator(".cm-content").click()
        self.other.keyboard.press("Control+End")
        self.other.keyboard.insert_text(" in the second tab")
        self.run("03.2", "host = 'of the first tab'")
        wait_until_saved(self.page)
        self.run("03.2", page=self.other)
        expect(self.other.locator(".jp-Dialog")).to_contain_text("changed this lesson in two places")
        self.other.get_by_role("button", name="Not now").click()
        answer(self.other, "03.2").locator(".cm-content").click()  # A second question would be in the way.
        self.other.keyboard.press("Control+Enter")
        expect(self.other.locator(".jp-Dialog")).to_contain_text("changed this lesson in two places")
        self.other.keyboard.press("Enter")
        expect(self.other.get_by_text(re.compile("The other version is in backups/03_"))).to_be_visible()
        expect(answer(self.page, "03.1")).to_contain_text("in the second tab")
        expect(check(self.page, "03.1")).to_have_attribute("data-aurora-lab-edited", "")
        expect(answer(self.page, "03.2")).to_contain_text("cluster_endpoint")
        expect(answer(self.other, "03.2").locator(".jp-InputPrompt")).to_have_text(re.compile(r"\[\d+\]"))
        wait_until_saved(self.other)
        expect_output(check(self.other, "03.2"), ": passed")
        expect_output(check(self.page, "03.2"), ": passed")
        self.other.close()

    def erase_an_answer(self):
        answer(self.page, "03.2").locator(".cm-content").fill("")
        self.page.keyboard.press("Control+S")
        expect(self.page.get_by_text(re.compile("The version before it is in backups/03_"))).to_be_visible()

    def be_killed_during_an_answer(self):
        self.run("03.2", 'open("running", "w").close(); time.sleep(600)')
        eventually((self.work / "running").exists, "the answer runs", 120)
        server = psutil.Process(self.server.process.pid)
        for process in (server, *server.children(), psutil.Process(self.home.info().pid)):
            with suppress(psutil.NoSuchProcess):
                process.kill()
        self.start_server()
        self.page.on("dialog", lambda dialog: dialog.accept())
        self.page.goto(self.server.url)
        expect(answer(self.page, "03.2")).to_contain_text("time.sleep(600)")

    def look_at_the_home_page(self):
        self.page.set_viewport_size({"width": 1366, "height": 768})
        side_map = self.page.locator("#aurora-lab-side-map")
        expect(side_map).to_be_visible()
        self.page.goto(self.server.url.replace(self.path.name, "Home.md"))
        button = self.page.locator(".aurora-lab-start").first
        expect(button).to_be_visible()
        expect(side_map).to_be_hidden()
        self.page.set_viewport_size({"width": 500, "height": 768})
        count_lines = """node => {
            const range = new Range();
            range.selectNodeContents(node);
            return new Set([...range.getClientRects()].map(({ top }) => top)).size;
        }"""
        assert self.page.locator("td", has_text="●●").first.evaluate(count_lines) == 1
        expect(button).to_have_css("margin-top", "8px")


def test_each_answer_that_has_run_is_in_the_file_or_in_a_backup():
    with ExitStack() as stack:
        learner = Wanderer(stack)
        for move in (
            learner.leave_a_second_tab_alone,
            learner.run_what_is_missing,
            learner.skip_several_cells,
            learner.save_in_the_second_tab,
            learner.leave_a_question_unanswered,
            learner.go_back_and_reload,
            learner.edit_in_both_tabs,
            learner.erase_an_answer,
            learner.be_killed_during_an_answer,
            learner.look_at_the_home_page,
        ):
            print(f"=== {move.__name__}")
            move()
            assert learner.list_lost() == []


def test_renamed_lesson_keeps_its_unsaved_outputs_through_a_save():
    with ExitStack() as stack:
        learner = Wanderer(stack)
        page = learner.page
        expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
        page.get_by_role("menuitem", name="File", exact=True).click()
        page.get_by_role("menuitem", name="Rename Notebook").click()
        # A locator would close the dialog.
        page.wait_for_function("() => document.activeElement.matches('.jp-Dialog input')")
        page.keyboard.press("Control+A")
        page.keyboard.insert_text("mine.ipynb")
        page.keyboard.press("Enter")
        expect(page.locator(".lm-TabBar-tab", has_text="mine.ipynb")).to_be_visible()
        run_cell(page, find_code_cell(page, "from aurora_lab import lab"))

        def has_saved_a_run():
            page.keyboard.press("Control+S")
            return bool(re.search(r'"execution_count": \d', (learner.work / "mine.ipynb").read_text()))

        eventually(has_saved_a_run, "the cell's run is in the file")
