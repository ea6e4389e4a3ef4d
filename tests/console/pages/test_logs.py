"""Tests of an instance's log page and its download."""

import pytest

from support.fakes.aws import aws_error

FILE = {"DBInstanceIdentifier": "pg", "LogFileName": "error/postgres.log"}


@pytest.mark.parametrize(
    ("log", "shown", "is_cut"),
    [
        pytest.param("a\n" * 500, "a\n" * 500, False, id="all lines"),
        pytest.param("first\n" + "a\n" * 500, "a\n" * 500, True, id="one more line"),
        pytest.param("a" * 100_000, "a" * 100_000, False, id="all characters"),
        pytest.param("b" + "a" * 100_000, "a" * 100_000, True, id="one more character"),
        pytest.param(None, "The log is empty.", False, id="empty"),
    ],
)
def test_page_shows_the_end_and_says_if_there_is_more(canned_console, log, shown, is_cut) -> None:
    canned_console.account.answers["download_db_log_file_portion"] = {"LogFileData": log} if log else {}
    page = canned_console.get("instances/pg/log?file=error/postgres.log")
    assert canned_console.account.calls == [("download_db_log_file_portion", FILE | {"NumberOfLines": 501})]
    assert (page.text("h1"), page.soup.pre.get_text()) == ("error/postgres.log", shown)
    assert ("Only the end" in page.text(".panel-note")) == is_cut


def test_download_joins_all_portions(canned_console) -> None:
    portions = {
        "0": {"LogFileData": "one\n", "Marker": "4", "AdditionalDataPending": True},
        "4": {"Marker": "5", "AdditionalDataPending": True},
        "5": {"LogFileData": "two\n", "Marker": "9", "AdditionalDataPending": False},
    }
    canned_console.account.answers["download_db_log_file_portion"] = lambda Marker, **file: (
        portions[Marker] if file == FILE else aws_error("DBLogFileNotFoundFault", "no such file")
    )
    response = canned_console.http.get("/us-west-2/instances/pg/log/download?file=error/postgres.log")
    assert (response.text, response.mimetype) == ("one\ntwo\n", "text/plain")
    assert response.headers["Content-Disposition"] == 'attachment; filename="error_postgres.log"'
    assert canned_console.get("instances/pg/log/download?file=other").status == 404
