"""The live map in a real browser: it follows a failover while a cell runs, and is stored as a picture."""

from __future__ import annotations

import re

import pytest
from playwright.sync_api import Page, expect

from support.course.browser import TIMEOUT_SECONDS, expect_output, find_code_cell, run_cell
from support.live.region import eventually

pytestmark = [pytest.mark.ci("lessons in a browser"), pytest.mark.browser, pytest.mark.timeout(300)]

MARK = '  # lab.predict("05.1"'
"""By this its cell is found, also after other lines were written into it."""
MAKE = """import time
rds.create_db_cluster(DBClusterIdentifier="shop", Engine="aurora-postgresql",
    MasterUsername="postgres", MasterUserPassword="correct-horse-9")
for number in (1, 2): rds.create_db_instance(DBInstanceIdentifier=f"shop-{number}", DBClusterIdentifier="shop",
    Engine="aurora-postgresql", DBInstanceClass="db.r6g.large")
rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier="shop")
rds.get_waiter("db_instance_available").wait(Filters=[dict(Name="db-cluster-id", Values=["shop"])])
print("ma" + "de")"""
FAILOVER = """rds.failover_db_cluster(DBClusterIdentifier="shop")
time.sleep(600)"""
STORED = """async () => {
    const answer = await fetch('/api/contents/05_hands_on_psql.ipynb?type=file&format=text').catch(() => null);
    const text = answer?.ok ? (await answer.json()).content : '';
    return text.includes('cluster map:') && text.trimEnd().endsWith('}') ? text : null;
}"""


def test_a_failover_is_followed_on_the_map_while_a_cell_runs(lesson_page: Page) -> None:
    first = find_code_cell(lesson_page, "rds = boto3.client")
    first.evaluate("node => node.scrollIntoView()")
    run_cell(lesson_page, first)
    live = first.locator(".aurora-lab-map-all")
    picture = live.locator("[role=img].aurora-lab-map-picture")
    expect(picture.locator("svg")).to_be_visible(timeout=TIMEOUT_SECONDS * 1000)
    expect(live.locator(".aurora-lab-map-note")).to_have_text("This map is live.")

    scratch = find_code_cell(lesson_page, 'lab.predict("05.1"')
    run_cell(lesson_page, scratch, MAKE + MARK)
    expect(picture.locator("path.al-writer[data-to=shop-1]")).to_have_count(1)
    expect(picture.locator("path.al-reader[data-to=shop-2]")).to_have_count(1)
    expect_output(scratch, "made")
    events = live.locator(".aurora-lab-map-lately details").first
    expect(events.locator("pre")).to_be_hidden()
    events.locator("summary").click()

    run_cell(lesson_page, scratch, FAILOVER + MARK)
    expect(picture.locator("path.al-writer[data-to=shop-2]")).to_have_count(1)
    expect(picture.locator("path.al-reader[data-to=shop-1]")).to_have_count(1)
    expect(live.locator("[aria-live=polite]")).to_contain_text("shop-2 is the writer now")
    # What was opened stays open while its text changes.
    expect(events.locator("pre")).to_contain_text("Completed failover to DB instance: shop-2")
    expect(events.locator("pre")).to_be_visible()
    expect(picture).to_have_attribute("aria-label", re.compile("the writer endpoint leads to shop-2"))
    expect(scratch.locator(".jp-InputPrompt")).to_have_text("[*]:")

    # In the file there is only the picture: the widget ends with its kernel. The file is asked for as text: a
    # notebook that is read in the middle of its saving is taken for a broken one and moved away (jupyter_server).
    lesson_page.keyboard.press("Control+s")
    stored = eventually(lambda: lesson_page.evaluate(STORED), "the notebook with the map's picture is saved")
    assert "widget-view" not in stored
