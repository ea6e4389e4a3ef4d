"""Tests of the query editor and the log viewer, on a real server."""

import pytest

from aurora_lab.console.pages.logs import MAX_LINES
from aurora_lab.console.pages.query import MAX_ROWS
from support.console_client import ConsoleClient, Page, open_app, text_of
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended

WHOLE_EXPORT = "The export has every row and whole values."


@pytest.fixture
def login_form(region: LocalRegion) -> Page:
    name = region.create_cluster(EnableHttpEndpoint=True)
    return ConsoleClient(open_app(region.info)).get(f"actions/query?cluster={name}")


@pytest.fixture
def editor(login_form: Page) -> Page:
    return login_form.submit({"Enter database password": PASSWORD}).next_page()


def test_only_a_working_login_is_stored_and_it_is_not_asked_for_again(login_form: Page) -> None:
    def offered_logins() -> list[str]:
        return list(
            map(text_of, login_form.console.get(login_form.url).control("Database username").select("option"))
        )

    assert (
        "password authentication failed"
        in login_form.fill({"Enter database password": "wrong"}).press().error
    )
    assert offered_logins() == ["Add new database credentials"]
    result = login_form.submit({"Enter database password": PASSWORD})
    assert PASSWORD not in result.html
    assert offered_logins() == [MASTER_USERNAME, "Add new database credentials"]
    assert login_form.console.get(login_form.url).submit().next_page().run_sql("SELECT 1").rows(
        ".result"
    ) == [["1"]]


def test_results_stay_text_and_large_ones_are_cut_with_a_note(editor: Page) -> None:
    page = editor.run_sql("""SELECT '<img src=x>' AS "<b>", NULL, ARRAY[1, 2], repeat('x', 1001)""")
    assert page.rows(".result") == [["<img src=x>", "NULL", "[1, 2]", "x" * 1000 + "…"]]
    assert not page.soup.select("#results img, #results b")
    assert page.text(".panel-note") == f"Values are cut after 1,000 characters. {WHOLE_EXPORT}"
    page = editor.run_sql("SELECT generate_series(1, 600)")
    assert (len(page.rows(".result")), page.text(".panel-note")) == (
        MAX_ROWS,
        f"Only the first 500 rows are shown. {WHOLE_EXPORT}",
    )
    assert "Add a LIMIT" in editor.run_sql("SELECT repeat('x', 2000) FROM generate_series(1, 600)").text(
        ".panel-note"
    )


def test_error_keeps_earlier_statements_unless_they_are_in_a_transaction(editor: Page) -> None:
    editor.run_sql("CREATE TABLE t (n int); INSERT INTO t VALUES (1); SELECT nope; INSERT INTO t VALUES (2)")
    editor.run_sql("INSERT INTO t VALUES (3); SELECT nope", mode="transaction")
    editor.run_sql("INSERT INTO t VALUES (4)", mode="transaction")
    editor.run_sql("SELECT nope; INSERT INTO t VALUES (5)", stop_on_error="")
    assert editor.run_sql("SELECT n FROM t ORDER BY n").rows(".result") == [["1"], ["4"], ["5"]]


def test_script_goes_on_after_a_result_that_the_data_api_cannot_send(editor: Page) -> None:
    page = editor.run_sql(
        "CREATE TEMP TABLE t AS SELECT generate_series(1, 600) n; SELECT repeat('x', 2000) FROM t;"
        "DELETE FROM t WHERE n > 2 RETURNING interval '1 day'; SELECT count(*) FROM t"
    )
    assert page.text().count("It ran, but its rows can't be shown or exported.") == 2
    assert page.rows(".result") == [["2"]]


def test_shown_transaction_id_cannot_be_taken_for_an_option(region: LocalRegion, editor: Page) -> None:
    name = editor.text(".lead a")
    login = {
        "resourceArn": region.describe_cluster(name)["DBClusterArn"],
        "secretArn": f"rds-db-credentials/{name}/{MASTER_USERNAME}",
    }
    assert region.boto_client("rds-data").begin_transaction(**login)["transactionId"].isalnum()


def test_login_follows_a_new_password(region: LocalRegion, login_form: Page, editor: Page) -> None:
    name = login_form.url.rpartition("=")[2]

    def wait_for_password() -> None:
        eventually(lambda: not region.describe_cluster(name).get("PendingModifiedValues"), "it is set")
        region.wait_available(name)

    values = {"New master password": "second-password", "Confirm master password": "second-password"}
    assert "second-password" not in editor.console.act(f"modify?cluster={name}", values).html
    wait_for_password()
    editor.console.get(login_form.url).submit()
    region.rds.modify_db_cluster(DBClusterIdentifier=name, MasterUserPassword="third-password")
    wait_for_password()
    editor.console.get(login_form.url).submit({"Enter database password": "third-password"})
    assert editor.run_sql("SELECT 1").rows(".result") == [["1"]]


def test_long_log_is_cut_with_a_note_and_downloads_whole(editor: Page) -> None:
    editor.run_sql("DO $$ BEGIN FOR n IN 1..600 LOOP RAISE LOG '<i>line %</i>', n; END LOOP; END $$")
    instance = editor.console.get(str(editor.soup.select(".lead a")[0]["href"])).soup.select(".depth-1 a")[0]
    logs = editor.console.get(f"{instance['href']}?tab=logs")
    page = editor.console.get(str(logs.soup.select("#logs a")[0]["href"]))
    shown = page.soup.select(".log pre")[0].get_text()
    assert "<i>line 600</i>" in shown
    assert len(shown.splitlines()) <= MAX_LINES
    assert "Only the end of the log is shown" in page.text(".panel-note")
    assert "<i>line 1</i>" in page.follow("Download").html
