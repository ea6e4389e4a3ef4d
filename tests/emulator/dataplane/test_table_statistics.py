"""The statistics file that is exported for each major version of PostgreSQL."""

import re
import struct
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.table_statistics import export_statistics
from support.fakes.dataplane import write_files
from support.fakes.sql import FakeSessions

MAINTENANCE = ("vacuum", "autovacuum", "analyze", "autoanalyze")
FIELDS = [
    ("numscans", 15),
    ("lastscan", 16),
    *(
        (f"tuples_{name}", 15)
        for name in ("returned", "fetched", "inserted", "updated", "deleted", "hot_updated")
    ),
    ("tuples_newpage_updated", 16),
    *((name, 15) for name in ("live_tuples", "dead_tuples", "mod_since_analyze", "ins_since_vacuum")),
    *((name, 15) for name in ("blocks_fetched", "blocks_hit")),
    *((field, 15) for name in MAINTENANCE for field in (f"last_{name}_time", f"{name}_count")),
    *((f"total_{name}_time", 18) for name in MAINTENANCE),
]
"""The members of `PgStat_StatTabEntry`, each with the first supported version that has it."""


@pytest.mark.parametrize(("major", "key"), [(15, "III"), (16, "III"), (17, "III"), (18, "IIQ")])
def test_used_tables_of_all_databases_are_appended_in_the_versions_layout(
    tmp_path: Path, major: int, key: str
) -> None:
    rows = {"one/postgres": [(5, 100, 7, 0), (5, 101, 0, 0)], "one/shop": [(6, 200, 0, 9)]}
    sessions = FakeSessions({"datallowconn": [("postgres",), ("shop",)], "pg_class": rows.get})
    template = write_files(tmp_path, {"pg_stat/pgstat.stat": b"headerE"})
    exported = export_statistics(lambda database: sessions.open("one", dbname=database), major, template)
    entries = [b"S" + struct.pack(f"={key}qq", 2, *row) for row in ((5, 100, 7, 0), (6, 200, 0, 9))]
    assert exported == b"".join([b"header", *entries, b"E"])
    assert re.findall(r"pg_stat_get_(\w+)", sessions.statements[0][1]) == [
        name for name, since in FIELDS if since <= major
    ]


@pytest.mark.parametrize(("major", "scans"), [(14, 1), (19, 1), (17, 0)])
def test_nothing_is_exported_for_an_unknown_layout_or_unused_tables(
    tmp_path: Path, major: int, scans: int
) -> None:
    sessions = FakeSessions({"datallowconn": [], "pg_class": [(5, 100, scans)]})
    assert export_statistics(lambda database: sessions.open("one", dbname=database), major, tmp_path) == b""
