"""Tests the console beside a lesson, in JupyterLab in a real browser."""

import re
from urllib.parse import urljoin

import pytest
from playwright.sync_api import FrameLocator, Locator, Page, expect

from support.course.browser import expect_output, run_cell

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(600)]

FIRST_CELL = """import os, boto3
from aurora_lab import lab
os.environ.update(PGUSER="librarian", PGPASSWORD="quiet-please-5", PGDATABASE="library")
rds = boto3.client("rds")
lab.cluster("library").create()
lab.cluster("library").add_instance("library-1")
lab.console()"""
FRAME = "iframe.aurora-lab-console"
LOADS_WITHOUT_ERROR = """address => new Promise(resolve => {
    const script = Object.assign(document.createElement("script"), { src: address });
    script.onload = () => resolve(true);
    script.onerror = () => resolve(false);
    document.head.append(script);
})"""


def code_cell(page: Page, number: int) -> Locator:
    return page.locator(".jp-Notebook .jp-CodeCell").nth(number)


def insert_calls(console: FrameLocator, message: str) -> None:
    console.get_by_role("button", name="Insert into notebook").click()
    expect(console.locator("details.code")).to_contain_text(message)


def test_console_opens_beside_lesson_and_its_calls_go_into_answer_cell(lesson_page: Page) -> None:
    page, console = lesson_page, lesson_page.frame_locator(FRAME)
    page.set_viewport_size({"width": 1280, "height": 1600})
    first, answer = code_cell(page, 0), code_cell(page, 2)
    expect(page.locator(FRAME)).to_have_count(0)
    run_cell(page, first, FIRST_CELL)
    expect_output(first, "aurora-lab console")
    expect(console.locator("tr[data-id=library-1] td.status")).to_have_text(
        re.compile("available", re.IGNORECASE)
    )
    notebook, panel = page.locator(".jp-NotebookPanel").bounding_box(), page.locator(FRAME).bounding_box()
    assert notebook and panel and panel["x"] >= notebook["x"] + notebook["width"] > 500

    console.get_by_label("Select library", exact=True).check()
    console.locator("summary#actions-menu").click()
    console.get_by_role("link", name="Add reader").click()
    console.get_by_label("DB instance identifier", exact=True).fill("library-2")
    console.locator("button.primary[type=submit]").click()
    console.get_by_text("Show as code").click()
    insert_calls(console, "Nothing was inserted. Click an answer cell, such as that of 05.1,")

    answer.locator(".cm-content").click()
    page.keyboard.press("Control+End")
    page.keyboard.insert_text("\necho typed by $PGUSER")
    insert_calls(console, "Inserted into the answer cell of 05.1 as AWS CLI.")
    expect(answer.locator(".cm-content")).to_contain_text(
        re.compile("%%bash.*create-db-instance.*echo typed by")
    )
    insert_calls(console, "These calls are already in the answer cell of 05.1.")
    run_cell(page, answer)
    expect_output(answer, "typed by librarian")
    expect(answer.locator(".jp-OutputArea")).to_contain_text("Add reader: already done in the console")
    expect(answer.locator(".jp-OutputArea")).not_to_contain_text("AlreadyExists")

    # Running the first cell again would undo it, so the learner adds one.
    first.locator(".cm-content").click()
    page.get_by_role("button", name="Insert a cell below").first.click()
    added = code_cell(page, 1)
    run_cell(page, added, 'lab.console("map")')
    expect(console.locator("path.al-writer[data-to=library-1]")).to_have_count(1)
    run_cell(page, added, 'rds.failover_db_cluster(DBClusterIdentifier="library");')
    expect(console.locator("path.al-writer[data-to=library-2]:visible")).to_have_count(1)

    expect(console.locator("html")).to_have_attribute("data-theme", "light")
    page.get_by_role("menuitem", name="Settings").click()
    page.locator(".lm-Menu").get_by_text("Theme", exact=True).click()
    page.locator(".lm-Menu").get_by_text("JupyterLab Dark", exact=True).click()
    expect(console.locator("html")).to_have_attribute("data-theme", "dark")

    page.locator(".lm-TabBar-tab", has_text="Aurora console").locator(".lm-TabBar-tabCloseIcon").click()
    expect(page.locator(FRAME)).to_have_count(0)
    page.locator(".jp-NotebookPanel-toolbar").get_by_text("Console", exact=True).click()
    expect(console.locator("tr[data-id=library-2]")).to_be_visible()

    require_strangers_get_nothing(page)


def require_strangers_get_nothing(page: Page) -> None:
    databases = urljoin(page.url, "/aurora-lab/console/us-west-2/databases")
    script = urljoin(page.url, "/aurora-lab/console/host/console_host.js")
    assert page.evaluate(LOADS_WITHOUT_ERROR, script)
    browser = page.context.browser
    assert browser is not None
    stranger = browser.new_page()
    stranger.goto(databases)
    expect(stranger).to_have_url(re.compile("/login"))

    # This server under another name is another origin, in a browser that has the login cookie.
    page.on("dialog", lambda dialog: dialog.accept())
    page.goto(urljoin(page.url.replace("127.0.0.1", "localhost"), "/login"))
    assert not page.evaluate(LOADS_WITHOUT_ERROR, script)
    assert (
        page.evaluate(
            "url => fetch(url, {credentials: 'include'}).then(() => 'read', () => 'refused')", databases
        )
        == "refused"
    )
