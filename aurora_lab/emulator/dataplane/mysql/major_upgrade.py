"""Major version upgrades, in which a server of the new version converts a copy of the volume.

The volume itself is only read. So the old writer can start again until `create_upgraded_copy` renames the copy to
`volume/upgraded`. From then on, `activate_upgraded_copy` always completes the upgrade.
"""

import re
from collections.abc import Iterator
from pathlib import Path

from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.dataplane.mysql.backup import MySqlBackup, remove_binlog_and_uuid
from aurora_lab.emulator.dataplane.mysql.server_options import build_server_options
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.upgrading import UpgradeError
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime, find_mysql_servers

STOP_TIMEOUT_SECONDS = 600.0
_AUTO_INCREMENT_FLOATS_QUERY = """
    SELECT table_schema, table_name, column_name FROM information_schema.columns
    WHERE data_type IN ('float', 'double') AND extra LIKE '%auto_increment%'
"""
_PARTITION_KEY_PREFIXES_QUERY = """
    SELECT DISTINCT s.table_schema, s.table_name, s.column_name, CONCAT_WS(',',
        IF(p.partition_method LIKE '%KEY', COALESCE(p.partition_expression, ''), NULL),
        IF(p.subpartition_method LIKE '%KEY', COALESCE(p.subpartition_expression, ''), NULL))
    FROM information_schema.statistics s JOIN information_schema.partitions p USING (table_schema, table_name)
    WHERE s.sub_part IS NOT NULL AND s.non_unique = 0
      AND (p.partition_method LIKE '%KEY' OR p.subpartition_method LIKE '%KEY')
"""
"""Lists the prefix columns in unique keys of tables that are partitioned by KEY.

Each row also has the partition key's columns. An empty partition key includes all columns.
"""


def run_upgrade_prechecks(servers: MySqlServers, writer: str) -> Iterator[str]:
    """Run AWS's prechecks on the running writer, and yield a message with a remedy for each problem.

    See `AuroraMySQL.upgrade-prechecks-v3-to-v84.descriptions` and `AuroraMySQL.Upgrading.Troubleshooting` in Aurora's
    User Guide. Raise NotReachableError or ClusterError.
    """
    query = servers.sessions.query
    if query(writer, "XA RECOVER"):
        yield "there are prepared XA transactions (see XA RECOVER): commit them or roll them back"
    for column in query(writer, _AUTO_INCREMENT_FLOATS_QUERY):
        yield f"{'.'.join(column)} is a FLOAT or DOUBLE column with AUTO_INCREMENT: change it to an integer type"
    for schema, table, column, key in query(writer, _PARTITION_KEY_PREFIXES_QUERY):
        if not key or column in re.split(r"`?,`?", key.strip("`")):
            yield (
                f"{schema}.{table} is partitioned by KEY on {column}, but an index covers only a prefix of that "
                "column: index the whole column, or partition by other columns"
            )


def prepare_upgrade_folder(servers: MySqlServers) -> Path:
    """Clean up after earlier attempts, and return a new, empty folder for the copy."""
    layout = servers.layout
    for stale in layout.stale_files(layout.upgraded):
        for server in find_mysql_servers(stale):
            server.kill()
        servers.remove_stale_files(stale)
    data = layout.temp_path(layout.upgraded) / "data"
    servers.runtime.make_folder(data.parent)
    servers.runtime.make_folder(data)
    return data


def create_upgraded_copy(servers: MySqlServers, runtime: MySqlRuntime, data: Path, log_file: Path) -> None:
    """Copy the volume to `data`, and upgrade the copy by starting a `runtime` server on it.

    `data` comes from `prepare_upgrade_folder`. The writer must be stopped. The server's log is saved to `log_file`. If
    this raises UpgradeError, ToolError or OSError, nothing has changed.
    """
    layout = servers.layout
    settings = build_server_options(
        {},
        identifier="upgrade",
        version=runtime.aurora_version,
        reader=True,  # keeps scheduled events from running
        name="upgrade",
        tls=(layout.certificate, layout.key),
        data=layout.seed,
    )
    spec = ServerSpec("upgrade", layout.folder, data, find_free_port(), settings)
    try:
        data.rmdir()
        runtime.copy_tree(layout.seed, data)
        remove_binlog_and_uuid(data)
        runtime.start(spec).stop(seconds=STOP_TIMEOUT_SECONDS)
        runtime.flush(data)
        data.rename(layout.upgraded)
    except ServerStartError as error:
        raise UpgradeError(
            f"the new version could not convert its data: {error.logged_error or error}"
        ) from error
    finally:
        runtime.kill_server(spec)
        if spec.log_file.exists():
            runtime.write(log_file, spec.log_file.read_text(encoding="utf-8", errors="replace"))
        runtime.remove_tree(data.parent)


def activate_upgraded_copy(servers: MySqlServers, backup: MySqlBackup) -> None:
    """Replace the volume with the upgraded copy, if there is one. Restartable. Raise ToolError or OSError.

    The readers and the backup have data of the old version, so they are recreated.
    """
    layout = servers.layout
    if not layout.upgraded.is_dir():
        return
    with backup.resetting():
        for name in layout.instance_names():
            servers.kill_and_remove_data(name)
        servers.kill_volume_server()
        servers.remove_data_dir(layout.seed)
        (layout.volume / "log.json").unlink(missing_ok=True)
        backup.initialize_from_data_dir(layout.upgraded)
        layout.upgraded.rename(layout.seed)
