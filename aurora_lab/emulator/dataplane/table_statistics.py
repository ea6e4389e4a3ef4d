"""Carries the cumulative statistics of tables and indexes over to a copy of a running server's files.

PostgreSQL keeps them in memory, writes them only at a clean shutdown, and has no function that sets them. So they are
read with SQL, and appended to the statistics file of the template. A server that can't parse the file logs that, and
starts with empty statistics.
"""

import struct
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.emulator.dataplane.control_file import mark_as_stopped_in_recovery
from aurora_lab.emulator.dataplane.hard_links import copy_owner
from aurora_lab.emulator.dataplane.write_history import DATABASES_SQL, Connect

MAJOR_VERSIONS = range(15, 19)
RELATION_KIND = 2
FILE = "pg_stat/pgstat.stat"
_TIMES = ("vacuum", "autovacuum", "analyze", "autoanalyze")


def export_statistics(connect: Connect, major: int, template: Path) -> bytes:
    """Return a statistics file, or b"" if there is nothing to keep. Raises ClusterError, psycopg.Error and OSError."""
    if major not in MAJOR_VERSIONS:
        return b""
    query = f"""SELECT d.oid::int8, c.oid::int8, {", ".join(_list_fields(major))} FROM pg_class c, pg_database d
        WHERE datname = current_database() AND c.oid >= 16384 AND relkind IN ('r', 'i', 'm') AND relpersistence = 'p'
            AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'pg_toast'::regnamespace)"""
    with connect("postgres") as connection:
        rows = connection.execute(query).fetchall()
        others = [name for (name,) in connection.execute(DATABASES_SQL) if name != "postgres"]
    for database in others:
        with connect(database) as connection:
            rows += connection.execute(query).fetchall()
    # An entry's key is its kind and two OIDs. Its value is a `PgStat_StatTabEntry`.
    key_format = "IIQ" if major >= 18 else "III"
    entries = b"".join(
        b"S" + struct.pack(f"={key_format}{len(row) - 2}q", RELATION_KIND, *row)
        for row in rows
        if any(row[2:])
    )
    return (template / FILE).read_bytes().removesuffix(b"E") + entries + b"E" if entries else b""


def install_statistics(data: Path, statistics: bytes) -> None:
    """Make the primary whose files are in `data` start with an exported file. Raises OSError."""
    control_file = data / "global" / "pg_control"
    if (control := mark_as_stopped_in_recovery(control_file.read_bytes())) is None:
        return
    owner = data.stat()
    for path, content in ((data / FILE, statistics), (control_file, control)):
        write_atomically(path, content, mode=0o600)
        copy_owner(path, owner)


def _list_fields(major: int) -> list[str]:
    def count(name: str) -> str:
        return f"pg_stat_get_{name}(c.oid)::int8"

    def timestamp(name: str) -> str:
        seconds = f"extract(epoch FROM pg_stat_get_{name}(c.oid) - '2000-01-01 00:00Z'::timestamptz)"
        return f"coalesce({seconds} * 1000000, 0)::int8"

    fields = [count("numscans")]
    if major >= 16:
        fields.append(timestamp("lastscan"))
    fields += [count(f"tuples_{name}") for name in ("returned", "fetched", "inserted", "updated", "deleted")]
    fields.append(count("tuples_hot_updated"))
    if major >= 16:
        fields.append(count("tuples_newpage_updated"))
    fields += map(count, ("live_tuples", "dead_tuples", "mod_since_analyze", "ins_since_vacuum"))
    fields += map(count, ("blocks_fetched", "blocks_hit"))
    for name in _TIMES:
        fields += [timestamp(f"last_{name}_time"), count(f"{name}_count")]
    if major >= 18:
        fields += [count(f"total_{name}_time") for name in _TIMES]
    return fields
