"""Bringing an earlier release's MySQL volume up to date, on a scripted server."""

from pathlib import Path

import pymysql
import pytest

from aurora_lab.emulator.dataplane.mysql import migration
from support.fakes.dataplane import fake_mysql_servers


@pytest.mark.parametrize(("tables", "converted"), [([], False), (["wide"], False), (["wide", "notes"], True)])
def test_table_that_cannot_be_converted_does_not_stop_the_others(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, tables: list[str], converted: bool
) -> None:
    servers = fake_mysql_servers(tmp_path)
    servers.sessions.answers = {
        "information_schema.tables": [("shop", table) for table in tables],
        "`notes`": [],
        "`wide`": pymysql.OperationalError(1118, "Row size too large"),
    }
    assert migration.convert_tables_to_innodb(servers, "one") is converted
    assert len(servers.sessions.matching("ALTER")) == len(tables)
    assert caplog.messages == ["shop.wide could not be converted to InnoDB: Row size too large"] * bool(
        tables
    )
