"""Generates the text of PostgreSQL's configuration files.

In `postgresql.conf` the last value of a name wins, so the file has three parts:

    defaults        values that the instance's parameters may change
    parameters      the instance's parameters, included from `parameters.conf`
    enforced        settings for replication, TLS and recovery, which no parameter may change

Nothing is set on the command line, because pg_rewind starts the server itself and sees only the files.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

LIMIT_PARAMETERS = (
    "max_connections",
    "max_worker_processes",
    "max_prepared_transactions",
    "max_locks_per_transaction",
    "max_wal_senders",
)
"""The parameters that this package calls "limits".

A standby stops replaying WAL if any of them is lower than on its primary.
"""

DEFAULT_LIMITS = {
    "max_connections": 100,
    "max_worker_processes": 8,
    "max_prepared_transactions": 0,
    "max_locks_per_transaction": 64,
    "max_wal_senders": 40,
}
"""The limits of a server whose parameters don't set them.

`max_wal_senders` is the same on every instance. It suffices for fifteen readers, their base backups and six storage
nodes.
"""

_CONTROL_CHARACTER = re.compile(r"[\x00-\x1f]")

_DEFAULT_SETTINGS = {
    "shared_buffers": "16MB",
    "jit": "off",
    "max_wal_size": "128MB",
    "min_wal_size": "2MB",
    "checkpoint_warning": "0",
    "hot_standby_feedback": "on",
    "max_standby_streaming_delay": "14s",
    "max_standby_archive_delay": "14s",
    "wal_receiver_status_interval": "1s",
    "password_encryption": "scram-sha-256",
    "timezone": "UTC",
    "log_timezone": "UTC",
    "log_line_prefix": "%t:%r:%u@%d:[%p]:",
    "lc_messages": "C",
    "max_replication_slots": "40",
    "default_text_search_config": "pg_catalog.english",
    "log_destination": "stderr",
}

_ENFORCED_SETTINGS = {
    # For pg_rewind, which brings a fenced writer back as a reader.
    "wal_log_hints": "on",
    "full_page_writes": "on",
    "wal_keep_size": "64MB",
    # If a process dies, the operating system keeps what it has written, flushed or not. Only a power cut loses
    # unflushed data, and then the cluster is rebuilt from its flushed volume, not from an instance's files (see
    # `power_cut.py`). Without fsync, each commit, checkpoint and stop is several times faster on a slow disk. Servers
    # without such a volume do flush (see the field `fsync` below).
    "fsync": "off",
    "hot_standby": "on",
    "primary_slot_name": "",
    "wal_receiver_create_temp_slot": "off",
    "wal_sender_timeout": "60s",
    "wal_receiver_timeout": "30s",
    # Lets the administrator connect even if a learner has used up all regular connections.
    "superuser_reserved_connections": "3",
    "wal_retrieve_retry_interval": "100ms",
    "recovery_target_timeline": "latest",
    "restart_after_crash": "on",
    "archive_mode": "off",
    "logging_collector": "off",
    "huge_pages": "off",
    # `rdsutils.c` creates users' tablespaces inside the data directory.
    "allow_in_place_tablespaces": "on",
    "max_wal_senders": str(DEFAULT_LIMITS["max_wal_senders"]),
    "ssl": "off",
}

EXIT_WAL_UNREADABLE = 200
"""The exit status of a restore_command that has found a WAL file but couldn't copy it."""


@dataclass(frozen=True, slots=True)
class PostgresqlConf:
    """The inputs from which a server's `postgresql.conf` is generated."""

    parameters_file: Path | None = None
    """The file with the instance's parameters; it need not exist."""
    preload: str = ""
    """The default of `shared_preload_libraries`."""
    extensions: str = ""
    """The value of `rds.extensions`."""
    tls: tuple[Path, Path] | None = None
    """Certificate and key."""
    primary_conninfo: str = ""
    primary_slot_name: str = ""
    restore_command: str = ""
    synchronous_standby_names: str = ""
    """The storage nodes that a quorum commit waits for."""
    replica_lag_ms: int = 0
    """The delay between a commit on the writer and its visibility on a reader."""
    fsync: bool = False
    """Whether the server flushes its files. Required when there are no storage nodes to keep its WAL durable."""
    major: int = 17

    def render(self) -> str:
        defaults = dict(_DEFAULT_SETTINGS)
        if self.preload:
            defaults["shared_preload_libraries"] = self.preload
        enforced = dict(_ENFORCED_SETTINGS)
        if self.major >= 17:
            enforced["allow_alter_system"] = "off"
        if self.fsync:
            enforced["fsync"] = "on"
        if self.extensions:
            enforced["rds.extensions"] = self.extensions
        if self.tls is not None:
            enforced.update(ssl="on", ssl_cert_file=str(self.tls[0]), ssl_key_file=str(self.tls[1]))
        enforced["primary_conninfo"] = self.primary_conninfo
        enforced["primary_slot_name"] = self.primary_slot_name
        enforced["restore_command"] = self.restore_command
        enforced["recovery_min_apply_delay"] = f"{self.replica_lag_ms}ms"
        enforced["synchronous_standby_names"] = self.synchronous_standby_names
        lines = [
            "# Written by aurora-lab at each start; changes are lost.",
            *map(_format_setting, defaults.items()),
        ]
        if self.parameters_file is not None:
            lines.append(f"include_if_exists {quote_setting(str(self.parameters_file))}")
        return "\n".join([*lines, *map(_format_setting, enforced.items())]) + "\n"


def render_parameters_conf(parameters: Mapping[str, str], limits: Mapping[str, int]) -> str:
    """Return the content of `parameters.conf`: the instance's parameters, overridden by `limits`."""
    settings = {**parameters, **{name: str(value) for name, value in limits.items()}}
    # Readers need at least `replica`.
    settings["wal_level"] = "logical" if parameters.get("wal_level") == "logical" else "replica"
    settings["rds.force_ssl"] = "1" if requires_tls(parameters) else "0"
    return "".join(_format_setting(item) + "\n" for item in sorted(settings.items()))


def requires_tls(parameters: Mapping[str, str]) -> bool:
    """Return whether `rds.force_ssl` is on, which is the default from version 17 (FACTS 3.27)."""
    return parse_bool(parameters.get("rds.force_ssl", "1"))


def password_auth_method(parameters: Mapping[str, str]) -> str:
    """Return the method for `pg_hba.conf`. `md5` also accepts passwords that are stored for SCRAM."""
    return "scram-sha-256" if parameters.get("rds.accepted_password_auth_method") == "scram" else "md5"


def render_pg_hba_conf(*, force_tls: bool, method: str = "scram-sha-256") -> str:
    """Return the content of `pg_hba.conf`. Everyone needs a password and, with `force_tls`, TLS, as on Aurora.

    `samenet` is loopback or, in a container, the containers' network. The administrator and the readers connect from
    there, with a password but without TLS. As on Aurora, only the administrator may use the database rdsadmin.
    """
    return "\n".join(
        [
            "# Written by aurora-lab at each start; changes are lost.",
            "host    all          rdsadmin               samenet  scram-sha-256",
            "host    replication  rdsrepladmin           samenet  scram-sha-256",
            "host    all          rdsadmin,rdsrepladmin  all      reject",
            "host    rdsadmin     all                    all      reject",
            f"{'hostssl' if force_tls else 'host   '} all          all                    all      {method}",
            "",
        ]
    )


def quote_setting(value: str) -> str:
    """Quote a value for a configuration file. Raise ValueError if it has control characters."""
    if _CONTROL_CHARACTER.search(value):
        raise ValueError("a value must not contain line breaks or other control characters")
    escaped = value.replace("\\", "\\\\").replace("'", "''")
    return f"'{escaped}'"


def format_conninfo(**options: str | int | Path) -> str:
    def escape(value: str) -> str:
        return value.replace("\\", "\\\\").replace("'", "\\'")

    return " ".join(f"{name}='{escape(str(value))}'" for name, value in options.items())


def render_passfile(entries: Mapping[str, str]) -> str:
    """Return the content of a libpq password file, which keeps passwords out of settings and command lines."""

    def escape(value: str) -> str:
        return value.replace("\\", "\\\\").replace(":", "\\:")

    return "".join(f"*:*:*:{escape(user)}:{escape(password)}\n" for user, password in entries.items())


def build_restore_command(sources: tuple[Path, ...], requests_dir: Path) -> str:
    """Return a restore_command that copies each WAL file from the first of `sources` that has it.

    Each request first appends a byte to the file of the same name in `requests_dir`, so that the caller can follow
    the server's progress.

    If a file exists but can't be copied (the disk is full), the command exits with `EXIT_WAL_UNREADABLE`, which makes
    the server abort. PostgreSQL would treat any status up to 125 as the end of the WAL, and open without some
    acknowledged commits.
    """
    steps = [f"echo >> {shell_quote(requests_dir)}/%f"]
    for source in sources:
        wal_file = f"{shell_quote(source)}/%f"
        copy_command = f'cp {wal_file} "%p" && exit 0; test ! -f {wal_file} || exit {EXIT_WAL_UNREADABLE}'
        steps.append(f"if test -f {wal_file}; then {copy_command}; fi")
    return "; ".join([*steps, "exit 1"])


def shell_quote(path: Path) -> str:
    """Quote a path for `sh` in a restore_command, where `%` begins a placeholder."""
    return "'" + str(path).replace("'", "'\\''").replace("%", "%%") + "'"


def _format_setting(item: tuple[str, str]) -> str:
    return f"{item[0]} = {quote_setting(item[1])}"


def parse_bool(value: str) -> bool:
    return value.strip().lower() in {"1", "on", "true", "yes", "t", "y"}


def max_limits(first: Mapping[str, int], second: Mapping[str, int]) -> dict[str, int]:
    """For each limit in `first`, return the higher of its values in `first` and `second`."""
    return {name: max(value, second[name]) for name, value in first.items()}


def format_json(value: object) -> str:
    """Serialize a value in the format of the data plane's state files."""
    return json.dumps(value, indent=1, sort_keys=True) + "\n"
