"""Moves a dead writer's logical replication slots to the standby that replaces it (FACTS 21.10).

On AWS, slots are stored in the volume, or on the replicated disk. PostgreSQL keeps them outside the WAL, and reads them
only at startup. So the standby is restarted with a copy of the writer's files. That happens before its promotion,
because a primary without the slots could prune catalog rows that they need.
"""

import errno
import shutil
import struct
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane import wal, wal_files
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.hard_links import link_or_copy
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import InstanceSpec
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError

REPLAY_STALL_SECONDS = 20.0
"""Longer than a query may block the replay by default."""
MIN_FREE_BYTES = 64 << 20
"""What the copy leaves for the servers."""
_SLOT_STATE = struct.Struct("=80xI12xQ")
"""`database` and `restart_lsn` in `ReplicationSlotOnDisk`. A physical slot has no database."""
_DECODING_FOLDERS = ("pg_logical/snapshots", "pg_logical/mappings")
_PROMOTE_COMMAND = ": > promote; read pid < postmaster.pid; kill -USR1 $pid"
"""What `pg_ctl promote` does, for a restore_command. The server replays all its WAL first.

SQL can't be used: a restarted standby accepts no connections if a transaction with over 64 subtransactions was open.
"""


def read_logical_slots(data: Path) -> dict[str, int]:
    """Return the LSN from which each logical slot in a data directory needs WAL, or 0 if that WAL is lost."""
    slots = {}
    for state in data.glob("pg_replslot/*/state"):
        content = state.read_bytes()
        if state.parent.suffix != ".tmp" and len(content) >= _SLOT_STATE.size:
            database, restart_lsn = _SLOT_STATE.unpack_from(content)
            if database:
                slots[state.parent.name] = restart_lsn
    return slots


def promote_with_slots(
    servers: PostgreSqlServers, target: InstanceSpec, source: Path, restore_command: str
) -> EventMessages:
    """Restart a standby with exactly the logical slots of the data directory `source`, and request its promotion.

    If they can't be copied, it is promoted without them. Restartable, because `source` doesn't change. Raise
    NotReachableError or ServerStartError.
    """
    name = target.name
    slots = read_logical_slots(source)
    data = servers.layout.data_dir(name)

    replay_lsn = partial(servers.replay_lsn, name)

    def start(parameters: Mapping[str, str]) -> None:
        spec = replace(target, parameters=parameters)
        servers.start(spec, reader=True, restore_command=f"{_PROMOTE_COMMAND}; {restore_command}")

    # Older WAL may be from before `wal_level` was `logical`, and replaying that would invalidate the slots.
    oldest_lsn = min(filter(None, slots.values()), default=0)
    wait_until(lambda: replay_lsn() >= oldest_lsn, REPLAY_STALL_SECONDS, progress=replay_lsn)
    needed_lsns = range(oldest_lsn, replay_lsn() if oldest_lsn else 0)
    servers.stop(name)
    servers.kill(name)
    servers.remove_slots(data, read_logical_slots(data))
    try:
        _copy_slots(servers, source, data, needed_lsns)
        # A reader that hasn't been rebooted since logical replication was turned on still has the old level.
        start({**target.parameters, "wal_level": "logical"} if slots else target.parameters)
    except (OSError, ServerStartError, ToolError) as error:
        servers.remove_slots(data, slots)
        start(target.parameters)
        return (
            f"The failover lost the logical replication slots {', '.join(sorted(slots))} ({error}). Create them "
            "again, and resynchronize their consumers.",
        )
    return ()


def _copy_slots(servers: PostgreSqlServers, source: Path, target: Path, needed_lsns: range) -> None:
    """Copy the slots last, so that none exists without the files that it needs. Raise OSError or ToolError."""
    runtime = servers.runtime
    layout = servers.layout
    segments = [
        file
        for file in wal_files.complete_segments(source / "pg_wal")
        if needed_lsns.start - wal_files.SEGMENT_BYTES < wal.segment_start(file.name) < needed_lsns.stop
        and not (target / "pg_wal" / file.name).exists()
    ]
    decoding_files = [file for folder in _DECODING_FOLDERS for file in wal_files.list_files(source / folder)]
    files = [file.relative_to(source) for file in (*segments, *decoding_files)]
    slot_folders = [Path("pg_replslot", name) for name in read_logical_slots(source)]
    servers.remove_stale_files(*layout.stale_files(target))
    if segments and shutil.disk_usage(target).free < len(segments) * wal_files.SEGMENT_BYTES + MIN_FREE_BYTES:
        raise OSError(errno.ENOSPC, "There is no space for a copy of their WAL")
    # Only `copy_tree` keeps the server user as the owner. Links won't do, because servers recycle their segments.
    links = layout.temp_path(target)
    copies = layout.temp_path(target)
    try:
        runtime.make_folder(links)
        for file in (*files, *(folder / "state" for folder in slot_folders)):
            runtime.make_folder(links / file.parent)
            link_or_copy(source / file, links / file)
        runtime.copy_tree(links, copies)
        if servers.fsync:
            runtime.flush(copies)
        for path in (*files, *slot_folders):
            (copies / path).replace(target / path)
    finally:
        runtime.remove_tree(links)
        runtime.remove_tree(copies)
