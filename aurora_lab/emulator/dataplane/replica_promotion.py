"""Replica promotion: a reader becomes the writer, and no acknowledged commit is lost.

Every step is idempotent. `writer.json` records the promotion from before the first step until after the last,
so that a region that dies in between can resume it:

    1. record     the target is the writer's successor, and the other readers stop replicating
    2. fence      the storage nodes move to the next epoch, so that they no longer acknowledge the old
                  writer's commits; then the old writer is killed (if planned, it stops cleanly first)
    3. catch up   the target stops streaming. Then it gets the durable WAL from the volume, unless it has all
                  of it. A target that has no data, or has diverged from the newest timeline, is first
                  rebuilt from the volume
    4. promote    PostgreSQL replays that WAL, then opens a new timeline. If there are logical replication
                  slots, the target restarts with them first (`replication_slots.py`)
    5. attach     the storage nodes stream from the target, until its commits have a quorum
    6. record     the target is the writer

No commit is lost. Four storage nodes had flushed every commit that the old writer acknowledged. At least one of
them is among the three or more that answer, and the target can't write before it has replayed the longest copy
to its end. Two writers never commit at once, because the old one can no longer reach a quorum when the new one
opens. No WAL is taken from the dead writer's folder, except for a timeline that exists nowhere else, or if it has
logical replication slots.

No two timelines may have the same number. PostgreSQL takes the first number for which it finds no history file,
in the target's `pg_wal` or in the WAL that it is given. So a server that has never seen a timeline's history
would reuse its number. Every server that had followed the first timeline would then mistake the second for it,
because pg_rewind compares only numbers.

Four storage nodes attach to a writer before any of its commits is acknowledged, and fetch its history before its
WAL. So at least one of the three or more that answer at the next promotion knows the timeline, *if any commit was
acknowledged on that timeline*. Otherwise it is possible that none of them does. If the writer opened with only three
storage nodes, or died before any node attached, other nodes may answer next time, and the target may not have streamed
from any writer since. So a target that doesn't know the newest timeline of a dead writer or successor continues from
the end of that timeline. By induction, every timeline is known to the next one. Two promotions never run at once,
because each needs the plane's lock. A later promotion finds an unfinished one's successor in `writer.json`, and
kills it before it reads any WAL.
"""

import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from secrets import token_hex
from time import monotonic

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane import power_cut, readers, wal_files
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.configuration import build_restore_command
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD_ERROR
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, WriterState
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.storage_nodes import QUORUM_TIMEOUT_SECONDS, StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.dataplane.wal_archiver import WalArchiver
from aurora_lab.emulator.dataplane.wal_files import SEGMENT_PATTERN, parse_timeline
from aurora_lab.emulator.dataplane.wal_replay import RECOVERY_SIGNAL, REPLAY_STALL_SECONDS
from aurora_lab.emulator.runtime.base import ToolError
lazy from aurora_lab.emulator.dataplane.replication_slots import promote_with_slots, read_logical_slots

PLANNED_STOP_SECONDS = 5.0
"""The timeout for a writer's clean stop in a planned failover. It is then killed, which loses no commits."""
PROMOTION_TIMEOUT_SECONDS = 120.0
"""How long the target may take to replay the WAL and accept writes. Without lag it takes about 20 ms."""
THAW_INTERVAL_SECONDS = 1.0
"""The interval at which a target is thawed during its promotion, in case it is frozen."""
_MAX_SEGMENT_REQUESTS = 20
"""A standby that requests an incomplete segment more often than this is too far behind. It retries every 0.1 s."""
_WAL_FILE_PATTERN = re.compile(r"[0-9A-F]{24}|[0-9A-F]{8}\.history")


def promote_replica(
    servers: PostgreSqlServers,
    nodes: StorageNodes,
    backup: WalArchiver,
    target: InstanceSpec,
    old_writer: str | None,
    *,
    planned: bool,
    reinitialize: bool = False,
) -> EventMessages:
    """Promote the reader `target` to writer, and wait until it accepts writes.

    With `reinitialize`, or if the target has no data, it is rebuilt from the volume. Raise NoReadQuorumError
    before changing anything, or ClusterError, NotReachableError or ServerStartError.
    """
    name = target.name
    layout = servers.layout
    power_cut.invalidate_after_reboot(servers, nodes, backup)
    state = layout.writer_state()
    if state == WriterState(name):
        return _finish_promotion(servers, nodes, target)
    # The servers that may have commits that the target lacks, the latest first.
    candidates = dict.fromkeys((state.successor, old_writer, state.writer))
    previous_writers = [other for other in candidates if other is not None and other != name]
    nodes.require_read_quorum()
    layout.set_writer_state(WriterState(state.writer, name))
    readers.detach_readers(servers, exclude=(name, *previous_writers))
    _fence(servers, nodes, previous_writers, planned=planned)
    if state.successor is not None:
        _restore_standby_signal(servers, state.successor)
        if layout.is_standby(state.successor) and servers.find(state.successor) is None:
            servers.remove_slots(layout.data_dir(state.successor))
    if not layout.data_dir(name).exists() or (reinitialize and layout.is_standby(name)):
        servers.save_spec(target)
        rebuild_standby_from_volume(servers, backup, name)
    messages: EventMessages = ()
    if layout.is_standby(name):
        durable_wal = nodes.export_durable_wal()
        _stop_streaming(servers, target)
        if _has_diverged(servers, name, previous_writers, durable_wal):
            rebuild_standby_from_volume(servers, backup, name)
            _stop_streaming(servers, target)
        if durable_wal is not None and _has_all_durable_wal(servers, name, durable_wal):
            durable_wal = None
        newer_timeline_wal = _find_newer_timeline_wal(
            servers,
            previous_writers,
            [layout.data_dir(name) / "pg_wal", *([durable_wal] if durable_wal else [])],
        )
        sources = [source for source in (durable_wal, newer_timeline_wal) if source]
        messages = catch_up_and_promote(servers, target, sources, state.writer or name)
    messages += _finish_promotion(servers, nodes, target)
    layout.record_writer_limits(name)
    power_cut.remove_invalidated_data(servers)
    layout.set_writer_state(WriterState(name))
    return messages


def catch_up_from_folders(servers: PostgreSqlServers, name: str, sources: Sequence[Path]) -> str:
    """Make a running standby take WAL only from `sources`, and wait until it reaches their newest timeline.

    PostgreSQL replays the rest by itself, because a standby replays all the WAL from its restore_command before it is
    promoted. The wait is needed because, once promotion has begun, it neither looks for newer timelines nor notices a
    gap.

    A source is a folder of full-size WAL segments without the `.partial` suffix, and of history files. It must have no
    gaps. If several sources have a file, the first one wins, so pass the longest first.

    Return the restore_command. Raise ClusterError if the standby is too far behind, or NotReachableError.
    """
    layout = servers.layout
    available = [file.name for source in sources for file in source.iterdir()]
    newest_timeline = max(
        (parse_timeline(file) for file in available if _WAL_FILE_PATTERN.fullmatch(file)), default=0
    )
    oldest_segment = min((file[8:] for file in available if SEGMENT_PATTERN.fullmatch(file)), default="")
    clear_wal_requests(servers, name)
    # Use a new name for each attempt, because an earlier attempt's restore_command may still be running.
    requests_dir = layout.state_dir(name) / f"asked-{token_hex(4)}"
    servers.runtime.make_folder(requests_dir)
    restore_command = build_restore_command(tuple(sources), requests_dir)
    servers.write_postgresql_conf(name, restore_command=restore_command)
    servers.reload(name)

    def has_caught_up() -> bool:
        for request in requests_dir.iterdir():
            if not SEGMENT_PATTERN.fullmatch(request.name):
                continue
            if request.name[8:] >= oldest_segment:
                if parse_timeline(request.name) >= newest_timeline:
                    return True
                continue
            local_files = list((layout.data_dir(name) / "pg_wal").glob(f"*{request.name[8:]}"))
            if request.stat().st_size > (_MAX_SEGMENT_REQUESTS if local_files else 1):
                # The standby keeps requesting a missing or incomplete segment that is older than any in `sources`.
                raise ClusterError(
                    f"{name} is too far behind to be promoted, because the WAL that it needs is gone."
                )
        # A standby that an earlier attempt has promoted may request no more WAL.
        return not layout.is_standby(name)

    _wait_for_target(servers, name, has_caught_up, "catch up with the durable WAL")
    return restore_command


def _wait_for_target(servers: PostgreSqlServers, name: str, is_done: Callable[[], bool], action: str) -> None:
    """Wait until the target has done `action`. Raise NotReachableError."""
    thawed_at = monotonic()

    def thaw_and_check() -> bool:
        nonlocal thawed_at
        # Thaw a frozen target here, because the controller that would notice it is blocked in this call.
        if monotonic() - thawed_at > THAW_INTERVAL_SECONDS:
            servers.require_running(name).thaw()
            thawed_at = monotonic()
        return is_done()

    if not wait_until(thaw_and_check, PROMOTION_TIMEOUT_SECONDS):
        raise NotReachableError(f"{name} did not {action} within {PROMOTION_TIMEOUT_SECONDS:g} s.")


def establish_quorum_commit(nodes: StorageNodes, writer: str) -> None:
    """Attach the storage nodes to a new writer, and wait for a write quorum. Raise NotReachableError."""
    nodes.attach_to_writer(writer)
    if not nodes.wait_for_write_quorum(writer):
        raise NotReachableError(
            f"The storage nodes did not attach to {writer} within {QUORUM_TIMEOUT_SECONDS:g} s."
        )


def clear_wal_requests(servers: PostgreSqlServers, name: str) -> None:
    """Remove the record of the WAL files that an instance's restore_command has requested."""
    servers.remove_stale_files(*servers.layout.state_dir(name).glob("asked-*"))


def _stop_streaming(servers: PostgreSqlServers, target: InstanceSpec) -> None:
    """Start the target if needed, and end its replication, so that its `pg_wal` no longer changes."""
    name = target.name
    if servers.find(name) is None:
        start_detached_standby(servers, target)
    # This also thaws the target: a frozen process would keep its connection to the dead writer open.
    servers.wait_until_ready(name)
    # Skip this if an earlier attempt has set the restore_command, which a target under promotion still needs.
    if servers.sessions.query(name, "SELECT WHERE current_setting('primary_conninfo') <> ''"):
        servers.write_postgresql_conf(name)
        servers.reload(name)
    _wait_for_target(
        servers,
        name,
        lambda: not servers.sessions.query(name, "SELECT FROM pg_stat_wal_receiver"),
        "disconnect from the dead writer",
    )


def _has_all_durable_wal(servers: PostgreSqlServers, name: str, durable_wal: Path) -> bool:
    pg_wal = servers.layout.data_dir(name) / "pg_wal"
    return wal_files.has_all_records(
        servers.runtime, servers.layout.folder, pg_wal, servers.replay_lsn(name), durable_wal
    )


def _has_diverged(
    servers: PostgreSqlServers, name: str, previous_writers: Sequence[str], durable_wal: Path | None
) -> bool:
    """Return whether the target has replayed unacknowledged WAL that a newer timeline doesn't contain."""
    layout = servers.layout
    others = [
        layout.data_dir(previous_writer) / "pg_wal"
        for previous_writer in previous_writers
        if not layout.is_standby(previous_writer)
    ]
    pg_wal = layout.data_dir(name) / "pg_wal"
    return wal_files.has_diverged(
        pg_wal, servers.replay_lsn(name), [*others, *([durable_wal] if durable_wal else [])]
    )


def catch_up_and_promote(
    servers: PostgreSqlServers, target: InstanceSpec, sources: Sequence[Path], writer: str
) -> EventMessages:
    """Request a running standby's promotion, after it has replayed `sources`. It gets the dead writer's slots."""
    name = target.name
    writer_data = servers.layout.data_dir(writer)
    has_slots = writer != name and bool(read_logical_slots(writer_data))
    # A consumer may have read commits that weren't durable, and would skip what a new timeline wrote at their LSNs.
    sources = [writer_data / "pg_wal", *sources] if has_slots else sources
    restore_command = catch_up_from_folders(servers, name, sources)
    if has_slots or (writer != name and read_logical_slots(servers.layout.data_dir(name))):
        return promote_with_slots(servers, target, writer_data, restore_command)
    # PostgreSQL refuses if an earlier attempt has already promoted the target.
    with suppress(ClusterError):
        servers.sessions.query(name, "SELECT pg_promote(false)")
    return ()


def _fence(
    servers: PostgreSqlServers, nodes: StorageNodes, previous_writers: Sequence[str], *, planned: bool
) -> None:
    """Fence the volume, then kill the previous writers. A frozen writer could otherwise resume and serve clients."""
    if planned:
        for previous_writer in previous_writers:
            nodes.disconnect_faulty_nodes(previous_writer)
            servers.stop(previous_writer, PLANNED_STOP_SECONDS)
    nodes.fence()
    for previous_writer in previous_writers:
        servers.kill(previous_writer)


def _find_newer_timeline_wal(
    servers: PostgreSqlServers, previous_writers: Sequence[str], wal_dirs: Sequence[Path]
) -> Path | None:
    """Return the `pg_wal` of a dead writer or successor that has a newer timeline than all of `wal_dirs`."""
    newest = max(wal_files.newest_timeline(folder) for folder in wal_dirs)
    for previous_writer in previous_writers:
        folder = servers.layout.data_dir(previous_writer) / "pg_wal"
        if not servers.layout.is_standby(previous_writer) and wal_files.newest_timeline(folder) > newest:
            return folder
    return None


def _restore_standby_signal(servers: PostgreSqlServers, name: str) -> None:
    """Make a dead successor a standby again if it was killed before it wrote its new timeline's history.

    PostgreSQL removes `standby.signal` just before it writes the new timeline's history. A server that dies
    in between has written nothing, but would continue on the old timeline, as if it had been its writer.
    """
    layout = servers.layout
    end = wal_files.newest_segment(layout.data_dir(name) / "pg_wal")
    if (
        end is None
        or layout.is_standby(name)
        or servers.find(name) is not None
        or parse_timeline(end.name) == 1
    ):
        return
    if not (end.file.with_name(f"{end.name[:8]}.history")).exists():
        servers.runtime.write(layout.data_dir(name) / STANDBY_SIGNAL, "")


def _finish_promotion(servers: PostgreSqlServers, nodes: StorageNodes, target: InstanceSpec) -> EventMessages:
    """Wait until the promoted target accepts writes with a quorum, and give it a writer's configuration."""
    name = target.name
    if servers.find(name) is None:
        if servers.layout.is_standby(name):
            raise NotReachableError(f"{target.identifier} died while it was being promoted.")
        messages = servers.start(target, reader=False)
        nodes.remove_wal_exports()
        establish_quorum_commit(nodes, name)
        return messages
    servers.wait_until_ready(name)
    if not wait_until(lambda: not servers.is_in_recovery(name), PROMOTION_TIMEOUT_SECONDS):
        raise ClusterError(f"{target.identifier} was not promoted within {PROMOTION_TIMEOUT_SECONDS:g} s.")
    nodes.remove_wal_exports()
    nodes.attach_to_writer(name)
    servers.write_postgresql_conf(name)
    servers.reload(name)
    clear_wal_requests(servers, name)
    establish_quorum_commit(nodes, name)
    return ()


def rebuild_standby_from_volume(servers: PostgreSqlServers, backup: WalArchiver, name: str) -> None:
    """Replace an instance's data directory with a standby's that has every acknowledged commit.

    It is built from the newest base backup and the storage nodes' later WAL. No instance's folder is read, because
    its machine may be in an AZ that is down (FACTS 4.12).

    Call it after fencing the volume. Restartable, because the last step is a rename. Raise BackupError,
    NoReadQuorumError, NotReachableError or ToolError.
    """
    layout = servers.layout
    runtime = servers.runtime
    work_dir = servers.begin_attempt(layout.data_dir(name))
    image, linked_wal, copied_wal, data = (
        work_dir / folder_name for folder_name in ("image", "whole", "log", "data")
    )
    runtime.make_folder(work_dir)
    try:
        backup.export_image(image, None)
        # Copy instead of linking, because a server recycles its old segments.
        wal_files.link_for_replay(runtime, image / "log", linked_wal)
        runtime.copy_tree(linked_wal, copied_wal)
        runtime.copy_tree(image / "base", data)
        for file in wal_files.list_files(copied_wal):
            file.replace(data / "pg_wal" / file.name)
        for leftover in (RECOVERY_SIGNAL, "postmaster.pid"):
            (data / leftover).unlink(missing_ok=True)
        runtime.write(data / STANDBY_SIGNAL, "")
        servers.kill_and_remove_data(name)
        data.rename(layout.data_dir(name))
    except OSError as error:
        raise ToolError(f"{name} could not be rebuilt from the volume: {error}") from error
    finally:
        runtime.remove_tree(work_dir)


def start_detached_standby(servers: PostgreSqlServers, spec: InstanceSpec) -> None:
    """Start a standby without a writer, and wait until the administrator can log in.

    On a new standby, the administrator has the template's password until the WAL that sets the cluster's password is
    replayed. Raise NotReachableError or ServerStartError.
    """
    servers.start(spec, reader=True)

    if not wait_until(
        lambda: servers.can_connect(spec.name, [WRONG_PASSWORD_ERROR]), REPLAY_STALL_SECONDS, 0.05
    ):
        raise NotReachableError(
            f"{spec.identifier} did not replay its WAL within {REPLAY_STALL_SECONDS:g} s."
        )
