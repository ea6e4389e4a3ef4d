"""What the region says of Aurora MySQL."""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.controlplane.engines.engine import Engine, Lifecycle
from aurora_lab.emulator.dataplane.layout import read_writer_id
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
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
)

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.engines.versions import Catalogue, Engines
    from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate

# The first versions that scale to 256 ACUs, and that pause at 0 (FACTS 5.2). Those with 384 are later than any here.
_TO_256_FROM, _PAUSES_FROM = (3, 6), (3, 8)
# The reserved words of MySQL 8.0 and 8.4 (`information_schema.KEYWORDS`): each would always need backquotes.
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
ERRORS = "error/mysql-error-running.log"
SLOW = "slowquery/mysql-slowquery.log"
GENERAL = "general/mysql-general.log"
AUDIT = ("audit.log.1", "audit.log.0")
"""The files that `runtime/mysql/audit_log.h` writes, the older one first."""


class AuroraMySql(Engine):
    name = "aurora-mysql"
    product = title = "Aurora MySQL"
    client = "mysql"
    license = "general-public-license"
    character_set = ("utf8mb4", "UTF-8 Unicode")
    # Release (RN 3.01.0; FACTS 12.5), end of standard support, end of Extended Support (FACTS 12.8).
    lifecycles: ClassVar[Mapping[str, Lifecycle]] = {
        "8.0": ("2021-11-18", "2028-04-30", "2029-07-31"),
        "8.4": ("2026-05-21", "2032-04-30", None),
    }
    port = 3306  # FACTS 3.8
    greets = True
    first_database = ""
    longest_database = 64
    reserved_users = RESERVED_WORDS | {"rdsadmin", "rdsproxyadmin", "rdsrepladmin", "rds_superuser_role"}
    reserved_databases = RESERVED_WORDS | {"information_schema", "mysql", "performance_schema", "sys"}
    options_only = True
    lacks: ClassVar[Mapping[str, str]] = {
        **({} if sys.platform == "linux" else {"EnableIAMDatabaseAuthentication": "its plugin is for Linux"}),
        "GlobalClusterIdentifier": "global databases are of Aurora PostgreSQL here",
        "RDS Proxy": "proxies speak to PostgreSQL here",
        "a branch": "this local region makes none of Aurora MySQL",
        "a deployment": "this local region makes none of Aurora MySQL",
        "another version": "upgrade the cluster when it is restored",
        "storage nodes": "has no storage nodes in the lab",
    }
    plane_kind = "aurora_lab.emulator.dataplane.mysql.plane:MySqlPlane"
    archive_kind = "aurora_lab.emulator.dataplane.mysql.backup:MySqlArchive"
    upgrade_kind = "aurora_lab.emulator.controlplane.clusters.mysql_upgrade:MySqlUpgrade"
    data_api_kind = "aurora_lab.emulator.controlplane.data_api.mysql:MySqlSession"
    log_types = ("audit", "error", "general", "instance", "slowquery", "iam-db-auth-error")
    log_entry = re.compile(rb"^(?:# Time: )?(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)\.\d+Z", re.MULTILINE)
    # MySQL's performance schema is off by default, so a session's state has to tell.
    active_sessions = """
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

    def has(self, version: str) -> bool:
        return version.startswith("8.")

    def major(self, version: str) -> str:
        return major_version(version)

    def versions(self, engines: Engines) -> Sequence[str]:  # noqa: ARG002 - servers fetch theirs
        return tuple(MYSQL_VERSIONS)

    def latest(self, engines: Engines, version: str | None) -> str | None:  # noqa: ARG002 - as above
        """From 8.4 on, AWS's name has the number twice, as `8.4.mysql_aurora.8.4.7` (FACTS 12.16)."""
        if version is None:
            return default_version()
        found = [
            each
            for each in MYSQL_VERSIONS
            if version == major_version(each) or _numbers(version) == _numbers(each)
        ]
        return found[-1] if found else None

    def _install(self, engines: Engines, version: str) -> str:  # noqa: ARG002 - as above
        """Check that the learner's own MySQL, if one is named, can be used."""
        try:
            configured_binaries()
        except RuntimeUnavailableError as error:
            raise invalid_parameter_combination(
                f"{error}. Start the region with another {BIN_VARIABLE}, or without it: MySQL is then fetched."
            ) from error
        return version

    def present(self, engines: Engines, version: str) -> str:  # noqa: ARG002 - known when a server starts
        return version

    def catalogue(self, engines: Engines, version: str) -> Catalogue:  # noqa: ARG002 - the lab has one table for all
        from aurora_lab.emulator.controlplane.engines.versions import Catalogue  # noqa: PLC0415 - the command line needs no servers

        return Catalogue(version, [])

    def describe(self, version: str) -> str:
        own = aurora_version_number(version)
        compatible = (
            own if major_version(own) == major_version(version) else MYSQL_VERSIONS.get(version, version)
        )
        return f"Aurora MySQL {own} (compatible with MySQL {compatible})"

    def capacity(self, version: str) -> dict[str, Any]:
        # As (3, 5, 2); from 8.4 on, the numbers are MySQL's, which are higher.
        aurora = parse_version(aurora_version_number(version))
        return {
            "MinCapacity": 0.0 if aurora >= _PAUSES_FROM else 0.5,
            "MaxCapacity": 256.0 if aurora >= _TO_256_FROM else 128.0,
        }

    def check_capacity(self, version: str, scaling: Mapping[str, float]) -> None:
        limits = self.capacity(version)
        for name in ("MinCapacity", "MaxCapacity"):
            if not limits["MinCapacity"] <= scaling[name] <= limits["MaxCapacity"]:
                raise invalid_parameter_value(
                    f"Serverless v2 {name} {scaling[name]:g} is not valid for engine version {version}, which has "
                    f"{limits['MinCapacity']:g} to {limits['MaxCapacity']:g} ACUs."
                )

    def template(self, engines: Engines, version: str, folder: Path) -> MySqlTemplate:  # noqa: ARG002 - as above
        # Most regions have no such cluster.
        from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate  # noqa: PLC0415
        from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime  # noqa: PLC0415

        return MySqlTemplate(MySqlRuntime(version), engines.default.template.folder, version)

    def crashed_on_request(self, folder: Path) -> bool:
        return (folder / "volume/seed" / CRASH_MARKER).exists()

    def log(self, folder: Path, server: str) -> Path:
        """The writer's log is the volume's, so after a failover the log goes on that the previous writer has begun."""
        return folder / "volume/seed.log" if read_writer_id(folder) == server else super().log(folder, server)

    def log_files(self, log: Path) -> Mapping[str, Path]:
        """A server writes them beside and into its data directory."""
        found = {ERRORS: log}
        for file in log.with_suffix("").glob("*.log"):  # named after this machine
            found[SLOW if file.stem.endswith("-slow") else GENERAL] = file
        found |= {f"audit/{name}": log.with_suffix("") / name for name in AUDIT}
        return {name: file for name, file in found.items() if file.is_file()}

    def exports(self, log: Path) -> Mapping[str, Path]:
        return {name.partition("/")[0]: file for name, file in self.log_files(log).items()}


def _numbers(version: str) -> tuple[str, str]:
    """MySQL's major version, and Aurora's own version."""
    return major_version(version), aurora_version_number(version)
