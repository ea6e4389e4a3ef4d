"""Tests the live map beside the notebook, in JupyterLab in a real browser."""

import json
import re
import urllib.request
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
from axe_playwright_python.base import AXE_SCRIPT
from playwright.sync_api import Page, Route, expect

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.places import find_places
from support.course.browser import open_browser_page, require_chromium, serve_lesson
from support.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(900)]

LAPTOP = {"width": 1366, "height": 768}
SIDE_MAP = "#aurora-lab-side-map"
NOTEBOOK = "01_what_aurora_is.ipynb"
CELL_TIMEOUT_MS = 300_000
RECORD_STATUSES = """panel => {
    window.statuses = [];
    new MutationObserver(() => {
        const box = panel.querySelector(".al-box[data-id=bakery-1]");
        if (!box) return;
        const status = box.textContent.includes("just restarted") ? "restarted" : box.dataset.status;
        const map = panel.querySelector(".aurora-lab-map-picture svg").getBoundingClientRect();
        const room = panel.getBoundingClientRect();
        const isInView = map.top >= room.top && map.bottom <= room.bottom && map.right <= room.right;
        statuses.push(isInView && map.width > 380 ? status : "out of view");
    }).observe(panel, {subtree: true, childList: true, attributes: true});
}"""
RUN_AXE = "async panel => (await axe.run(panel, {resultTypes: ['violations'], preload: false})).violations"


def fill_in_answers(url: str) -> list[Any]:
    """Put the solution's answers and predictions into the learner's notebook, and return its cells."""
    solved = notebooks.read(find_places().solutions / NOTEBOOK)
    answers = {
        cell.id: strip_solution_markers(cell.source) for cell in solved.cells if cell.cell_type == "code"
    }
    lesson = notebooks.read(find_places().lessons / NOTEBOOK)
    for cell in lesson.cells:
        cell.source = answers.get(cell.id, cell.source)
    body = json.dumps({"type": "notebook", "content": lesson}).encode()
    request = urllib.request.Request(url.replace("/lab/tree/", "/api/contents/"), body, method="PUT")
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    return lesson.cells


def find_violations_in_both_themes(page: Page) -> list[str]:
    page.evaluate(AXE_SCRIPT)
    findings = page.locator(SIDE_MAP).evaluate(RUN_AXE)
    for item in ("Settings", "Theme", "JupyterLab Dark"):
        page.locator(".lm-MenuBar-itemLabel, .lm-Menu-itemLabel").get_by_text(item, exact=True).click()
    expect(page.locator("body")).to_have_attribute("data-jp-theme-light", "false")
    expect(page.locator("#jupyterlab-splash")).to_have_count(0)
    findings += page.locator(SIDE_MAP).evaluate(RUN_AXE)
    return [f"{rule['id']}: {node['html']}" for rule in findings for node in rule["nodes"]]


def assert_map_gives_way_and_returns(page: Page) -> None:
    panel = page.locator(SIDE_MAP)
    page.set_viewport_size({"width": 1100, "height": 768})
    expect(panel).to_be_hidden()
    page.set_viewport_size(LAPTOP)
    expect(panel).to_be_visible()
    page.get_by_role("button", name="Console", exact=True).click()
    expect(panel).to_be_hidden()
    page.locator(".lm-TabBar-tab[data-id=aurora-lab-console] .lm-TabBar-tabCloseIcon").click()
    expect(panel).to_be_visible()
    page.locator(".jp-Notebook h1").click()


def assert_map_stays_closed(page: Page, url: str) -> None:
    page.get_by_role("button", name="Close the map").click()
    expect(page.locator("body")).not_to_have_attribute("data-aurora-lab-side-map", "")
    layout = url.replace(f"/lab/tree/{NOTEBOOK}", "/lab/api/workspaces/default")
    eventually(lambda: "side-map-closed" in page.request.get(layout).text(), "the layout is saved")
    requests: list[str] = []
    page.on("request", lambda request: requests.append(request.url))
    page.reload()
    expect(page.get_by_role("button", name="Points", exact=True)).to_be_visible(timeout=CELL_TIMEOUT_MS)
    expect(page.locator(SIDE_MAP)).to_be_hidden()
    assert not [address for address in requests if "/aurora-lab/map" in address]
    page.context.clear_cookies()
    assert page.request.get(f"{url.partition('/lab/')[0]}/aurora-lab/map").status == 403


def test_map_stays_in_view_through_lesson_01_with_shift_enter_alone() -> None:
    require_chromium()
    with serve_lesson("01") as url:
        cells = fill_in_answers(url)
        clean_up = next(index for index, cell in enumerate(cells) if "bakery.delete()" in cell.source)
        with open_browser_page(url) as page:
            page.set_viewport_size(LAPTOP)
            panel = page.locator(SIDE_MAP)
            expect(panel).to_contain_text("This lesson has no databases")
            assert_map_gives_way_and_returns(page)
            expect(page.locator("#jp-main-statusbar")).to_contain_text("| Idle")
            panel.evaluate(RECORD_STATUSES)
            active = page.locator(".jp-Notebook .jp-Cell.jp-mod-active")
            while int(active.get_attribute("data-windowed-list-index") or 0) < clean_up:
                page.keyboard.press("Shift+Enter")
                expect(page.locator(".jp-InputPrompt", has_text="*")).to_have_count(
                    0, timeout=CELL_TIMEOUT_MS
                )

            statuses = ",".join(page.evaluate("statuses"))
            assert "out of view" not in statuses
            # On a busy machine, the crash itself may fall between two polls.
            assert re.search("available,((down|not responding|rebooting|restarted),)+available", statuses), (
                statuses
            )
            expect(panel.locator(".aurora-lab-map-picture .al-box")).to_have_count(3)
            expect(panel.locator(".aurora-lab-map-picture svg")).to_be_in_viewport(ratio=1)
            expect(panel).not_to_contain_text("quorum")
            expect(page.locator(".jp-Notebook .aurora-lab-map-picture:visible")).to_have_count(0)
            # An editor doesn't wrap, so a line that is too long would scroll.
            assert active.locator(".cm-scroller").evaluate("node => node.clientWidth") >= 92 * 8
            assert find_violations_in_both_themes(page) == []
            assert_map_stays_closed(page, url)


def test_replay_stays_with_its_lesson_and_the_console_makes_room_for_the_next() -> None:
    replay = {"key": "k", "version": "1", "title": "Step through the failover", "html": "<input type=radio>"}

    def send_frame(route: Route) -> None:
        lesson = parse_qs(urlsplit(route.request.url).query).get("lesson", [""])[0]
        frame = {"svg": f"<p>map of {lesson}</p>", "words": "", "state": "live", "note": ""}
        route.fulfill(
            json={**frame, "changes": [], "activity": [], "failover": replay if lesson == "01" else {}}
        )

    require_chromium()
    with serve_lesson("01") as url, open_browser_page(url) as page:
        page.route("**/aurora-lab/map?*", send_frame)
        page.set_viewport_size(LAPTOP)
        panel = page.locator(SIDE_MAP)
        panel.get_by_text(replay["title"]).click()
        expect(panel.get_by_role("radio")).to_be_visible()
        page.locator(".jp-SideBar [data-id=filebrowser]").click()
        page.locator(".jp-DirListing-item", has_text="03_").first.dblclick()
        expect(panel).to_contain_text("map of 03")
        expect(panel.get_by_role("radio")).to_have_count(0)

        page.get_by_role("button", name="Console", exact=True).click()
        expect(panel).to_be_hidden()
        page.locator(".jp-SideBar [data-id=filebrowser]").click()
        page.locator(".jp-DirListing-item", has_text="02_").first.dblclick()
        panes = page.locator("#jp-main-dock-panel .lm-TabBar")
        expect(panes).to_have_count(1)
        expect(panel.get_by_text("map of 02")).to_be_visible()
        page.get_by_role("button", name="Console", exact=True).click()
        expect(panes).to_have_count(2)
