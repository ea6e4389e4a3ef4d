"""The text of a server's configuration files.

In a `postgresql.conf` the last value of a name wins, so it has three parts:

    defaults        values that the instance's parameters may change
    parameters      the instance's parameters, included from `parameters.conf`
    ours            settings for replication, TLS and recovery, which no parameter may change

None of them is on the command line, because pg_rewind runs the server by itself, and sees only the files.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

LIMITS = (
    "max_connections",
    "max_worker_processes",
    "max_prepared_transactions",
    "max_locks_per_transaction",
    "max_wal_senders",
)
"""A standby must have each of these at least as high as its primary, or it stops replaying."""

BUILT_IN_LIMITS = {
    "max_connections": 100,
    "max_worker_processes": 8,
    "max_prepared_transactions": 0,
    "max_locks_per_transaction": 64,
    "max_wal_senders": 40,
}
"""The values of a server whose parameters don't set them. `max_wal_senders`, the same on every instance, is
enough for fifteen readers, their base backups and six storage nodes."""

_CONTROL = re.compile(r"[\x00-\x1f]")

_DEFAULTS = {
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
    "default_text_search_config": "pg_catalog.english",
    "log_destination": "stderr",
}

_OURS = {
    # For pg_rewind, which brings a fenced writer back as a reader.
    "wal_log_hints": "on",
    "full_page_writes": "on",
    "wal_keep_size": "64MB",
    # A process may die at any time: the operating system keeps what it has written, flushed or not. Only a
    # power cut loses unflushed data, and after a power cut no instance's files are used: the cluster is
    # restored from its volume, which is flushed (see `power_cut.py`). So each commit, checkpoint and stop is
    # several times faster on a slow disk. Servers without such a volume do flush (`Configuration.flushes`).
    "fsync": "off",
    "hot_standby": "on",
    "primary_slot_name": "",
    "wal_receiver_create_temp_slot": "off",
    "wal_sender_timeout": "60s",
    "wal_receiver_timeout": "30s",
    # However many connections a learner opens, the administrator gets in.
    "superuser_reserved_connections": "3",
    "wal_retrieve_retry_interval": "100ms",
    "max_replication_slots": "40",
    "recovery_target_timeline": "latest",
    "restart_after_crash": "on",
    "archive_mode": "off",
    "logging_collector": "off",
    "huge_pages": "off",
    "max_wal_senders": str(BUILT_IN_LIMITS["max_wal_senders"]),
    "ssl": "off",
}


@dataclass(frozen=True, slots=True)
class Configuration:
    """Everything from which a server's `postgresql.conf` is written."""

    parameters_file: Path | None = None
    """The file with the instance's parameters; it need not exist."""
    preload: str = ""
    """`shared_preload_libraries` where no parameter sets them."""
    extensions: str = ""
    """What `rds.extensions` shows."""
    tls: tuple[Path, Path] | None = None
    """Certificate and key."""
    primary_conninfo: str = ""
    restore_command: str = ""
    synchronous: str = ""
    """`synchronous_standby_names`: the storage nodes that a commit waits for."""
    replica_lag_ms: int = 0
    """How long after the writer's commit a reader shows it."""
    flushes: bool = False
    """Whether the server flushes its own files, as it must if no storage nodes have its log."""
    major: int = 17

    def text(self) -> str:
        defaults = dict(_DEFAULTS)
        if self.preload:
            defaults["shared_preload_libraries"] = self.preload
        ours = dict(_OURS)
        if self.major >= 17:
            ours["allow_alter_system"] = "off"
        if self.flushes:
            ours["fsync"] = "on"
        if self.extensions:
            ours["rds.extensions"] = self.extensions
        if self.tls is not None:
            ours.update(ssl="on", ssl_cert_file=str(self.tls[0]), ssl_key_file=str(self.tls[1]))
        ours["primary_conninfo"] = self.primary_conninfo
        ours["restore_command"] = self.restore_command
        ours["recovery_min_apply_delay"] = f"{self.replica_lag_ms}ms"
        ours["synchronous_standby_names"] = self.synchronous
        lines = ["# Written by aurora-lab at each start; changes are lost.", *map(_line, defaults.items())]
        if self.parameters_file is not None:
            lines.append(f"include_if_exists {quote(str(self.parameters_file))}")
        return "\n".join([*lines, *map(_line, ours.items())]) + "\n"


def parameters_text(parameters: Mapping[str, str], limits: Mapping[str, int]) -> str:
    """The content of `parameters.conf`: the instance's parameters, with LIMITS replaced by `limits`."""
    written = {**parameters, **{name: str(value) for name, value in limits.items()}}
    # Readers need at least `replica`.
    written["wal_level"] = "logical" if parameters.get("wal_level") == "logical" else "replica"
    written["rds.force_ssl"] = "1" if forces_tls(parameters) else "0"
    return "".join(_line(item) + "\n" for item in sorted(written.items()))


def forces_tls(parameters: Mapping[str, str]) -> bool:
    """`rds.force_ssl`: whether connections without TLS are refused; on by default from 17 (FACTS 3.27)."""
    return is_true(parameters.get("rds.force_ssl", "1"))


def password_method(parameters: Mapping[str, str]) -> str:
    """The method in `pg_hba.conf`: `md5` also accepts passwords that are stored for SCRAM."""
    return "scram-sha-256" if parameters.get("rds.accepted_password_auth_method") == "scram" else "md5"


def host_based_authentication(*, force_tls: bool, method: str = "scram-sha-256") -> str:
    """The content of `pg_hba.conf`: everyone needs a password and (with `force_tls`) TLS, as on Aurora.

    `samenet` stands for the server's own networks: loopback or, in a container, the containers' network. The
    administrator and the readers connect from there, with a password but without TLS. Only the administrator
    may use the database rdsadmin, as on Aurora.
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


def quote(value: str) -> str:
    """Quote a value for a configuration file. Raises ValueError for control characters."""
    if _CONTROL.search(value):
        raise ValueError("a value must not hold line breaks or other control characters")
    escaped = value.replace("\\", "\\\\").replace("'", "''")
    return f"'{escaped}'"


def conninfo(**options: str | int | Path) -> str:
    def escaped(value: str) -> str:
        return value.replace("\\", "\\\\").replace("'", "\\'")

    return " ".join(f"{name}='{escaped(str(value))}'" for name, value in options.items())


def passfile(entries: Mapping[str, str]) -> str:
    """The content of a libpq password file, which keeps passwords out of settings and command lines."""

    def escaped(value: str) -> str:
        return value.replace("\\", "\\\\").replace(":", "\\:")

    return "".join(f"*:*:*:{escaped(user)}:{escaped(word)}\n" for user, word in entries.items())


LOG_UNREADABLE = 200
"""Exit status of a `restore_command` that has found a log file, but couldn't copy it."""


def restore_command(sources: tuple[Path, ...], asked: Path) -> str:
    """A `restore_command` that copies each log file from the first of `sources` that has it.

    At each request it first adds a byte to the file of the same name in `asked`, which shows the caller how
    far the server has come.

    If a file exists but can't be copied (the disk is full), the server ends. PostgreSQL would take any status
    up to 125 for the end of the log, and open without commits that were acknowledged.
    """
    steps = [f"echo >> {shell_quote(asked)}/%f"]
    for source in sources:
        wanted = f"{shell_quote(source)}/%f"
        copied = f'cp {wanted} "%p" && exit 0; test ! -f {wanted} || exit {LOG_UNREADABLE}'
        steps.append(f"if test -f {wanted}; then {copied}; fi")
    return "; ".join([*steps, "exit 1"])


def shell_quote(path: Path) -> str:
    """Quote a path for `sh` in a restore_command, where `%` begins a placeholder."""
    return "'" + str(path).replace("'", "'\\''").replace("%", "%%") + "'"


def _line(item: tuple[str, str]) -> str:
    return f"{item[0]} = {quote(item[1])}"


def is_true(value: str) -> bool:
    return value.strip().lower() in {"1", "on", "true", "yes", "t", "y"}


def as_json(value: object) -> str:
    """The JSON format of the plane's own small files."""
    return json.dumps(value, indent=1, sort_keys=True) + "\n"
