"""Tests the teacher's and the projector's page in Chromium, on a real class service."""

import json

import pytest
from playwright.sync_api import expect, sync_playwright

from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.records.checkpoint_record import record_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.shift.record import ShiftRecord, save_shift
from support import marks
from support.console.accessibility import find_violations
from support.course.browser import CHROMIUM_ARGUMENTS, RELOAD_IF_A_SCRIPT_IS_DROPPED, require_chromium
from support.course.busy_class import fill_class
from support.course.class_service import NOTEBOOK, USERS, call, put

pytestmark = [pytest.mark.browser, pytest.mark.slow, marks.isolated_cli]

MARKUP = "<img src=x onerror=document.title='run'>"
BARS = "M0 1v-1h.8V1zM1 1v-0.5h.8V1zM2 1v0h.8V1z"


@pytest.fixture
def open_page(service):
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=require_chromium(), args=CHROMIUM_ARGUMENTS)
        context = browser.new_context(
            viewport={"width": 1366, "height": 768}, extra_http_headers={"Authorization": "token teacher"}
        )
        context.add_init_script(RELOAD_IF_A_SCRIPT_IS_DROPPED)
        expect.set_options(timeout=60_000)

        def open_route(route=""):
            page = context.new_page()
            page.goto(f"{service.url}/services/class/{route}")
            return page

        yield open_route
        browser.close()


@pytest.fixture
def check_in(monkeypatch):
    def report(name, **fields):
        monkeypatch.setitem(USERS, "other", {"name": name, "scopes": [f"users:activity!user={name}"]})
        call("other", "learner/report/", fields)

    monkeypatch.setattr("aurora_lab.workshop.store.OFFLINE_SECONDS", 3600)
    return report


@pytest.fixture
def dashboard(service, check_in, open_page):
    names = fill_class(service.folder / "reports", 30)
    service.accounts.update({name: {"server": "/"} for name in names})
    for name in names:
        check_in(name, help="03.2" if name == names[0] else "")
    page = open_page()
    expect(page.locator("#rows tr")).to_have_count(30)
    return page


def list_names(page):
    return page.locator("#rows tr:visible th").all_inner_texts()


def test_page_answers_the_four_questions_and_is_accessible(dashboard, open_page):
    for selector, text in {
        "#needs": "Ada Abara asks for helpBen Abara may be stuck",
        "#ready-count": "of 30 have finished 03",
        "#where": "29 in lesson 03 · 1 in lesson 02",
        "#work": "Missing: Chloé Abara (01)",
        "#head": "29 of 30",
    }.items():
        expect(dashboard.locator(selector)).to_contain_text(text)
    assert list_names(dashboard)[:2] == ["Ada Abara", "Ben Abara"]
    assert find_violations(dashboard) == []
    dashboard.get_by_label("The whole day").check()
    expect(dashboard.locator("#rows tr", has_text="Chloé Abara")).to_contain_text("no notebook")
    dashboard.reload()
    expect(dashboard.locator("#title")).to_have_text("The whole day")
    assert find_violations(dashboard) == []
    for opener in ("Move the class …", "Ada Abara"):
        dashboard.get_by_role("button", name=opener, exact=True).press("Enter")
        expect(dashboard.locator("dialog[open]")).to_be_visible()
        assert find_violations(dashboard) == []
        dashboard.keyboard.press("Escape")
    room = open_page("room")
    expect(room.locator("#solved")).to_contain_text("of 30")
    assert find_violations(room) == []


def test_rows_stay_under_the_pointer_and_a_name_can_be_found(dashboard, check_in):
    before = list_names(dashboard)
    dashboard.locator("#rows tr").nth(5).hover()
    check_in("olga berg", help="03.1")
    expect(dashboard.locator("#needs-count")).to_have_text("3 learners")
    assert list_names(dashboard) == before
    dashboard.locator("#search").hover()
    expect(dashboard.locator("#rows th").nth(1)).to_have_text("Olga Berg")
    dashboard.locator("#search").fill("chloe b")
    assert list_names(dashboard) == ["Chloé Berg"]


def test_move_proposes_the_next_lesson_asks_first_and_can_be_withdrawn(dashboard, check_in):
    dashboard.get_by_role("button", name="Move the class").click()
    expect(dashboard.locator("#goal-lesson")).to_have_value("05")
    dashboard.locator("#goal-lesson").select_option("00")
    expect(dashboard.locator("#question-text")).to_contain_text("30 of them have begun this lesson")
    dashboard.get_by_role("button", name="Cancel").click()
    assert json.loads(call("teacher", "now"))["move"] is None
    dashboard.get_by_role("button", name="Move the class").click()
    dashboard.get_by_role("button", name="Offer the move").click()
    check_in("ada abara", moving_to="05")
    expect(dashboard.locator("#move-status")).to_have_text(
        "The move to 05 is offered: 1 on the way, 29 yet to go."
    )
    dashboard.get_by_role("button", name="Withdraw the move").click()
    expect(dashboard.locator("#title")).to_contain_text("03 ")


def test_panel_follows_the_learners_saves_and_their_text_stays_text(ann, open_page):
    def save(answer, card):
        notebook = json.loads(ann.notebook.read_text())
        cells = {cell["id"]: cell for cell in notebook["cells"]}
        cells["answer-00-1"]["source"] = answer
        cells["check-00-1"]["outputs"] = [{"data": card}]
        put("ann", f"aurora-lab/{NOTEBOOK}", json.dumps(notebook).encode())

    ann.report()
    save(MARKUP, {"text/html": f'<div style="border-left: 1px solid red"><a href=x>link</a>{MARKUP}</div>'})
    page = open_page()
    page.get_by_role("button", name="ann", exact=True).click()
    expect(page.locator("#answer")).to_have_text(MARKUP)
    assert page.locator("#card").inner_html() == '<div class="">link</div>'
    for status, tone in ((Status.FAIL, "failed"), (Status.PASS, "passed")):
        save(tone, Card(status, "00.1", (("Seen", "`x`"),)).mime_bundle())
        expect(page.locator(f"#card .{tone} code")).to_have_text("x")
        expect(page.locator("#answer")).to_have_text(tone)


def test_pages_draw_income_and_predictions_and_escape_names(service, open_page):
    reports = service.folder / "reports"
    income = [[100, 100], [50, 100], [0, 100]]
    save_shift(Home(reports / MARKUP / "region"), ShiftRecord(7, 45, "2027-01-02", 5, [], 150, 300, income))
    LessonRecord(Home(reports / "bo" / "region"), "00").record_prediction("00.3", "b")
    row = open_page().locator("tr", has_text=MARKUP)
    expect(row.locator("svg path")).to_have_attribute("d", BARS)
    expect(row).to_contain_text("$150 · 0 of 5 fixed")
    projector = open_page("room")
    expect(projector.locator("#night path")).to_have_attribute("d", BARS)
    expect(projector.locator("#votes span:last-of-type")).to_have_text(["0 of 2", "1 of 2", "0 of 2"])


def test_panel_shows_any_lessons_whole_notebook_inert_and_the_clusters(ann, open_page):
    svg = "<svg xmlns='http://www.w3.org/2000/svg' width='9' height='9' onload='alert(1)'><image href='/loaded'/></svg>"
    outputs = [
        {"data": {"text/html": f"{MARKUP}<iframe src=/loaded></iframe>", "text/plain": "a table"}},
        {"data": {"application/javascript": "fetch('/loaded')", "text/plain": "a script"}},
        {"data": {"image/svg+xml": svg, "text/plain": "a plot"}},
    ]
    cells = [
        {"cell_type": "markdown", "source": MARKUP, "metadata": {}},
        {"cell_type": "code", "source": "mine()", "metadata": {}, "outputs": outputs},
    ]
    ann.report()
    put("ann", "aurora-lab/01_what_aurora_is.ipynb", json.dumps({"cells": cells}).encode())
    page = open_page()
    requests = []
    page.on("request", lambda request: requests.append(request.url))
    page.get_by_role("button", name="ann", exact=True).click()
    expect(page.locator("#clusters")).to_have_text("Asking their server …")
    page.locator("#their-lesson").select_option("01")
    expect(page.locator("#notebook")).to_have_text(f"{MARKUP}mine()a tablea script")
    expect(page.get_by_alt_text("a plot")).to_have_js_property("naturalWidth", 9)
    call("ann", "learner/report/", {"clusters": MARKUP})
    expect(page.locator("#clusters")).to_have_text(MARKUP)
    assert [url for url in requests if url.startswith("http") and "/services/class/" not in url] == []
    assert page.locator("#details a, #details iframe").count() == 0
    assert page.title() != "run"


@pytest.mark.parametrize(("width", "height", "rows"), [(1280, 680, 11), (1100, 600, 8)])
def test_small_screen_cuts_no_heading_and_shows_many_rows(dashboard, width, height, rows):
    dashboard.set_viewport_size({"width": width, "height": height})
    call("teacher", "move", {"goal": "03.2"})
    expect(dashboard.locator("#withdraw")).to_be_visible()
    expect(dashboard.locator("#mistakes")).to_contain_text("03.2: ")
    expect(dashboard.get_by_role("link", name="Sign out")).to_have_attribute("href", "../../hub/logout")
    for lesson in ("00", "03", "05"):
        dashboard.locator("#lesson").select_option(lesson)
        expect(dashboard.locator("#title")).to_contain_text(lesson)
        is_cut = "node => node.scrollWidth > node.clientWidth || node.scrollHeight > node.clientHeight + 1"
        parts = dashboard.locator(
            "#head th, #head div, #mistakes, .questions :is(.buttons, .figure, .details)"
        )
        assert parts.evaluate_all(f"nodes => nodes.filter({is_cut}).map(node => node.textContent)") == []
        expect(dashboard.locator("#rows tr").nth(rows - 1)).to_be_in_viewport(ratio=0.9)


def test_right_now_forgets_a_mistake_from_before_a_move(ann, open_page):
    for _ in range(5):
        LessonRecord(ann.home, "00").record_failure("00.1", "other-version", "That is no version.")
    ann.report()
    page = open_page()
    expect(page.locator("#rows .stuck")).to_contain_text("00.1: That is no version.")
    record_checkpoint(ann.home, "00.3")
    LessonRecord(ann.home, "00").record_prediction("00.3", "a")
    ann.report()
    expect(page.locator("#rows tr:not(.stuck)")).to_contain_text("next is 00.3")
    expect(page.locator("#rows")).to_contain_text("✗5")
