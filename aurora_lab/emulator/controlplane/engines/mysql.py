"""The Aurora MySQL engine."""

import re
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import ClassVar

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.controlplane.engines.engine import Engine, SupportDates
from aurora_lab.emulator.dataplane.layout import read_writer_id
from aurora_lab.emulator.runtime.base import Runtime, RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.binaries import (
    BIN_VARIABLE,
    CRASH_MARKER,
    configured_binaries,
    default_version,
)
from aurora_lab.emulator.runtime.mysql.versions import (
    MYSQL_VERSIONS,
    aurora_version_number,
    major_version,
    parse_version,
    server_version,
    substitute_version,
)
lazy from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue, VersionManager
lazy from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive
lazy from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
lazy from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
lazy from aurora_lab.emulator.dataplane.plane import ClusterPlane
lazy from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime

# The first versions that scale to 256 ACUs, and that pause at 0 (FACTS 5.2). No version here supports 384.
_MIN_VERSION_FOR_256_ACUS = (3, 6)
_MIN_VERSION_FOR_AUTO_PAUSE = (3, 8)
_MIN_VERSION_FOR_256_TIB = (3, 10)
# The reserved words of MySQL 8.0 and 8.4 (`information_schema.KEYWORDS`): as names, they would need backquotes.
_WORDS = """accessible add all alter analyze and as asc asensitive before between bigint binary blob both by call
    cascade case change char character check collate column condition constraint continue convert create cross
    cube cume_dist current_date current_time current_timestamp current_user cursor database databases day_hour
    day_microsecond day_minute day_second dec decimal declare default delayed delete dense_rank desc describe
    deterministic distinct distinctrow div double drop dual each else elseif empty enclosed escaped except
    exists exit explain false fetch first_value float float4 float8 for force foreign from fulltext function
    generated get grant group grouping groups having high_priority hour_microsecond hour_minute hour_second if
    ignore in index infile inner inout insensitive insert int int1 int2 int3 int4 int8 integer intersect
    interval into io_after_gtids io_before_gtids is iterate join json_table key keys kill lag last_value lateral
    lead leading leave left like limit linear lines load localtime localtimestamp lock long longblob longtext
    loop low_priority manual master_bind master_ssl_verify_server_cert match maxvalue mediumblob mediumint
    mediumtext middleint minute_microsecond minute_second mod modifies natural no_write_to_binlog not nth_value
    ntile null numeric of on optimize optimizer_costs option optionally or order out outer outfile over parallel
    partition percent_rank precision primary procedure purge qualify range rank read read_write reads real
    recursive references regexp release rename repeat replace require resignal restrict return revoke right
    rlike row row_number rows schema schemas second_microsecond select sensitive separator set show signal
    smallint spatial specific sql sql_big_result sql_calc_found_rows sql_small_result sqlexception sqlstate
    sqlwarning ssl starting stored straight_join system table tablesample terminated then tinyblob tinyint
    tinytext to trailing trigger true undo union unique unlock unsigned update usage use using utc_date utc_time
    utc_timestamp values varbinary varchar varcharacter varying virtual when where while window with write xor
    year_month zerofill"""
RESERVED_WORDS = frozenset(_WORDS.split())
ERROR_LOG = "error/mysql-error-running.log"
SLOW_QUERY_LOG = "slowquery/mysql-slowquery.log"
GENERAL_LOG = "general/mysql-general.log"
AUDIT_LOGS = ("audit.log.1", "audit.log.0")
"""The files that `runtime/mysql/audit_log.h` writes, the older one first."""


def max_volume_bytes(version: str) -> int:
    """Return the size limit of a cluster's volume (FACTS 1.8)."""
    tebibytes = 256 if parse_version(aurora_version_number(version)) >= _MIN_VERSION_FOR_256_TIB else 128
    return tebibytes << 40


class AuroraMySql(Engine):
    name = "aurora-mysql"
    display_name = description = "Aurora MySQL"
    client_program = "mysql"
    license = "general-public-license"
    character_set = ("utf8mb4", "UTF-8 Unicode")
    # Release (RN 3.01.0; FACTS 12.5), end of standard support, end of Extended Support (FACTS 12.8).
    support_dates: ClassVar[Mapping[str, SupportDates]] = {
        "8.0": ("2021-11-18", "2028-04-30", "2029-07-31"),
        "8.4": ("2026-05-21", "2032-04-30", None),
    }
    default_port = 3306  # FACTS 3.8
    server_speaks_first = True
    default_database = ""
    max_database_name_length = 64
    reserved_users = RESERVED_WORDS | {"rdsadmin", "rdsproxyadmin", "rdsrepladmin", "rds_superuser_role"}
    reserved_databases = RESERVED_WORDS | {"information_schema", "mysql", "performance_schema", "sys"}
    passes_only_user_parameters = True
    unsupported_locally: ClassVar[Mapping[str, str]] = {
        **(
            {}
            if sys.platform == "linux"
            else {"EnableIAMDatabaseAuthentication": "the authentication plugin only works on Linux"}
        ),
        "GlobalClusterIdentifier": "this local region has global databases only for Aurora PostgreSQL",
        "ReplicationSourceIdentifier": "the source must be an RDS for PostgreSQL instance",
        "RDS Proxy": "proxies support only PostgreSQL here",
        "a branch": "this local region doesn't support branches of Aurora MySQL clusters",
        "a deployment": "this local region doesn't support blue/green deployments of Aurora MySQL clusters",
        "another version": "upgrade the cluster after the restore",
        "storage nodes": "has no storage nodes in the lab",
    }
    log_types = ("audit", "error", "general", "instance", "slowquery", "iam-db-auth-error")
    log_entry_pattern = re.compile(rb"^(?:# Time: )?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.\d+Z", re.MULTILINE)
    # MySQL's Performance Schema is off by default, so the wait event is derived from the session's state.
    active_sessions_query = """
SELECT event, IF(event = 'CPU', event, SUBSTRING_INDEX(event, '/', 1)), info, user, host, db, '', 'Foreground'
FROM (
  SELECT CASE
      WHEN t.trx_state = 'LOCK WAIT' THEN 'synch/cond/innodb/row_lock_wait'
      WHEN p.state = 'waiting for handler commit' THEN 'io/aurora_redo_log_flush'
      WHEN p.state = 'Waiting for table metadata lock' THEN 'synch/cond/sql/MDL_context::COND_wait_status'
      WHEN p.state = 'User sleep' THEN 'synch/cond/sql/Item_func_sleep::cond'
      ELSE 'CPU'
    END AS event,
    p.info, p.user, SUBSTRING_INDEX(p.host, ':', 1) AS host, COALESCE(p.db, '') AS db
  FROM information_schema.processlist p
  LEFT JOIN information_schema.innodb_trx t ON t.trx_mysql_thread_id = p.id
  WHERE p.command IN ('Query', 'Execute') AND p.info IS NOT NULL AND p.user NOT IN ('rdsadmin', 'rdsrepladmin')
) AS sessions
"""

    def data_plane_class(self) -> Callable[..., ClusterPlane]:
        return MySqlPlane

    def open_archive(self, runtime: Runtime, folder: Path) -> MySqlArchive:
        return MySqlArchive(runtime, folder)

    def owns_version(self, version: str) -> bool:
        return version.startswith("8.")

    def major_version(self, version: str) -> str:
        return major_version(version)

    def offered_versions(self, version_manager: VersionManager) -> Sequence[str]:  # noqa: ARG002 - unused: each MySQL server downloads its own binaries
        return tuple(MYSQL_VERSIONS)

    def latest_version(self, version_manager: VersionManager, version: str | None) -> str | None:  # noqa: ARG002 - unused: VersionManager is only for PostgreSQL
        """Return the newest matching version.

        From 8.4 on, AWS's names look like `8.4.mysql_aurora.8.4.7` (FACTS 12.16).
        """
        if version is None:
            return default_version()
        matches = [
            offered
            for offered in MYSQL_VERSIONS
            if version == major_version(offered)
            or _major_and_aurora_version(version) == _major_and_aurora_version(offered)
        ]
        return matches[-1] if matches else None

    def substitute_version(self, version_manager: VersionManager, version: str) -> str | None:  # noqa: ARG002 - unused: VersionManager is only for PostgreSQL
        return substitute_version(version)

    def _install(self, version_manager: VersionManager, version: str) -> str:  # noqa: ARG002 - unused: VersionManager is only for PostgreSQL
        """Check that the user's own MySQL installation is usable, if one is configured."""
        try:
            configured_binaries()
        except RuntimeUnavailableError as error:
            raise invalid_parameter_combination(
                f"{error}. Point {BIN_VARIABLE} at a working MySQL, or unset it to have MySQL downloaded. Then "
                "restart the region."
            ) from error
        return version

    def effective_version(self, version_manager: VersionManager, version: str) -> str:  # noqa: ARG002 - unused: MySQL binaries are chosen when a server starts
        return version

    def parameter_catalogue(self, version_manager: VersionManager, version: str) -> ParameterCatalogue:  # noqa: ARG002 - unused: one built-in table covers all MySQL versions
        return ParameterCatalogue(version, [])

    def version_description(self, version: str) -> str:
        aurora_version = aurora_version_number(version)
        compatible = (
            aurora_version
            if major_version(aurora_version) == major_version(version)
            else server_version(version)
        )
        return f"Aurora MySQL {aurora_version} (compatible with MySQL {compatible})"

    def capacity_limits(self, version: str) -> Document:
        # A tuple such as (3, 5, 2). From 8.4 on, Aurora uses MySQL's numbers, which are higher.
        aurora_version = parse_version(aurora_version_number(version))
        return {
            "MinCapacity": 0.0 if aurora_version >= _MIN_VERSION_FOR_AUTO_PAUSE else 0.5,
            "MaxCapacity": 256.0 if aurora_version >= _MIN_VERSION_FOR_256_ACUS else 128.0,
        }

    def validate_capacity_range(self, version: str, scaling: Mapping[str, float]) -> None:
        limits = self.capacity_limits(version)
        for name in ("MinCapacity", "MaxCapacity"):
            if not limits["MinCapacity"] <= scaling[name] <= limits["MaxCapacity"]:
                raise invalid_parameter_value(
                    f"Serverless v2 {name} {scaling[name]:g} is not valid for engine version {version}, which supports "
                    f"{limits['MinCapacity']:g} to {limits['MaxCapacity']:g} ACUs."
                )

    def volume_template(self, version_manager: VersionManager, version: str, folder: Path) -> MySqlTemplate:  # noqa: ARG002 - unused: the template doesn't depend on the folder
        return MySqlTemplate(MySqlRuntime(version), version_manager.default.template.folder, version)

    def has_injected_crash(self, folder: Path) -> bool:
        return (folder / "volume/seed" / CRASH_MARKER).exists()

    def server_log_path(self, folder: Path, resource_id: str) -> Path:
        """Return the volume's log for the writer, so that the same log continues after a failover."""
        return (
            folder / "volume/seed.log"
            if read_writer_id(folder) == resource_id
            else super().server_log_path(folder, resource_id)
        )

    def list_log_files(self, log_path: Path) -> Mapping[str, Path]:
        """Return the error log, which is next to the data directory, and the other logs, which are inside it."""
        files = {ERROR_LOG: log_path}
        for file in log_path.with_suffix("").glob("*.log"):  # MySQL names these after the host.
            files[SLOW_QUERY_LOG if file.stem.endswith("-slow") else GENERAL_LOG] = file
        files |= {f"audit/{name}": log_path.with_suffix("") / name for name in AUDIT_LOGS}
        return {name: file for name, file in files.items() if file.is_file()}

    def exportable_logs(self, log_path: Path) -> Mapping[str, Path]:
        return {name.partition("/")[0]: file for name, file in self.list_log_files(log_path).items()}


def _major_and_aurora_version(version: str) -> tuple[str, str]:
    return major_version(version), aurora_version_number(version)
