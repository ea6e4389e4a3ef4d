"""Tests that updates keep the engine defaults that affect data.

If a pinned value fails, don't change it here. Give the new default only to a new engine version.
"""

from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.parameters import aurora
from aurora_lab.emulator.dataplane.mysql.server_options import build_server_options
from aurora_lab.emulator.runtime.mysql.versions import MYSQL_VERSIONS

VERSION_3, VERSION_842, VERSION_847 = (
    "8.0.mysql_aurora.3.05.2",
    "8.4.mysql_aurora.8.4.2",
    "8.4.mysql_aurora.8.4.7",
)
MYSQL_DEFAULTS = {
    "character_set_server": "utf8mb4",
    "default_time_zone": "+00:00",
    "disabled_storage_engines": "MyISAM,MRG_MYISAM,MEMORY,CSV,ARCHIVE,BLACKHOLE,FEDERATED,EXAMPLE",
    "enforce_gtid_consistency": "ON",
    "innodb_flush_log_at_trx_commit": "1",
    "local_infile": "ON",
    "lower_case_table_names": "0",
    "secure_file_priv": "NULL",
    "sync_binlog": "1",
}
LENIENT = {**MYSQL_DEFAULTS, "sql_mode": "NO_ENGINE_SUBSTITUTION"}
PINNED = {
    VERSION_3: ("8.0.32", {**LENIENT, "loose_default_authentication_plugin": "mysql_native_password"}),
    VERSION_842: ("8.4.2", MYSQL_DEFAULTS),
    VERSION_847: (
        "8.4.2",
        {**LENIENT, "require_secure_transport": "ON", "authentication_policy": "*:caching_sha2_password"},
    ),
}
"""For each engine version: the MySQL version, whose built-in defaults also apply, and the options that affect data."""
HARMLESS_MYSQL_OPTIONS = """binlog_expire_logs_seconds binlog_format binlog_gtid_simple_recovery binlog_row_image
    gtid_mode host_cache_size innodb_buffer_pool_dump_pct innodb_buffer_pool_size innodb_log_buffer_size
    innodb_redo_log_capacity log_bin log_bin_trust_function_creators log_error_verbosity log_timestamps
    loose_aurora_server_id loose_aurora_version loose_mysql_native_password max_binlog_size max_connections
    performance_schema relay_log relay_log_recovery replica_parallel_workers server_id skip_name_resolve
    skip_replica_start ssl_cert ssl_key table_definition_cache table_open_cache temptable_max_mmap"""
"""Options that change neither what a statement stores nor what it returns."""
POSTGRESQL_DATA_PARAMETERS = """array_nulls backslash_quote bytea_output check_function_bodies client_encoding datestyle
    default_text_search_config default_transaction_isolation default_transaction_read_only extra_float_digits
    intervalstyle lc_monetary lc_numeric lc_time lo_compat_privileges row_security search_path session_replication_role
    standard_conforming_strings synchronous_commit timezone timezone_abbreviations transform_null_equals xmlbinary
    xmloption"""
"""Parameters that change what a statement stores or returns."""


@pytest.mark.parametrize("version", sorted({*PINNED, *MYSQL_VERSIONS}))
def test_mysql_defaults_that_affect_data_are_pinned(version: str, tmp_path: Path) -> None:
    options = build_server_options(
        {}, identifier="a", version=version, reader=False, name="a", tls=(tmp_path, tmp_path), data=tmp_path
    )
    normalized = {name.replace("-", "_"): value for name, value in options.items()}
    assert (
        MYSQL_VERSIONS[version],
        {name: normalized[name] for name in normalized.keys() - HARMLESS_MYSQL_OPTIONS.split()},
    ) == PINNED[version]


def test_postgresql_defaults_that_affect_data_are_pinned() -> None:
    defaults = {
        name.lower(): value for name, value in {**aurora.ENGINE_DEFAULTS, **aurora.SYSTEM_DEFAULTS}.items()
    }
    assert {name: defaults[name] for name in defaults.keys() & POSTGRESQL_DATA_PARAMETERS.split()} == {
        "client_encoding": "UTF8",
        "lo_compat_privileges": "0",
        "synchronous_commit": "on",
        "timezone": "UTC",
    }
