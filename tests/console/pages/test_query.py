"""Tests of how the query editor runs a script, and what it shows."""

import json

import pytest

from support.console_client import Page, text_of
from support.fakes.aws import aws_error

EDITOR = "/us-west-2/query?cluster=shop&user=ann&database=orders"
NO_ROWS = {"numberOfRecordsUpdated": 0}
ROWS = {
    "columnMetadata": [{"label": "shown", "name": "hidden"}, {"label": "named"}, {"label": ""}],
    "records": [
        [{"isNull": True}, {"blobValue": b"\x01\xff"}, {"booleanValue": False}],
        [
            {"stringValue": "a"},
            {"doubleValue": 1.5},
            {"arrayValue": {"stringValues": ["é", None]}},
        ],
    ],
}


@pytest.fixture
def run(canned_console):
    """Return a function that runs a script. The statements are the keys of the Data API's canned responses."""
    account = canned_console.account
    account.add_cluster()
    account.answers["begin_transaction"] = {"transactionId": "t-1"}
    results = {
        "rows": ROWS,
        "update": {"numberOfRecordsUpdated": 1200},
        "ddl": NO_ROWS,
        "COMMIT": NO_ROWS,
        "end": {},
        "unsupported": aws_error("UnsupportedResultException", "It exceeds 1 MB."),
        "bad": aws_error("BadRequest", "no table"),
    }
    account.answers["execute_statement"] = lambda sql, **_: results[sql]
    for operation in ("commit_transaction", "rollback_transaction"):
        account.answers[operation] = lambda **_: results["end"]

    def run_script(sql, more_results=None, **fields):
        results.update(more_results or {})
        return canned_console.get(EDITOR).run_sql(sql, **{"stop_on_error": "", **fields})

    return run_script


def messages(page: Page) -> list[str]:
    return [
        f"{text_of(head.code)}{'!' if head.select('.field-error') else ':'} {text_of(head.p)}"
        for head in page.soup.select(".result .panel-head")
    ]


def test_values_of_each_type_are_shown_as_text(run) -> None:
    page = run("rows;\r\nupdate; ddl")
    assert messages(page) == [
        "rows: Rows returned: 2",
        "update: Success. Rows affected: 1,200",
        "ddl: Success. Rows affected: 0",
    ]
    assert list(map(text_of, page.soup.select(".result th"))) == ["shown", "named", ""]
    assert page.rows(".result") == [["NULL", "\\x01ff", "false"], ["a", "1.5", '["é", null]']]
    assert (page.status, page.text(".panel-note")) == (200, "")


@pytest.mark.parametrize(
    ("sql", "fields", "end_response"),
    [
        pytest.param("bad; ddl", {}, {}, id="goes on"),
        pytest.param("bad; ddl", {"stop_on_error": "on"}, {}, id="stops"),
        pytest.param("ddl", {}, {}, id="one statement"),
        pytest.param("ddl", {"mode": "transaction"}, {}, id="commits"),
        pytest.param("unsupported; ddl", {"mode": "transaction"}, {}, id="result cannot be sent"),
        pytest.param("ddl", {"mode": "transaction"}, aws_error("Conflict", "try again"), id="commit fails"),
        pytest.param("ddl; bad; ddl", {"mode": "transaction"}, {}, id="rolls back"),
        pytest.param("bad", {"mode": "transaction"}, aws_error("NotFound", "it has ended"), id="has ended"),
    ],
)
def test_errors_and_transactions(run, assert_expected, sql, fields, end_response) -> None:
    page = run(sql, {"end": end_response}, **fields)
    assert_expected("\n".join([*messages(page), page.code()]))


@pytest.mark.parametrize(
    ("response", "note"),
    [
        ({"records": [[{"stringValue": "a" * 1000}]]}, ""),
        ({"records": [[{"stringValue": "a" * 1001}]]}, "Values are cut after 1,000 characters."),
        ({"records": [[]] * 500}, ""),
        ({"records": [[]] * 501}, "Only the first 500 rows are shown."),
        (
            {"records": [[]] * 201, "columnMetadata": [{"label": "a"}] * 100},
            "Only the first 200 rows are shown.",
        ),
    ],
)
def test_large_result_is_cut_with_a_note(run, response, note: str) -> None:
    expected = note and f"{note} The export has every row and whole values."
    assert (
        run("large", {"large": {"columnMetadata": [{"label": "a"}]} | response}).text(".result .panel-note")
        == expected
    )


def test_export_has_every_row_and_whole_values(run) -> None:
    rows = [[f"'></div>{number}" + "é" * 1000 * (number == 7)] for number in range(1200)]
    response = {"columnMetadata": [{"label": "a"}], "records": [[{"stringValue": text}] for (text,) in rows]}
    page = run("large", {"large": response})
    assert json.loads(page.soup.select_one(".result [data-rows]")["data-rows"]) == [["a"], *rows]


def test_empty_result_has_column_names(run) -> None:
    page = run("empty", {"empty": {"columnMetadata": [{"label": "a"}], "records": []}})
    assert (page.text(".result th"), page.text("[data-export]")) == ("a", "Export to csv")


def test_results_of_a_script_share_the_limit_of_cells(run) -> None:
    page = run("wide; wide", {"wide": {"records": [[]] * 120, "columnMetadata": [{"label": "a"}] * 100}})
    assert list(map(text_of, page.soup.select(".result .panel-note"))) == [
        "Only the first 80 rows are shown. The export has every row and whole values."
    ]


@pytest.mark.parametrize(
    ("sql", "message"),
    [
        ("", "This script has 0."),
        ("ddl;" * 101, "This script has 101."),
        (" " * 65_537, "Run it with psql instead."),
        ("ddl; ROLLBACK", "or use psql."),
        ("\ufeffBEGIN; ddl", "or use psql."),
    ],
    ids=["empty", "too many", "too long", "transaction control", "after a byte order mark"],
)
def test_refused_script_is_not_run(canned_console, run, sql: str, message: str) -> None:
    page = run(sql)
    assert (page.status, canned_console.account.changes) == (422, [])
    assert page.text(".notice.error").endswith(message)


@pytest.mark.parametrize(("query", "cluster"), [("", ""), ("?cluster=shop", "shop"), ("?user=ann", "")])
def test_editor_without_a_login_asks_for_one(canned_console, query: str, cluster: str) -> None:
    response = canned_console.http.get(f"/us-west-2/query{query}")
    assert response.location == f"/us-west-2/actions/query?cluster={cluster}"
