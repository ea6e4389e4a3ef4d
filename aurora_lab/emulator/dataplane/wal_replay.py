"""Replays WAL on a base backup, to restore a volume or to create a newer base backup.

The replaying server has no clients.
"""

import re
from collections.abc import Collection, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from secrets import token_hex

lazy import psycopg

from aurora_lab.common.ports import find_free_port
from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane import connections, wal, wal_files
from aurora_lab.emulator.dataplane.configuration import DEFAULT_LIMITS
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD_ERROR, AdminConnection
from aurora_lab.emulator.dataplane.hard_links import copy_atomically, link_or_copy
from aurora_lab.emulator.dataplane.images import BackupError, read_image_manifest
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers, require_matching_version
from aurora_lab.emulator.dataplane.template import parse_controldata_field, run_controldata
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.dataplane.wal_files import HISTORY_PATTERN, parse_timeline, segment_number
from aurora_lab.emulator.runtime.base import Server, ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.server_log import read_log_from

REPLAY_STALL_SECONDS = 120.0
"""The stall timeout for a replay. Replaying 128 MB of WAL takes about a second."""
RECOVERY_SIGNAL = "recovery.signal"
_STANDBY_SETTINGS = {"hot_standby": "on", "synchronous_standby_names": ""}
_TARGET_NOT_REACHED_ERROR = "recovery ended before configured recovery target was reached"
_UNRECOVERABLE_ERROR = re.compile(
    "WAL ends before (end of online backup|consistent recovery point)"
    "|could not locate (a valid|required) checkpoint record"
    "|could not find redo location"
)


def restore_image(servers: PostgreSqlServers, image: Path, data: Path, until: float | None) -> Server:
    """Restore an image into the new directory `data`, and promote it to a new timeline.

    `until` is the recovery target, in seconds since the epoch. Return the running server, which has no clients. Raise
    BackupError, ServerStartError or ToolError.
    """
    settings = {
        # No clients connect during the replay, so the writer's limits don't matter.
        "hot_standby": "off",
        "recovery_target_action": "promote",
        "synchronous_standby_names": "",
        # The copy's subscriptions must not consume changes from the original's replication slots.
        "max_logical_replication_workers": "0",
    }
    if until is not None:
        settings["recovery_target_time"] = datetime.fromtimestamp(until, UTC).isoformat(" ")
    limits = _copy_base_and_wal(servers, image, data)
    spec = _configure_replay(servers, data, RECOVERY_SIGNAL, {**limits, **settings})
    with ThreadPoolExecutor(1) as threads, ExitStack() as on_error:
        # The disk can write the tables during the replay, which leaves little for the caller's flush.
        flushing = threads.submit(servers.runtime.flush, data / "base")
        server = _replay(servers, spec, image, until)
        on_error.callback(server.kill)
        with suppress(FileNotFoundError):  # The replay has dropped a table.
            flushing.result()
        on_error.pop_all()
    return server


def _replay(servers: PostgreSqlServers, spec: ServerSpec, image: Path, until: float | None) -> Server:
    if until is not None:
        try:
            return _start_recovery(servers, spec)
        except ServerStartError:
            if _TARGET_NOT_REACHED_ERROR not in read_log_from(spec.log_file, 0):
                raise
        # Either nothing was committed after `until`, or the WAL is truncated before then. Replay all of it to find
        # out.
        spec = replace(spec, settings={**spec.settings, "recovery_target_time": ""})
    server = _start_recovery(servers, spec)
    try:
        require_complete_replay(image, spec.data / "pg_wal")
    except BaseException:
        server.kill()
        raise
    return server


def _start_recovery(servers: PostgreSqlServers, spec: ServerSpec) -> Server:
    try:
        return servers.runtime.start(spec, REPLAY_STALL_SECONDS)
    except ServerStartError as error:
        if (cause := _UNRECOVERABLE_ERROR.search(read_log_from(spec.log_file, 0))) is None:
            raise
        raise BackupError(f"The WAL of the backup is damaged or has a gap: {cause[0]}.") from error


def require_complete_replay(image: Path, pg_wal: Path) -> None:
    """Raise BackupError unless the server that was just promoted in `pg_wal` has replayed all the image's WAL.

    PostgreSQL treats a missing or damaged segment as the end of the WAL, and opens without the later commits.
    """
    wal_dir = image / "log"
    required_lsn = read_image_manifest(image).end_lsn
    timeline_ends = wal_files.read_timeline_ends(max(pg_wal.glob("*.history")))
    timeline = max(timeline_ends)
    replayed_lsn = timeline_ends[timeline]
    if (last := wal_files.newest_segment(wal_dir)) is not None:
        required_lsn = max(required_lsn, wal.segment_start(last.name))
        if parse_timeline(last.name) > timeline:
            raise BackupError(f"The WAL of the backup is damaged: {last.name[:8]}.history is missing.")
        # WAL beyond the fork of a newer timeline was never acknowledged.
        if parse_timeline(last.name) < timeline:
            required_lsn = min(required_lsn, timeline_ends.get(parse_timeline(last.name), required_lsn))
    if replayed_lsn < required_lsn and not wal.is_incomplete_record(
        wal_dir, timeline, replayed_lsn, required_lsn
    ):
        segment = wal.segment_for_lsn(wal.timeline_starts(wal_dir, timeline), replayed_lsn)
        raise BackupError(
            f"The WAL of the backup is damaged or has a gap: its replay stops at {wal.format_lsn(replayed_lsn)} "
            f"(segment {segment}), before {wal.format_lsn(required_lsn)}, so committed rows would be missing. "
            "Restore to another time, or from a snapshot."
        )


def roll_forward_copy(servers: PostgreSqlServers, image: Path, data: Path, target_lsn: int) -> str:
    """Copy an image's base backup to the new directory `data`, and replay WAL at least to `target_lsn`.

    Return the segment in which the next replay begins. Raise ServerStartError, ToolError or ClusterError.
    """
    limits = _copy_base_and_wal(servers, image, data)
    return _replay_to_lsn(
        servers, _configure_replay(servers, data, STANDBY_SIGNAL, {**limits, **_STANDBY_SETTINGS}), target_lsn
    )


def roll_forward_in_place(
    servers: PostgreSqlServers,
    archive: BackupArchive,
    data: Path,
    segments: Collection[str],
    last_commit_at: float,
) -> None:
    """Replay complete segments, which have no commit after `last_commit_at`, directly on the base backup `data`.

    Raise ServerStartError, ToolError, ClusterError or OSError.
    """
    end = max(segments, key=lambda name: (segment_number(name), name))
    limits = {name: str(value) for name, value in {**DEFAULT_LIMITS, **archive.manifest().limits}.items()}
    with archive.modifying_base(data, last_commit_at):
        require_matching_version(servers.runtime, data)
        for file in wal_files.list_files(archive.segment_dir):
            if file.name in segments:
                link_or_copy(file, data / "pg_wal" / file.name)
            elif HISTORY_PATTERN.fullmatch(file.name):
                copy_atomically(file, data / "pg_wal" / file.name)
        # No TLS: a container sees only its mounted folder, and the certificate is in another one.
        spec = _configure_replay(
            servers, data, STANDBY_SIGNAL, {**limits, **_STANDBY_SETTINGS, "fsync": "on", "ssl": "off"}
        )
        redo_segment = _replay_to_lsn(
            servers, replace(spec, root=data.parent), wal_files.segment_start_lsn(end)
        )
        archive.update_base(data, first_log=redo_segment, end_log=end)


def _replay_to_lsn(servers: PostgreSqlServers, spec: ServerSpec, target_lsn: int) -> str:
    """Run a standby until it has replayed to `target_lsn`. Return the segment in which the next replay begins."""
    data = spec.data
    server = servers.runtime.start(spec, REPLAY_STALL_SECONDS)
    replayed_lsn = 0
    try:

        def has_reached_target() -> bool:
            nonlocal replayed_lsn
            if not server.is_running():
                raise ClusterError("The server that was replaying WAL for a new base backup has exited.")
            login = try_connect_as_admin(servers, server)
            if login is None:
                return False
            row = None
            # If the server has just been killed, the next poll notices it.
            with suppress(psycopg.OperationalError), login[0] as session:
                row = session.execute("SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint").fetchone()
            replayed_lsn = int(row[0]) if row is not None and row[0] is not None else 0
            return replayed_lsn >= target_lsn

        if not wait_until(has_reached_target, REPLAY_STALL_SECONDS, 0.05, lambda: replayed_lsn):
            raise ClusterError(
                f"No base backup was created: WAL replay made no progress for {REPLAY_STALL_SECONDS:g} s."
            )
    finally:
        server.stop()
        server.kill()
    (data / STANDBY_SIGNAL).unlink(missing_ok=True)
    for segment in wal_files.complete_segments(data / "pg_wal"):
        segment.unlink()
    return read_redo_segment(servers, data, spec.root)


def read_min_recovery_point(servers: PostgreSqlServers, data: Path) -> tuple[int, int]:
    """Return the timeline and LSN up to which a base backup was replayed, or zeros if it never was.

    Raise ToolError or ClusterError.
    """
    # A base backup is outside the cluster's folder, and a container sees only its mounted folder.
    control = run_controldata(servers.runtime, data.parent, data)
    lsn = wal_files.parse_lsn(parse_controldata_field(control, "Minimum recovery ending location"))
    timeline = int(parse_controldata_field(control, "Min recovery ending loc's timeline"))
    return timeline, lsn


def read_redo_segment(servers: PostgreSqlServers, data: Path, root: Path | None = None) -> str:
    """Return the WAL segment in which the last checkpoint begins.

    `root` is the folder that contains `data`, by default the cluster's. Raise ToolError or ClusterError.
    """
    control = run_controldata(servers.runtime, root or servers.layout.folder, data)
    return parse_controldata_field(control, "Latest checkpoint's REDO WAL file")


def take_base_backup(servers: PostgreSqlServers, instance: str, data: Path) -> str:
    """Run pg_basebackup against an instance. Return the segment in which replay on `data` must begin.

    Raise ToolError, NotReachableError or ClusterError.
    """
    servers.run_base_backup("backup", instance, data, wal_method="none")
    return wal.backup_start_segment(data / "backup_label")


def try_connect_as_admin(servers: PostgreSqlServers, server: Server) -> tuple[AdminConnection, bool] | None:
    """Connect to a restored server. Return the connection and whether its volume is bootstrapped.

    Return None if the login fails. A volume keeps the template's password until its first writer bootstraps it.
    """
    for password in chain([servers.password], servers.template.candidate_passwords()):
        try:
            return connections.connect(server.address, password), password == servers.password
        except psycopg.OperationalError as error:
            if WRONG_PASSWORD_ERROR not in str(error):
                return None
    return None


def _copy_base_and_wal(servers: PostgreSqlServers, image: Path, data: Path) -> dict[str, str]:
    """Copy an image's base backup, and link its WAL into it. Return the limits that the replay needs."""
    runtime = servers.runtime
    manifest = read_image_manifest(image)
    require_matching_version(runtime, image / "base")
    runtime.copy_tree(image / "base", data)
    wal_dir = data.with_name(f"{data.name}.wal")
    runtime.remove_tree(wal_dir)
    wal_files.link_for_replay(runtime, image / "log", wal_dir)
    for file in wal_files.list_files(wal_dir):
        # Copy history files, because they stay with the volume and pg_rewind may overwrite them.
        transfer = copy_atomically if HISTORY_PATTERN.fullmatch(file.name) else Path.replace
        transfer(file, data / "pg_wal" / file.name)
    runtime.remove_tree(wal_dir)
    return {name: str(value) for name, value in manifest.limits.items()}


def _configure_replay(
    servers: PostgreSqlServers, data: Path, signal_file: str, settings: Mapping[str, str]
) -> ServerSpec:
    """Configure a server to replay the WAL in its `pg_wal`."""
    for name in (STANDBY_SIGNAL, RECOVERY_SIGNAL, "postmaster.pid"):
        (data / name).unlink(missing_ok=True)
    # PostgreSQL requires a restore_command unless the server is a standby. The WAL is already in `pg_wal`, so use a
    # command that finds nothing.
    servers.write_postgresql_conf(
        data=data, restore_command="exit 1" if signal_file == RECOVERY_SIGNAL else ""
    )
    servers.runtime.write(data / signal_file, "")
    # The segments are hard links into the archive, so the server must never recycle them.
    no_recycling = {"wal_recycle": "off"}
    name = f"replay-{token_hex(6)}"
    return ServerSpec(name, servers.layout.folder, data, find_free_port(), {**settings, **no_recycling})
