"""A major version upgrade: a server of the new version converts a copy of the volume.

The volume itself is only read. So until `upgrade` gives the copy its final name, `volume/upgraded`, the old writer
can start again. From then on the upgrade is always finished, by `take_over`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from aurora_lab.emulator.dataplane.mysql.backup import MySqlBackup, forget_log
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.template import options
from aurora_lab.emulator.dataplane.upgrading import UpgradeError
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime, running_below
from aurora_lab.emulator.runtime.ports import free_server_port

STOP_SECONDS = 600.0
_COUNTING_FLOATS = """
    SELECT table_schema, table_name, column_name FROM information_schema.columns
    WHERE data_type IN ('float', 'double') AND extra LIKE '%auto_increment%'
"""
_PREFIXES = """
    SELECT DISTINCT s.table_schema, s.table_name, s.column_name, CONCAT_WS(',',
        IF(p.partition_method LIKE '%KEY', COALESCE(p.partition_expression, ''), NULL),
        IF(p.subpartition_method LIKE '%KEY', COALESCE(p.subpartition_expression, ''), NULL))
    FROM information_schema.statistics s JOIN information_schema.partitions p USING (table_schema, table_name)
    WHERE s.sub_part IS NOT NULL AND s.non_unique = 0
      AND (p.partition_method LIKE '%KEY' OR p.subpartition_method LIKE '%KEY')
"""
"""Prefixes in unique keys of tables that are partitioned by KEY, and the columns of that key; none: it has all."""


def obstacles(servers: MySqlServers, writer: str) -> Iterator[str]:
    """What AWS's prechecks find on the running writer, in sentences that say what to do.

    UG `AuroraMySQL.upgrade-prechecks-v3-to-v84.descriptions`, `AuroraMySQL.Upgrading.Troubleshooting`.
    Raises NotReachableError, ClusterError.
    """
    rows = servers.sessions.rows
    if rows(writer, "XA RECOVER"):
        yield "there are prepared XA transactions (see XA RECOVER): commit them or roll them back"
    for column in rows(writer, _COUNTING_FLOATS):
        yield f"{'.'.join(column)} is a FLOAT or DOUBLE with AUTO_INCREMENT: give it an integer type"
    for schema, table, column, key in rows(writer, _PREFIXES):
        if not key or column in re.split(r"`?,`?", key.strip("`")):
            yield (
                f"{schema}.{table} is partitioned by a KEY with {column}, of which an index has only a prefix: "
                "index the whole column, or partition by others"
            )


def prepare(servers: MySqlServers) -> Path:
    """Make an empty folder for the copy, and end what is left of an earlier attempt."""
    layout = servers.layout
    for rest in layout.rubbish(layout.upgraded):
        for server in running_below(rest):
            server.kill()
        servers.sweep(rest)
    data = layout.new(layout.upgraded) / "data"
    servers.runtime.make_folder(data.parent)
    servers.runtime.make_folder(data)
    return data


def upgrade(servers: MySqlServers, runtime: MySqlRuntime, data: Path, log: Path) -> None:
    """Copy the volume to `data`, which `prepare` has made, and let a server of `runtime` convert that.

    The writer must have stopped. The server's log goes to `log`. Raises UpgradeError, ToolError or OSError, and then
    nothing has changed.
    """
    layout = servers.layout
    settings = options(
        {},
        identifier="upgrade",
        version=runtime.aurora_version,
        reader=True,  # so no event runs
        name="upgrade",
        tls=(layout.certificate, layout.key),
        data=layout.seed,
    )
    spec = ServerSpec("upgrade", layout.folder, data, free_server_port(), settings)
    try:
        data.rmdir()
        runtime.copy_tree(layout.seed, data)
        forget_log(data)
        runtime.start(spec).stop(seconds=STOP_SECONDS)
        runtime.flush(data)
        data.rename(layout.upgraded)
    except ServerStartError as error:
        raise UpgradeError(
            f"the new version could not convert its data: {str(error).rpartition('says: ')[2]}"
        ) from error
    finally:
        runtime.end(spec)
        if spec.log.exists():
            runtime.write(log, spec.log.read_text(encoding="utf-8", errors="replace"))
        runtime.remove_tree(data.parent)


def take_over(servers: MySqlServers, backup: MySqlBackup) -> None:
    """Make the converted copy the volume, if there is one. Restartable. Raises ToolError, OSError.

    Readers and the backup have the old version's data, so they begin again.
    """
    layout = servers.layout
    if not layout.upgraded.is_dir():
        return
    with backup.starting_over():
        for name in layout.names():
            servers.kill(name)
            servers.discard(layout.data(name))
        servers.free_volume()
        servers.discard(layout.seed)
        (layout.volume / "log.json").unlink(missing_ok=True)
        backup.begin_with(layout.upgraded)
        layout.upgraded.rename(layout.seed)
