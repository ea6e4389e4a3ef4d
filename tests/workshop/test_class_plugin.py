"""Tests the button for help in a real JupyterLab, whose requests about the class a stub answers."""

import pytest
from playwright.sync_api import expect

from support.course.browser import (
    expect_output,
    find_code_cell,
    open_browser_page,
    require_chromium,
    run_cell,
    serve_lesson,
)

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(900)]


def test_request_for_help_names_the_exercise_and_outlasts_an_outage():
    require_chromium()
    state = {"help": "", "unsentHelp": None}
    outage = []

    def answer(route):
        if outage:
            route.abort()
        else:
            state.update(route.request.post_data_json or {})
            route.fulfill(json=state)

    def pretend_to_be_on_a_hub(route):
        # Only our plugin sees the option. JupyterLab's own would look for the hub.
        source = route.fetch().text().replace('PageConfig.getOption("hubPrefix")', "true")
        route.fulfill(body=source, content_type="text/javascript")

    with serve_lesson("00") as url, open_browser_page(url) as page:
        page.route("**/aurora-lab/class*", answer)
        page.route("**/class_plugin.js*", pretend_to_be_on_a_hub)
        page.reload()
        bar, button = page.locator("#aurora-lab-class"), page.get_by_role("button", name="Ask for help")
        run_cell(page, find_code_cell(page, "from aurora_lab import lab"))
        run_cell(page, given := find_code_cell(page, "describe_db_engine_versions"))
        expect(given).to_contain_text("aurora-postgresql 1")
        run_cell(page, find_code_cell(page, "version = ..."), "version = 'wrong'")
        expect_output(find_code_cell(page, 'lab.check("00.1")'), "✗")
        for text, exercise in (
            ("If a check fails, correct", "00.1"),
            ("An Aurora database is called", "00.2"),
        ):
            page.locator(".jp-MarkdownCell p", has_text=text).first.click(position={"x": 2, "y": 2})
            outage.append(True)
            button.click()
            expect(bar).to_have_text(f"Sending your request for help with exercise {exercise} …")
            outage.clear()
            expect(bar).to_have_text(
                f"Your teacher can see that you asked for help with exercise {exercise}."
            )
            assert state["help"] == exercise
            button.click()
            expect(bar).to_be_hidden()
