"""Builds the command-line options of a MySQL server.

They come from three layers, each of which overrides the one before:

- the defaults
- the instance's parameters
- fixed options that replication, backups and TLS need
"""

from collections.abc import Mapping
from pathlib import Path
from zlib import crc32

from aurora_lab.emulator.runtime.mysql.versions import STRICT_VERSION, aurora_version_number, major_version

LOWER_CASE_TABLE_NAMES = "lower_case_table_names"
"""A parameter that is fixed at initialization. A nonzero value is recorded in the data directory, in a file that is
named after the parameter.

MySQL rejects 0 on a case-insensitive file system, which is the default on macOS. The closest value there is 2, with
which names keep their spelling and are compared case-insensitively.
"""


WRITER_SERVER_ID = 1
"""Every writer has this `server_id`, because a reader skips transactions that carry its own id."""
_DEFAULT_OPTIONS: Mapping[str, str] = {
    # With MySQL's defaults, a server takes 450 MB.
    "innodb_buffer_pool_size": "64M",
    "innodb_log_buffer_size": "4M",
    "table_open_cache": "400",
    "table_definition_cache": "600",
    "performance_schema": "OFF",
    # As on a db.r6g.large.
    "max_connections": "1000",
    "character_set_server": "utf8mb4",
    "default_time_zone": "+00:00",
    "local_infile": "ON",
    # Reload the whole buffer pool after a restart, because Aurora keeps it outside the server's process.
    "innodb_buffer_pool_dump_pct": "100",
    # Aurora MySQL 3's default. In Aurora MySQL 8.4 the default depends on the storage, and is also nonzero.
    "temptable_max_mmap": "1073741824",
}
_LENIENT_SQL_MODE: Mapping[str, str] = {"sql_mode": "NO_ENGINE_SUBSTITUTION"}
"""The closest match to Aurora's empty `sql_mode` (FACTS 12.21).

Without NO_ENGINE_SUBSTITUTION, MySQL would silently use InnoDB in place of a disabled engine.
"""
_DEFAULTS_BY_MAJOR: Mapping[str, Mapping[str, str]] = {
    # FACTS 12.19. The learner's MySQL may be newer than the engine version and lack this option. The prefix `loose`
    # makes MySQL ignore an unknown option.
    "8.0": {"loose_default_authentication_plugin": "mysql_native_password"},
    "8.4": {"require_secure_transport": "ON", "authentication_policy": "*:caching_sha2_password"},
}
_FIXED_OPTIONS: Mapping[str, str] = {
    "gtid_mode": "ON",
    "enforce_gtid_consistency": "ON",
    # A server that is killed while it starts leaves a binlog file without the earlier GTIDs. Simple recovery reads only
    # that file, so the writer would reuse GTIDs, and its readers would skip those transactions.
    "binlog_gtid_simple_recovery": "OFF",
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_expire_logs_seconds": "0",
    "max_binlog_size": "33554432",
    # Every cluster here has a binlog. This lets users create triggers and functions without an extra privilege, as on
    # an Aurora cluster that has no binlog.
    "log_bin_trust_function_creators": "ON",
    "relay_log": "relay",
    "relay_log_recovery": "ON",
    "skip_replica_start": "ON",
    # With parallel workers, the replica status doesn't show the state of the applier thread.
    "replica_parallel_workers": "0",
    # There are no storage nodes, so a commit must be on disk before it is acknowledged.
    "innodb_flush_log_at_trx_commit": "1",
    "sync_binlog": "1",
    "innodb_redo_log_capacity": "33554432",
    "skip_name_resolve": "ON",
    "host_cache_size": "0",
    # No statement can read or write local files, whatever its privileges.
    "secure_file_priv": "NULL",
    # Aurora still accepts clients with this older authentication plugin. MySQL 8.0 needs no option for it.
    "loose_mysql_native_password": "ON",
    # As on Aurora. Readers and backups are clones, which have only InnoDB tables.
    "disabled_storage_engines": "MyISAM,MRG_MYISAM,MEMORY,CSV,ARCHIVE,BLACKHOLE,FEDERATED,EXAMPLE",
    "log_error_verbosity": "2",
    "log_timestamps": "UTC",
}


def default_options(version: str) -> Mapping[str, str]:
    """Return a version's default options, which parameters can override."""
    return (
        _DEFAULT_OPTIONS
        if version == STRICT_VERSION
        else {**_DEFAULT_OPTIONS, **_LENIENT_SQL_MODE, **_DEFAULTS_BY_MAJOR[major_version(version)]}
    )


def read_lower_case_setting(data: Path) -> str:
    """Return the `lower_case_table_names` that a data directory was initialized with. An empty file means 1."""
    try:
        return (data / LOWER_CASE_TABLE_NAMES).read_text(encoding="ascii") or "1"
    except FileNotFoundError:
        return "0"


def matches_lower_case_setting(parameters: Mapping[str, str], data: Path) -> bool:
    """Return whether a data directory has the requested `lower_case_table_names`. 0 and 2 count as equal."""
    return LOWER_CASE_TABLE_NAMES not in parameters or (parameters[LOWER_CASE_TABLE_NAMES] == "1") == (
        read_lower_case_setting(data) == "1"
    )


def build_server_options(
    parameters: Mapping[str, str],
    *,
    identifier: str,
    version: str,
    reader: bool,
    name: str,
    tls: tuple[Path, Path],
    data: Path,
) -> dict[str, str]:
    """Return the options for an instance's server, with their command-line spelling."""
    role = (
        {"skip_log_bin": "ON", "super_read_only": "ON", "server_id": str(reader_server_id(name))}
        if reader
        else {"log_bin": "binlog", "server_id": str(WRITER_SERVER_ID)}
    )
    options = {
        **default_options(version),
        **parameters,
        **_FIXED_OPTIONS,
        LOWER_CASE_TABLE_NAMES: read_lower_case_setting(data),
        **role,
        "ssl_cert": str(tls[0]),
        "ssl_key": str(tls[1]),
        "loose_aurora_server_id": identifier,
        "loose_aurora_version": aurora_version_number(version),
    }
    return {key.replace("_", "-"): value for key, value in options.items()}


def reader_server_id(name: str) -> int:
    """Return a `server_id` for a reader that no other server of its cluster has."""
    return max(WRITER_SERVER_ID + 1, crc32(name.encode()))
