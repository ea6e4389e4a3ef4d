"""Tests of how the query editor splits a script."""

from __future__ import annotations

import pytest

from aurora_lab.console.pages.query import split_statements
from support.console_client import Page, text_of
from support.fakes.aws import aws_error


@pytest.mark.parametrize(
    ("engine", "statements"),
    [
        (
            "aurora-postgresql",
            ["SELECT ';'", 'SELECT 1 AS "a;b"', "DO $$ BEGIN PERFORM 1; END $$", "SELECT /* ; */ '\\'"],
        ),
        ("aurora-mysql", ["SELECT 'it\\'s;'", "SELECT 1 AS `a;b`", "# ;\nSELECT 2"]),
    ],
)
def test_semicolons_in_strings_and_comments_do_not_split(engine: str, statements: list[str]) -> None:
    assert split_statements(";\n".join(statements) + ";; -- the end", engine) == statements


@pytest.mark.parametrize("engine", ["aurora-postgresql", "aurora-mysql"])
def test_script_of_comments_has_no_statement(engine: str) -> None:
    assert split_statements("/* a */ ; -- b", engine) == []


EDITOR = "/us-west-2/query?cluster=shop&user=ann&database=orders"
ROWS = {
    "columnMetadata": [{"label": "shown", "name": "hidden"}, {"name": "named"}, {}],
    "records": [
        [{"isNull": True}, {"blobValue": b"\x01\xff"}, {"booleanValue": False}],
        [
            {"stringValue": "a"},
            {"doubleValue": 1.5},
            {"arrayValue": {"arrayValues": [{"longValues": [1, 2]}]}},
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
        "ddl": {},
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
    assert page.rows(".result") == [["NULL", "\\x01ff", "false"], ["a", "1.5", "[[1, 2]]"]]
    assert (page.status, page.text(".panel-note")) == (200, "")


@pytest.mark.parametrize(
    ("sql", "fields", "end_response"),
    [
        pytest.param("bad; ddl", {}, {}, id="goes on"),
        pytest.param("bad; ddl", {"stop_on_error": "on"}, {}, id="stops"),
        pytest.param("ddl", {"mode": "transaction"}, {}, id="commits"),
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
        ({"records": [[]] * 201, "columnMetadata": [{}] * 100}, "Only the first 200 rows are shown."),
        (
            aws_error("BadRequest", "the response size limit"),
            "The Data API returns at most 1 MB. Add a LIMIT.",
        ),
    ],
)
def test_large_result_is_cut_with_a_note(run, response, note: str) -> None:
    assert run("large", {"large": response}).text(".result .panel-note") == note


def test_results_of_a_script_share_the_limit_of_cells(run) -> None:
    page = run("wide; wide", {"wide": {"records": [[]] * 120, "columnMetadata": [{}] * 100}})
    assert list(map(text_of, page.soup.select(".result .panel-note"))) == [
        "Only the first 80 rows are shown."
    ]


@pytest.mark.parametrize(
    ("sql", "message"),
    [
        ("", "This script has 0."),
        ("ddl;" * 101, "This script has 101."),
        (" " * 65_537, "Run it with psql instead."),
    ],
    ids=["empty", "too many", "too long"],
)
def test_script_beyond_a_limit_is_not_run(canned_console, run, sql: str, message: str) -> None:
    page = run(sql)
    assert (page.status, canned_console.account.changes) == (422, [])
    assert page.text(".notice.error").endswith(message)


@pytest.mark.parametrize(("query", "cluster"), [("", ""), ("?cluster=shop", "shop"), ("?user=ann", "")])
def test_editor_without_a_login_asks_for_one(canned_console, query: str, cluster: str) -> None:
    response = canned_console.http.get(f"/us-west-2/query{query}")
    assert response.location == f"/us-west-2/actions/query?cluster={cluster}"
