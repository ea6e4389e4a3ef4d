"""Tests the live map in JupyterLab in a real browser."""

import re

import pytest
from playwright.sync_api import Page, expect

from support.course.browser import TIMEOUT_SECONDS, expect_output, find_code_cell, find_scratch_cell, run_cell
from support.live.region import eventually

pytestmark = [pytest.mark.slow, pytest.mark.browser, pytest.mark.timeout(300)]

CELL_MARKER = '  # lab.predict("05.1"'
"""Appended to new code, so that the cell's locator still matches."""
CREATE_CLUSTER = """import time
rds.create_db_cluster(DBClusterIdentifier="shop", Engine="aurora-postgresql",
    MasterUsername="postgres", MasterUserPassword="correct-horse-9")
for number in (1, 2): rds.create_db_instance(DBInstanceIdentifier=f"shop-{number}", DBClusterIdentifier="shop",
    Engine="aurora-postgresql", DBInstanceClass="db.r6g.large")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop")
rds.get_waiter("db_instance_available").wait(Filters=[dict(Name="db-cluster-id", Values=["shop"])])
print("ma" + "de")"""
FAILOVER = """rds.failover_db_cluster(DBClusterIdentifier="shop")
time.sleep(600)"""
FETCH_SAVED_NOTEBOOK = """async () => {
    const answer = await fetch('/api/contents/05_hands_on_psql.ipynb?type=file&format=text').catch(() => null);
    const text = answer?.ok ? (await answer.json()).content : '';
    return text.includes('cluster map:') && text.trimEnd().endsWith('}') ? text : null;
}"""


def test_map_follows_failover_while_cell_runs_and_is_saved_as_picture(lesson_page: Page) -> None:
    first = find_code_cell(lesson_page, "rds = boto3.client")
    first.evaluate("node => node.scrollIntoView()")
    run_cell(lesson_page, first)
    live = first.locator(".aurora-lab-map-all")
    picture = live.locator("[role=img].aurora-lab-map-picture")
    expect(picture.locator("svg")).to_be_visible(timeout=TIMEOUT_SECONDS * 1000)
    expect(live.locator(".aurora-lab-map-note")).to_have_text("This map is live.")

    scratch = find_scratch_cell(lesson_page, "05.1")
    run_cell(lesson_page, scratch, CREATE_CLUSTER + CELL_MARKER)
    live.get_by_role("button", name="Show it live").click()
    expect(picture.locator("path.al-writer[data-to=shop-1]")).to_have_count(1)
    expect(picture.locator("path.al-reader[data-to=shop-2]")).to_have_count(1)
    expect_output(scratch, "made")
    events = live.locator(".aurora-lab-map-activity details").first
    expect(events.locator("pre")).to_be_hidden()
    events.locator("summary").click()

    run_cell(lesson_page, scratch, FAILOVER + CELL_MARKER)
    expect(picture.locator("path.al-writer[data-to=shop-2]")).to_have_count(1)
    expect(picture.locator("path.al-reader[data-to=shop-1]")).to_have_count(1)
    expect(live.locator("[aria-live=polite]")).to_contain_text("shop-2 has taken over as the writer")
    # An expanded section stays open while its text changes.
    expect(events.locator("pre")).to_contain_text("Completed failover to DB instance: shop-2")
    expect(events.locator("pre")).to_be_visible()
    expect(picture).to_have_attribute("aria-label", re.compile("the cluster endpoint points to shop-2"))
    expect(scratch.locator(".jp-InputPrompt")).to_have_text("[*]:")

    live.get_by_text("Step through the failover of shop").focus()
    for key in ("Enter", "Tab", "ArrowRight", "ArrowRight", "ArrowDown", "ArrowLeft"):
        lesson_page.keyboard.press(key)
    step = live.locator(".aurora-lab-failover p:visible")
    expect(step).to_contain_text("The cluster has no writer now")
    expect(live.get_by_role("radio", checked=True)).to_be_focused()
    expect(picture.locator("path.al-writer[data-to=shop-2]")).to_be_visible()

    # Only the picture is saved, because the widget ends with its kernel. The file is fetched as text: if
    # jupyter_server reads a notebook while it is being saved, it considers it corrupt and moves it away.
    lesson_page.keyboard.press("Control+s")
    stored = eventually(
        lambda: lesson_page.evaluate(FETCH_SAVED_NOTEBOOK), "the notebook with the map's picture is saved"
    )
    assert "widget-view" not in stored
