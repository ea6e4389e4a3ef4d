"""Promotion: a reader becomes the writer, and no acknowledged commit is lost.

Every step can be repeated. `writer.json` records the promotion from before the first step until after the
last, so that a region that dies in between knows how to continue:

    1. record     the target is the writer's successor, and the other readers stop following the old writer
    2. fence      the storage nodes take the next epoch, so that the old writer gets nothing acknowledged any
                  more; then the old writer is killed (planned: it stops cleanly first)
    3. hand over  the target stops receiving log from any server. Then the volume gives it every record that
                  a read quorum proves, unless it has all of them. A target without data is first made from
                  the volume, and so is one that has replayed log which the newest timeline doesn't contain
    4. promote    PostgreSQL replays the log that was handed over, then opens a new timeline
    5. follow     the storage nodes receive from the target, until its commits have their quorum
    6. record     the target is the writer

Why nothing is lost: four storage nodes had flushed every commit that the old writer acknowledged; at least
one of them is among the three or more that answer; and the target may not write before it has replayed the
longest copy to its end. Why two writers never commit at once: the old one can't reach a quorum any more when
the new one opens. No log is taken from the dead writer's folder, except for a timeline that is known nowhere
else.

Why no two timelines have the same number: PostgreSQL takes the first number for which it finds no history, in
the target's own log or in the log that is handed over. So two servers would start timelines with the same
number if the second server had never seen the first one's history. Every server that had followed the first
timeline would then mistake the second for it, because a rewind compares only numbers.

Four storage nodes follow a writer before any of its commits is acknowledged, and take its history before its
log. So at least one of the three or more that answer at the next promotion knows the number, *if any commit
was acknowledged on that timeline*. Otherwise it may be unknown: if the writer opened with only three storage
nodes, or died before any node followed it, other nodes may answer next time, and the target may not have
followed any writer since. So a target that doesn't know the newest timeline of a dead writer or successor
continues from the end of that timeline. By induction, every timeline is known to the next one. Two promotions
never run at once, because each needs the plane's lock. A later promotion finds an unfinished one's successor
in `writer.json`, and kills it before it looks at any log.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from secrets import token_hex
from time import monotonic

from aurora_lab.emulator.dataplane import log_copies, power_cut, readers
from aurora_lab.emulator.dataplane.archive import RECOVERY_SIGNAL, REPLAY_SECONDS
from aurora_lab.emulator.dataplane.backup import Backup
from aurora_lab.emulator.dataplane.cluster_servers import Notes
from aurora_lab.emulator.dataplane.configuration import restore_command
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, Writership
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.storage_nodes import QUORUM_SECONDS, StorageNodes
from aurora_lab.emulator.dataplane.types import ClusterError, InstanceSpec, NotReachableError
from aurora_lab.emulator.runtime.base import ToolError
from aurora_lab.emulator.runtime.patience import wait_until

PLANNED_STOP_SECONDS = 5.0
"""How long a writer may take to stop cleanly at a planned failover; then it is killed, which loses nothing."""
PROMOTE_SECONDS = 120.0
"""How long the target may take to replay the log, and to open: some 20 ms if it was not behind."""
THAW_SECONDS = 1.0
"""How often a target is thawed during its promotion, in case it hangs."""
_STUCK = 20
"""A standby is too far behind after so many requests, ten a second, for log of which it has a part."""
_SEGMENT = re.compile("[0-9A-F]{24}")
_LOG = re.compile(r"[0-9A-F]{24}|[0-9A-F]{8}\.history")


def promote(
    servers: Servers,
    nodes: StorageNodes,
    backup: Backup,
    target: InstanceSpec,
    old: str | None,
    *,
    planned: bool,
    afresh: bool = False,
) -> Notes:
    """Make the reader `target` the writer; returns when it accepts writes.

    A target without data gets them from the volume; with `afresh`, so does one that has data. Raises
    NoReadQuorumError (nothing has been done then), ClusterError, NotReachableError, ServerStartError.
    """
    name, layout = target.name, servers.layout
    power_cut.must_rebuild(servers, nodes, backup)
    state = layout.writership()
    if state == Writership(name):
        return _open(servers, nodes, target)
    # The servers that may have commits that the target lacks, the latest first.
    previous = [other for other in (state.successor, old, state.writer) if other not in (None, name)]
    holders = list(dict.fromkeys(other for other in previous if other is not None))
    nodes.require_read_quorum()
    layout.set_writership(Writership(state.writer, name))
    readers.let_go(servers, but=(name, *holders))
    _fence(servers, nodes, holders, planned=planned)
    if state.successor is not None:
        _put_back(servers, state.successor)
    if not layout.data(name).exists() or (afresh and layout.is_standby(name)):
        servers.adopt_spec(target)
        make_standby(servers, backup, name)
    if layout.is_standby(name):
        truth = nodes.truth()
        _stand_alone(servers, target)
        if _has_strayed(servers, name, holders, truth):
            make_standby(servers, backup, name)
            _stand_alone(servers, target)
        if truth is not None and _has_all(servers, name, truth):
            truth = None
        begun = _begun(servers, holders, [layout.data(name) / "pg_wal", *([truth] if truth else [])])
        _hand_over_and_promote(servers, target, [source for source in (truth, begun) if source])
    notes = _open(servers, nodes, target)
    record = layout.record(name)
    if record is not None and record.limits:
        layout.set_limits(record.limits)
    power_cut.settle(servers)
    layout.set_writership(Writership(name))
    return notes


def hand_over(servers: Servers, name: str, sources: Sequence[Path]) -> None:
    """Have a running standby take its log only from `sources`. Returns when it has reached the newest
    timeline there, through log without a gap.

    From then on PostgreSQL itself ensures completeness: a standby that is told to promote first replays all
    the log that its restore command gives. But it wouldn't look for newer timelines then, or notice a gap.

    A source is a folder of log segments and timeline histories under their full names and sizes (without a
    receiver's `.partial` suffix), and has no gap of its own. If several sources have a file, the first one's
    is used, so the source that reaches furthest comes first.

    Raises ClusterError if the standby is too far behind, NotReachableError.
    """
    layout = servers.layout
    available = [file.name for source in sources for file in source.iterdir()]
    newest = max((int(file[:8], 16) for file in available if _LOG.fullmatch(file)), default=0)
    oldest = min((file[8:] for file in available if _SEGMENT.fullmatch(file)), default="")
    forget_asked(servers, name)
    # A new name at each try, because an earlier try's restore command may still be running.
    asked = layout.side(name) / f"asked-{token_hex(4)}"
    servers.runtime.make_folder(asked)
    servers.write_configuration(
        layout.data(name), name, restore_command=restore_command(tuple(sources), asked)
    )
    servers.reload(name)

    def has_come() -> bool:
        for note in asked.iterdir():
            if not _SEGMENT.fullmatch(note.name):
                continue
            if note.name[8:] >= oldest:
                if int(note.name[:8], 16) >= newest:
                    return True
                continue
            own = list((layout.data(name) / "pg_wal").glob(f"*{note.name[8:]}"))
            if note.stat().st_size > (_STUCK if own else 1):
                # It keeps asking for log older than the sources', of which it has nothing or only a part.
                raise ClusterError(f"{name} is too far behind to be promoted: log that it lacks is gone.")
        # A standby that an earlier try has told to promote may ask for no more log.
        return not layout.is_standby(name)

    thawed = monotonic()

    def goes_on() -> bool:
        nonlocal thawed
        # Thaws a target that hangs, because the worker that would notice it is waiting here.
        if monotonic() - thawed > THAW_SECONDS:
            servers.need(name).thaw()
            thawed = monotonic()
        return has_come()

    if not wait_until(goes_on, PROMOTE_SECONDS):
        raise NotReachableError(f"{name} did not take over the log within {PROMOTE_SECONDS:g} s.")


def await_nodes(nodes: StorageNodes, writer: str) -> None:
    """Have the nodes follow a writer that has just opened, and wait for their quorum. Raises NotReachableError."""
    nodes.follow(writer)
    if not nodes.await_quorum(writer):
        raise NotReachableError(f"The storage nodes did not follow {writer} within {QUORUM_SECONDS:g} s.")


def forget_asked(servers: Servers, name: str) -> None:
    """Remove the record of the log files that an instance has asked for."""
    for folder in servers.layout.side(name).glob("asked-*"):
        servers.sweep(folder)


def _stand_alone(servers: Servers, target: InstanceSpec) -> None:
    """Start the target if needed, and end its replication, so that its own log no longer changes."""
    name = target.name
    if servers.find(name) is None:
        start(servers, target)
    # This also thaws the target: a frozen process would keep its connection to the dead writer open.
    servers.await_ready(name)
    # Not if an earlier try has begun the handover: a target that was told to promote still needs that log.
    if servers.sessions.rows(name, "SELECT WHERE current_setting('primary_conninfo') <> ''"):
        servers.write_configuration(servers.layout.data(name), name)
        servers.reload(name)
    receives = "SELECT FROM pg_stat_wal_receiver"
    if not wait_until(lambda: not servers.sessions.rows(name, receives), PROMOTE_SECONDS):
        raise NotReachableError(f"{name} did not let go of the dead writer within {PROMOTE_SECONDS:g} s.")


def _has_all(servers: Servers, name: str, truth: Path) -> bool:
    """Whether the target has all the log that a read quorum proves."""
    own = servers.layout.data(name) / "pg_wal"
    return log_copies.covers(servers.runtime, servers.layout.folder, own, _replayed(servers, name), truth)


def _has_strayed(servers: Servers, name: str, holders: Sequence[str], truth: Path | None) -> bool:
    """Whether the target has replayed unacknowledged log that a newer timeline doesn't contain."""
    layout = servers.layout
    others = [layout.data(holder) / "pg_wal" for holder in holders if not layout.is_standby(holder)]
    own = layout.data(name) / "pg_wal"
    return log_copies.has_strayed(own, _replayed(servers, name), [*others, *([truth] if truth else [])])


def _replayed(servers: Servers, name: str) -> int:
    """Up to which byte of the log a standby has replayed."""
    ((position,),) = servers.sessions.rows(name, "SELECT (pg_last_wal_replay_lsn() - '0/0')::bigint")
    return int(position or 0)


def _hand_over_and_promote(servers: Servers, target: InstanceSpec, sources: Sequence[Path]) -> None:
    name = target.name
    hand_over(servers, name, sources)
    # PostgreSQL refuses if an earlier try has already promoted the target.
    with suppress(ClusterError):
        servers.sessions.rows(name, "SELECT pg_promote(false)")


def _fence(servers: Servers, nodes: StorageNodes, holders: Sequence[str], *, planned: bool) -> None:
    """Fence off the volume, then kill the holders: a server that hangs would answer clients when it wakes."""
    if planned:
        for holder in holders:
            nodes.release(holder)
            servers.stop(holder, "fast", PLANNED_STOP_SECONDS)
    nodes.fence()
    for holder in holders:
        servers.kill(holder)


def _begun(servers: Servers, holders: Sequence[str], known: Sequence[Path]) -> Path | None:
    """The log of a dead writer or successor that has a newer timeline than the folders in `known`."""
    newest = max(log_copies.newest_timeline(folder) for folder in known)
    for holder in holders:
        folder = servers.layout.data(holder) / "pg_wal"
        if not servers.layout.is_standby(holder) and log_copies.newest_timeline(folder) > newest:
            return folder
    return None


def _put_back(servers: Servers, name: str) -> None:
    """Make a dead successor a standby again if it was killed between the last two steps of its promotion.

    PostgreSQL removes `standby.signal` just before it writes the new timeline's history. A server that dies
    in between has written nothing, but would continue on the old timeline, as if it had been its writer.
    """
    layout = servers.layout
    end = log_copies.last(layout.data(name) / "pg_wal")
    if end is None or layout.is_standby(name) or servers.find(name) is not None or int(end.name[:8], 16) == 1:
        return
    if not (end.file.with_name(f"{end.name[:8]}.history")).exists():
        servers.runtime.write(layout.data(name) / STANDBY_SIGNAL, "")


def _open(servers: Servers, nodes: StorageNodes, target: InstanceSpec) -> Notes:
    """Wait until the promoted target accepts writes with a quorum, and give it a writer's configuration."""
    name = target.name
    if servers.find(name) is None:
        if servers.layout.is_standby(name):
            raise NotReachableError(f"{target.identifier} died while it was being promoted.")
        notes = servers.start(target, reader=False)
        nodes.forget_truth()
        await_nodes(nodes, name)
        return notes
    servers.await_ready(name)
    if not wait_until(lambda: not servers.in_recovery(name), PROMOTE_SECONDS):
        raise ClusterError(f"{target.identifier} was not promoted within {PROMOTE_SECONDS:g} s.")
    nodes.forget_truth()
    nodes.follow(name)
    servers.write_configuration(servers.layout.data(name), name)
    servers.reload(name)
    forget_asked(servers, name)
    await_nodes(nodes, name)
    return ()


# An instance's data made from the volume alone, for when no running instance can be copied.
#
# They are made from the continuous backup's newest base and the storage nodes' log since. No instance's folder is
# read, because its machine may be in an AZ that is down (FACTS 4.12).


def make_standby(servers: Servers, backup: Backup, name: str) -> None:
    """Replace an instance's data directory by a standby's with every acknowledged commit.

    Call it after the volume was fenced. Restartable: the last step is a rename. Raises BackupError,
    NoReadQuorumError, NotReachableError, ToolError.
    """
    layout, runtime = servers.layout, servers.runtime
    servers.sweep(*layout.rubbish(layout.data(name)))
    work = layout.new(layout.data(name))
    image, whole, log, data = (work / part for part in ("image", "whole", "log", "data"))
    runtime.make_folder(work)
    try:
        backup.export(image, None)
        # Copied, because a server reuses its old log files for new log.
        log_copies.put_together(runtime, image / "log", whole)
        runtime.copy_tree(whole, log)
        runtime.copy_tree(image / "base", data)
        for file in log_copies.files(log):
            file.replace(data / "pg_wal" / file.name)
        for rest in (RECOVERY_SIGNAL, "postmaster.pid"):
            (data / rest).unlink(missing_ok=True)
        runtime.write(data / STANDBY_SIGNAL, "")
        servers.kill(name)
        servers.discard(layout.data(name))
        data.rename(layout.data(name))
    except OSError as error:
        raise ToolError(f"{name} could not be made of the volume: {error}") from error
    finally:
        runtime.remove_tree(work)


def start(servers: Servers, spec: InstanceSpec) -> None:
    """Start a standby without a writer; returns when the administrator can log in.

    A new standby has the template's password until it has replayed the cluster's own. Raises
    NotReachableError, ServerStartError.
    """
    servers.start(spec, reader=True)

    def lets_in() -> bool:
        try:
            servers.in_recovery(spec.name)
        except NotReachableError as error:
            if WRONG_PASSWORD not in str(error):
                raise
            return False
        return True

    if not wait_until(lets_in, REPLAY_SECONDS, 0.05):
        raise NotReachableError(f"{spec.identifier} did not replay its log within {REPLAY_SECONDS:g} s.")
