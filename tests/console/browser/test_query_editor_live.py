"""Tests the query editor and the log pages, which need a real server."""

from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect

from aurora_lab.common.home import Home
from aurora_lab.testing.cluster import Login, ProgramCluster
from support.console.accessibility import find_violations
from support.console.awkward_text import AWKWARD_TEXT, assert_not_executed, assert_not_markup
from support.console.page import ConsolePage, open_console, serve_console
from support.console.regions import create_cluster, real_region
from support.console.replay import Recorder, RecordingConsole
from support.console.state import State, describe_state
from support.live.region import MASTER_USERNAME, PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(600)]

LITERAL = "'{}'".format(AWKWARD_TEXT.replace("'", "''"))
IDENTIFIER = '"<b id=was-run>$(touch was-run)"'


def prepare(home: Home) -> None:
    create_cluster(home, EnableHttpEndpoint=True)
    execute(home, "CREATE TABLE notes (note text)")


def execute(home: Home, sql: str) -> list[tuple[object, ...]]:
    with ProgramCluster(home, "shop", Login(MASTER_USERNAME, PASSWORD)).connect() as connection:
        cursor = connection.execute(sql)
        return cursor.fetchall() if cursor.description else []


def describe_with_notes(home: Home) -> State:
    notes = [note for (note,) in execute(home, "SELECT note FROM notes ORDER BY ctid")]
    return describe_state(home) | {"Tables": {"notes": {"rows": notes}}}


def run_sql(console: ConsolePage, sql: str) -> None:
    console.field("SQL").fill(sql)
    console.button("Run").click()
    expect(console.page.locator("#query-form.submitting")).to_have_count(0)


def run_and_record(console: RecordingConsole, sql: str) -> list[str]:
    run_sql(console, sql)
    rows: list[str] = console.record(console.read_code(console.page.locator("details.code")))["Tables"][
        "notes"
    ]["rows"]
    return rows


def test_statements_and_transactions_run_and_their_text_stays_text(recorder: Recorder) -> None:
    with recorder.record_and_replay(
        prepare, start_region=real_region, describe=describe_with_notes
    ) as console:
        console.choose_action("shop", "Query")
        console.fill({"Enter database password": "not-the-password"})
        console.press("Connect to database")
        expect(console.error).to_contain_text("password authentication failed")
        assert describe_state(console.home)["SecretList"] == {}
        console.fill({"Enter database password": PASSWORD})
        assert list(console.perform("query", "Connect to database")["SecretList"]) == [
            f"rds-db-credentials/shop/{MASTER_USERNAME}"
        ]
        console.button("Dismiss").click()

        script = f"-- a comment\nINSERT INTO notes\n\n\tVALUES ({LITERAL});\nSELECT note AS {IDENTIFIER} FROM notes"
        assert run_and_record(console, script) == [AWKWARD_TEXT]
        expect(console.page.get_by_role("columnheader")).to_have_text(IDENTIFIER.strip('"'))
        expect(console.page.get_by_role("cell")).to_have_text(AWKWARD_TEXT)
        console.button("Save").click()
        assert_not_markup(console)
        assert find_violations(console.page) == []
        with console.page.expect_download() as download:
            console.button("Export to csv").click()
        assert AWKWARD_TEXT.replace('"', '""') in Path(download.value.path()).read_text(encoding="utf-8")

        run_sql(
            console,
            "SELECT n, '+49 170 1234567', '=1+1', NULL, repeat('é', 1001 * (n / 1200)) FROM generate_series(1, 1200) n",
        )
        for formula in ("'=1+1", "=1+1"):
            with console.page.expect_download() as download:
                console.button("Export to csv").click()
            lines = Path(download.value.path()).read_text(encoding="utf-8").splitlines()
            assert (len(lines), lines[-1]) == (1201, f'"1200","+49 170 1234567","{formula}",,"{"é" * 1001}"')
            console.page.get_by_label("would run as a formula").uncheck()

        console.page.get_by_text("Transaction", exact=True).click()
        assert run_and_record(console, "INSERT INTO notes VALUES ('undone'); SELECT 1 / 0") == [AWKWARD_TEXT]
        expect(console.page.get_by_text("division by zero")).to_be_visible()
        assert find_violations(console.page) == []
        assert run_and_record(console, "INSERT INTO notes VALUES ('a'); INSERT INTO notes VALUES ('b')")[
            1:
        ] == ["a", "b"]

        console.navigate("Code history")
        assert_not_markup(console)
    assert_not_executed(recorder.runner)


def test_log_lines_stay_text_and_logs_and_charts_are_accessible(browser: Browser) -> None:
    with real_region() as home, serve_console(home) as url, open_console(browser, url, home) as console:
        create_cluster(home)
        warn = f"DO $body$ BEGIN RAISE WARNING '%', {LITERAL}; END $body$"
        execute(home, warn)
        console.open_database("shop-1", "Logs & events")
        execute(home, warn)  # a new hour may have begun, and with it a new file
        console.follow(console.page.get_by_role("link", name="error/postgresql.log").first)
        expect(console.page.get_by_role("group", name="Log")).to_contain_text(AWKWARD_TEXT)
        assert_not_markup(console)
        assert find_violations(console.page) == []
        with console.page.expect_download() as download:
            console.link("Download").click()
        assert AWKWARD_TEXT in Path(download.value.path()).read_text(encoding="utf-8")

        console.open_database("shop-1", "Monitoring")
        expect(console.page.get_by_role("list", name="Latest values").first).to_be_visible()
        assert find_violations(console.page) == []
