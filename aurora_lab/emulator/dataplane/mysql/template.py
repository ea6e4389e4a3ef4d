"""The data directory that new Aurora MySQL volumes are a copy of: made once for each version, in some five seconds."""

from __future__ import annotations

import hashlib
import json
import re
import secrets
from collections.abc import Iterator, Mapping
from importlib.resources import files
from pathlib import Path
from typing import Any
from zlib import crc32

from aurora_lab.emulator.dataplane.configuration import as_json
from aurora_lab.emulator.dataplane.mysql import system
from aurora_lab.emulator.dataplane.mysql.sessions import connect
from aurora_lab.emulator.dataplane.template import TemplateFolder
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import EARLIER, major, own_version
from aurora_lab.emulator.runtime.ports import free_server_port

LAYOUT = 2
"""Increased when the template is made in another way, unless its name's other ingredients show that."""
ZONES = Path("/usr/share/zoneinfo")
LOWER_CASE = "lower_case_table_names"
"""A parameter that is settled when data are first made. A data directory has a file of this name, unless it has 0.

On a file system that ignores case, as a Mac's does by default, MySQL refuses 0. There, 2 comes closest: names keep
their spelling, and are compared without case.
"""
_SMALL = {"innodb-redo-log-capacity": "33554432", "innodb-buffer-pool-size": "64M"}
_LEFT = ("binlog.*", "mysqld.*", "ib_buffer_pool", "auto.cnf", "#ib_*_1.dblwr")
"""Files that belong to a server, not to its data."""


class MySqlTemplate(TemplateFolder):
    """The template of a version of Aurora MySQL."""

    runtime: MySqlRuntime
    lock = ".mysql.lock"

    def __init__(
        self, runtime: MySqlRuntime, folder: Path, version: str, *, lower_case: bool = False
    ) -> None:
        """`version`: Aurora's name for it."""
        super().__init__(runtime, folder)
        self.version = version
        self.lower_case = lower_case
        self._facts: dict[str, Any] | None = None

    def settings(self) -> list[dict[str, Any]]:
        """A fresh server's variables, as rows with `name` and `setting`."""
        return [{"name": name, "setting": value} for name, value in self._read()["settings"].items()]

    def _read(self) -> dict[str, Any]:
        if self._facts is None:
            self._facts = json.loads((self.ensure().parent / "facts.json").read_text(encoding="utf-8"))
        return self._facts

    def _name(self) -> str:
        scripts = _users(), system.script(self.runtime.version())
        ingredients = (str(LAYOUT), self.runtime.build(), str(self.lower_case), *scripts)
        digest = hashlib.sha256("\0".join(ingredients).encode()).hexdigest()
        return f"mysql-{self.runtime.version()}-{digest[:12]}"

    def _make(self, target: Path) -> None:
        runtime, making = self.runtime, self._making(target)
        runtime.make_folder(making)
        data, password = making / "data", secrets.token_urlsafe(24)
        runtime.write(making / "users.sql", _users().replace("{password}", password))
        case = "1" if self.lower_case else "2" if ignores_case(making / "users.sql") else "0"
        first = {"init-file": str(making / "users.sql"), LOWER_CASE: case}
        runtime.run_once(data, **{"initialize-insecure": "ON", **first, **_SMALL})
        (making / "users.sql").unlink()
        if case != "0":
            runtime.write(data / LOWER_CASE, case)
        tls = Path("server-cert.pem"), Path("server-key.pem")
        settings = options(
            {}, identifier="template", version=self.version, reader=False, name="template", tls=tls, data=data
        )
        server = runtime.start(ServerSpec("template", making, data, free_server_port(), settings))
        try:
            with connect(server.address, password, None) as connection, connection.cursor() as cursor:
                cursor.execute("SET sql_log_bin = 0")
                system.install(cursor, runtime.version())
                for statement in _time_zones(runtime, self.folder):
                    cursor.execute(statement)
                cursor.execute("SHOW GLOBAL VARIABLES")
                facts = {"settings": dict(cursor.fetchall())}
        finally:
            server.stop()
        for pattern in _LEFT:
            for file in data.glob(pattern):
                file.unlink()
        runtime.write(making / "facts.json", as_json(facts))
        runtime.flush(making)
        making.rename(target)


def _time_zones(runtime: MySqlRuntime, folder: Path) -> Iterator[str]:
    """The statements that fill the tables for time zones by name; none where the system has no time zones."""
    if not ZONES.is_dir():
        return
    yield from ("USE mysql", "BEGIN")
    text = runtime.tool(folder, "mysql_tzinfo_to_sql", str(ZONES))
    for zone in text.split("INSERT INTO time_zone (")[1:]:
        # The same zones once more, the second time with leap seconds.
        if not re.search(r"VALUES \('(posix|right|posixrules|localtime)\b", zone):
            yield from filter(str.strip, f"INSERT INTO time_zone ({zone}".replace("COMMIT;", "").split(";\n"))
    yield "COMMIT"


def _users() -> str:
    """The statements that make Aurora's own users."""
    return files("aurora_lab.emulator.dataplane.mysql").joinpath("users.sql").read_text(encoding="utf-8")


# The options of a MySQL server of the lab.
#
# defaults     values that the instance's parameters may change
# parameters   the instance's parameters
# ours         what replication, backup and TLS need; no parameter changes it

WRITER_ID = 1
"""Every writer's `server_id`, whichever instance it is: a reader skips transactions that have its own."""
_DEFAULTS: Mapping[str, str] = {
    # A server with its ordinary size takes 450 MB.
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
    # Pages that were in memory are read again after a restart: Aurora keeps them outside the server's process.
    "innodb_buffer_pool_dump_pct": "100",
    # Version 3's default. That of 8.4 depends on the storage, and isn't MySQL's 0 either.
    "temptable_max_mmap": "1073741824",
}
_LENIENT: Mapping[str, str] = {"sql_mode": "NO_ENGINE_SUBSTITUTION"}
"""Aurora's is empty (FACTS 12.21). Without this one mode, MySQL would make a table of another engine with InnoDB."""
_OF_MAJORS: Mapping[str, Mapping[str, str]] = {
    # FACTS 12.19. `loose`, because the learner's own MySQL may be newer than the version.
    "8.0": {"loose_default_authentication_plugin": "mysql_native_password"},
    "8.4": {"require_secure_transport": "ON", "authentication_policy": "*:caching_sha2_password"},
}
_OURS: Mapping[str, str] = {
    "gtid_mode": "ON",
    "enforce_gtid_consistency": "ON",
    "binlog_format": "ROW",
    "binlog_row_image": "FULL",
    "binlog_expire_logs_seconds": "0",
    "max_binlog_size": "33554432",
    # Every cluster here has a binary log, but on Aurora triggers and functions need no permission without one.
    "log_bin_trust_function_creators": "ON",
    "relay_log": "relay",
    "relay_log_recovery": "ON",
    "skip_replica_start": "ON",
    # With workers, the state that is shown isn't that of the one who applies.
    "replica_parallel_workers": "0",
    # No storage node has the log: a commit is on the disk before it is acknowledged.
    "innodb_flush_log_at_trx_commit": "1",
    "sync_binlog": "1",
    "innodb_redo_log_capacity": "33554432",
    "skip_name_resolve": "ON",
    "host_cache_size": "0",
    # No statement reads or writes files of this machine, whatever rights it has.
    "secure_file_priv": "NULL",
    # On Aurora, clients with that older way to sign in are still served. MySQL 8.0 needs no option for it.
    "loose_mysql_native_password": "ON",
    # As on Aurora. Readers and backups are copies that only have InnoDB's tables.
    "disabled_storage_engines": "MyISAM,MRG_MYISAM,MEMORY,CSV,ARCHIVE,BLACKHOLE,FEDERATED,EXAMPLE",
    "log_error_verbosity": "2",
    "log_timestamps": "UTC",
}


def defaults(version: str) -> Mapping[str, str]:
    """The options that a version has unless its parameters say otherwise."""
    return _DEFAULTS if version == EARLIER else {**_DEFAULTS, **_LENIENT, **_OF_MAJORS[major(version)]}


def lower_case(data: Path) -> str:
    """The value of LOWER_CASE with which a data directory was made."""
    try:
        return (data / LOWER_CASE).read_text(encoding="ascii") or "1"  # earlier releases left the file empty
    except FileNotFoundError:
        return "0"


def fits_case(parameters: Mapping[str, str], data: Path) -> bool:
    """Whether a data directory has the LOWER_CASE that parameters ask for, as far as its file system allows."""
    return LOWER_CASE not in parameters or (parameters[LOWER_CASE] == "1") == (lower_case(data) == "1")


def ignores_case(file: Path) -> bool:
    """Whether the file system of an existing file finds it under another spelling."""
    return file.with_name(file.name.swapcase()).exists()


def options(
    parameters: Mapping[str, str],
    *,
    identifier: str,
    version: str,
    reader: bool,
    name: str,
    tls: tuple[Path, Path],
    data: Path,
) -> dict[str, str]:
    """The options of an instance's server, by the names of the command line."""
    role = (
        {"skip_log_bin": "ON", "super_read_only": "ON", "server_id": str(reader_id(name))}
        if reader
        else {"log_bin": "binlog", "server_id": str(WRITER_ID)}
    )
    found = {
        **defaults(version),
        **parameters,
        **_OURS,
        LOWER_CASE: lower_case(data),
        **role,
        "ssl_cert": str(tls[0]),
        "ssl_key": str(tls[1]),
        "loose_aurora_server_id": identifier,
        "loose_aurora_version": own_version(version),
    }
    return {key.replace("_", "-"): value for key, value in found.items()}


def reader_id(name: str) -> int:
    """A number for a reader's server that no other server of its cluster has."""
    return max(WRITER_ID + 1, crc32(name.encode()))
