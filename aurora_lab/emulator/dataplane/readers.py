"""Readers: made from the writer, brought back after another role, and pointed at a new writer."""

from __future__ import annotations

import logging
import re
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from time import sleep

from aurora_lab.emulator.dataplane.cluster_servers import Notes
from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD
from aurora_lab.emulator.dataplane.layout import STANDBY_SIGNAL, StartedInstance, is_storage
from aurora_lab.emulator.dataplane.log_copies import bring_log
from aurora_lab.emulator.dataplane.quorum import NAMES
from aurora_lab.emulator.dataplane.servers import Servers
from aurora_lab.emulator.dataplane.template import control_value
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
    NotTheWriterError,
)
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.emulator.runtime.patience import POLL_SECONDS, Patience, wait_until
from aurora_lab.emulator.runtime.ports import is_free

log = logging.getLogger(__name__)

STREAM_SECONDS = 8.0
"""How long a reader may do nothing before it streams; it takes some 20 ms. After that it is made again."""
TOGETHER_SECONDS = 0.5
"""How long after the last reader that has found a new writer the others are looked after one by one."""
_HAVE_REPLAYED = """
    SELECT application_name FROM pg_stat_replication
    WHERE usename = 'rdsrepladmin' AND state = 'streaming' AND replay_lsn >= %s::pg_lsn
"""
_IS_SENT_TO = (
    "SELECT pid FROM pg_stat_replication WHERE application_name = %s AND state IN ('catchup', 'streaming')"
)
_RECEIVES = """
    SELECT sender_host, sender_port FROM pg_stat_wal_receiver
    WHERE pg_last_wal_replay_lsn() >= %s::pg_lsn
"""
_IS_TOLD = "SELECT WHERE current_setting('primary_conninfo') = %s"
_REPLAYED = "SELECT pg_last_wal_replay_lsn()::text"
HOPELESS = re.compile(
    ".*(requested WAL segment .* has already been removed"
    "|forked off current database system timeline"
    "|requested starting point .* is not in this server's history"
    "|is ahead of the WAL flush position"
    "|is behind recovery timeline"
    "|database system identifier differs"
    "|recovery has paused).*"
)
"""Messages in a server's log that mean that it can never stream from its writer."""


def start_reader(servers: Servers, spec: InstanceSpec, writer: str) -> Notes:
    """Make an instance a reader that streams from the running writer, whatever it was before.

    Tried in this order, the quickest first: use the running server; start it on its data; rewind a former
    writer's data; copy the template, if the writer has all log since; copy the writer.

    Raises ServerStartError, NotReachableError, NotTheWriterError, ToolError.
    """
    name, layout = spec.name, servers.layout
    _check_writer(servers, name, writer)
    if not servers.can_read(layout.data(name)):
        servers.kill(name)  # Its data are from before an upgrade.
        servers.discard(layout.data(name))
    servers.adopt_spec(spec)
    servers.sweep(*layout.rubbish(layout.data(name)))
    if servers.find(name) is not None:
        try:
            servers.await_ready(name)
            if servers.in_recovery(name) and follow_running(servers, spec, writer):
                return ()
        except _WriterGoneError:
            raise
        except NotReachableError as error:
            _require_writer(servers, name, writer, error)  # Otherwise the reader hangs, or has just ended.
        servers.kill(name)
    if layout.data(name).exists() and not layout.is_standby(name):
        _rewind(servers, name, writer)
    if layout.data(name).exists() or _copy_template(servers, name, writer):
        try:
            return _start_and_stream(servers, spec, writer)
        except _WriterGoneError:
            raise
        except ClusterError as error:
            _require_writer(servers, name, writer, error)
            log.warning("%s It is made anew.", error)
            servers.kill(name)
        except ServerStartError as error:
            if not is_free("127.0.0.1", spec.port):
                raise
            log.warning("%s It is made anew.", error)
    _copy(servers, name, writer)
    return _start_and_stream(servers, spec, writer)


def follow_running(servers: Servers, spec: InstanceSpec, writer: str) -> bool:
    """Have a running reader stream from the writer without a restart; False if it can't follow that way."""
    name = spec.name
    said = _Log(servers.layout.log(name))
    if not point(servers, name, writer) or not _streams_soon(servers, name, writer, said):
        return False
    _let_lag(servers, name, servers.primary_conninfo(name, writer))
    return True


def point(servers: Servers, name: str, writer: str) -> bool:
    """Tell a running reader to stream from the writer, and don't wait; False if it needs a restart for that.

    Raises NotReachableError.
    """
    record = servers.layout.record(name)
    limits = record.limits if record is not None else {}
    floors = servers.layout.limits().now
    if any(limits.get(limit, 0) < value for limit, value in floors.items()):
        return False  # Only a restart can raise its limits; it would stop replaying.
    primary = servers.primary_conninfo(name, writer)
    changed = servers.write_configuration(servers.layout.data(name), name, primary=primary)
    # A region may have been killed between writing the file and having it read.
    if changed or not servers.sessions.rows(name, _IS_TOLD, primary):
        servers.need(name).reload()
    return True


def lead_over(servers: Servers, names: Collection[str], writer: str) -> set[str]:
    """Point running readers at a new writer, and wait for all together. Returns those that stream from it.

    Only the writer is asked, and for one position: log that is written for each reader goes to all the others, too.
    No error is raised, because `start_reader` meets the same one, and deals with it.
    """
    told: set[str] = set()
    streaming: set[str] = set()
    for name in names:
        with suppress(ClusterError):
            if point(servers, name, writer):
                told.add(name)
    if not told:
        return set()
    try:
        ((reached,),) = servers.sessions.rows(writer, servers.end_of_log())

        def all_stream() -> bool:
            streaming.update(name for (name,) in servers.sessions.rows(writer, _HAVE_REPLAYED, reached))
            return told <= streaming

        wait_until(all_stream, TOGETHER_SECONDS, 4 * POLL_SECONDS, lambda: len(streaming))
        for name in told & streaming:
            _let_lag(servers, name, servers.primary_conninfo(name, writer))
    except ClusterError:
        return set()
    return told & streaming


def let_go(servers: Servers, but: Collection[str]) -> None:
    """Have the running readers stop following their writer, which is about to be replaced. They stay open.

    Each would start a process ten times a second to ask for it, and slow down the promotion.
    """
    for name in (record.spec.name for record in running_readers(servers) if record.spec.name not in but):
        servers.write_configuration(servers.layout.data(name), name)
        if (server := servers.find(name)) is not None:
            server.reload()


def running_readers(servers: Servers) -> list[StartedInstance]:
    layout = servers.layout
    names = [name for name in layout.names() if layout.is_standby(name) and not is_storage(name)]
    names = [name for name in names if servers.can_read(layout.data(name))]
    records = [layout.record(name) for name in names]
    return [record for record in records if record is not None and servers.find(record.spec.name) is not None]


def raise_limits(servers: Servers, limits: Mapping[str, int]) -> None:
    """Restart the readers whose limits are below `limits`, which the writer has or is about to have.

    Restartable: a file lists the readers to restart until all of them run again.
    """
    layout = servers.layout
    low = [
        record.spec.name
        for record in running_readers(servers)
        if any(record.limits.get(name, 0) < value for name, value in limits.items())
    ]
    # A reader that hasn't opened yet may wait for log of the writer, which waits for it here. It is stopped
    # now, and started later like any reader that doesn't run.
    for name in [name for name in low if not _is_open(servers, name)]:
        servers.stop(name)
        low.remove(name)
        layout.set_restarting([each for each in layout.restarting() if each != name])
    begun = layout.restarting()
    names = [*begun, *(name for name in low if name not in begun)]
    if not names:
        return
    layout.set_limits(limits)
    layout.set_restarting(names)
    for name in names:
        record = layout.record(name)
        if name in low:
            servers.stop(name)
        if record is not None and layout.is_standby(name) and servers.find(name) is None:
            servers.start(record.spec, reader=True)
    layout.set_restarting([])


def _is_open(servers: Servers, name: str) -> bool:
    """Whether a reader accepts connections, and so has all the log that its data need."""
    try:
        servers.in_recovery(name)
    except NotReachableError:
        return False
    return True


def lead(servers: Servers, writer: str) -> None:
    """Point the running readers at their writer; nothing changes for those that follow it already."""
    for record in running_readers(servers):
        name = record.spec.name
        primary = servers.primary_conninfo(name, writer)
        servers.write_configuration(servers.layout.data(name), name, primary=primary, lagging=True)
        server = servers.find(name)
        if server is not None:
            server.reload()


def _start_and_stream(servers: Servers, spec: InstanceSpec, writer: str) -> Notes:
    """Start a standby and wait until it streams. Raises ServerStartError, ClusterError."""
    said = _Log(servers.layout.log(spec.name))
    primary = servers.primary_conninfo(spec.name, writer)
    try:
        notes = servers.start(spec, reader=True, primary=primary)
    except ServerStartError as error:
        if servers.find(writer) is not None:
            raise
        # Without the writer, a server may wait forever for the end of its base backup.
        message = f"The writer {writer} has died: {spec.name} waits for the next one."
        raise _WriterGoneError(message) from error
    if not _streams_soon(servers, spec.name, writer, said):
        raise ClusterError(f"{spec.identifier} has started but does not stream from {writer}.")
    _let_lag(servers, spec.name, primary)
    return notes


def _let_lag(servers: Servers, name: str, primary: str) -> None:
    """Apply the replica lag to a streaming reader. Earlier, it would also delay a change of timeline."""
    if servers.write_configuration(servers.layout.data(name), name, primary=primary, lagging=True):
        servers.reload(name)


def _streams_soon(servers: Servers, name: str, writer: str, said: _Log) -> bool:
    """Wait until a reader streams from the writer; False after a timeout, or if its log says it never will.

    Raises NotReachableError if one of the two has died.
    """
    source = servers.need(writer)
    host, port = source.peer_address
    # A new reader must have replayed the log up to here.
    try:
        ((reached,),) = servers.sessions.rows(
            writer, _REPLAYED if is_storage(writer) else servers.end_of_log()
        )
    except NotReachableError as error:
        raise _WriterGoneError(f"The writer {writer} does not answer: {name} waits for it.") from error

    def streams() -> bool:
        # The reader reports `streaming` as soon as it has connected, so the writer is asked, too.
        if not servers.sessions.rows(writer, _IS_SENT_TO, name):
            return False
        try:
            rows = servers.sessions.rows(name, _RECEIVES, reached)
        except NotReachableError as error:
            if WRONG_PASSWORD not in str(error):
                raise
            return False  # It has not yet replayed the administrator's password.
        return bool(rows) and tuple(rows[0]) == (host, port)

    def position() -> object:
        with suppress(ClusterError):
            return servers.sessions.rows(name, _REPLAYED)[0]
        return None

    why, patience = f"nothing has moved for {STREAM_SECONDS:g} s", Patience(STREAM_SECONDS)
    while not patience.ends(position):
        # Once is enough: streaming pauses for a moment when the reader reaches the writer's timeline.
        if streams():
            return True
        if not source.running():
            raise _WriterGoneError(f"The writer {writer} has died: {name} waits for the next one.")
        if hopeless := said.hopeless():
            why = hopeless
            break
        sleep(POLL_SECONDS)
    log.warning("%s does not stream from %s: %s", name, writer, why)
    return False


def _check_writer(servers: Servers, name: str, writer: str) -> None:
    state = servers.layout.writership()
    if state.writer != writer or state.successor is not None or name == writer:
        raise NotTheWriterError(
            f"{name} cannot read from {writer}: the writer is {state.writer or 'nobody'}"
            + (f", and {state.successor} is to become it." if state.successor else ".")
        )
    if not is_storage(writer) and servers.in_recovery(writer):
        raise NotTheWriterError(f"{name} cannot read from {writer}, which has not become the writer yet.")


def _require_writer(servers: Servers, name: str, writer: str, error: ClusterError) -> None:
    """Raise _WriterGoneError if the writer doesn't run: then the reader keeps its data, and waits."""
    server = servers.find(writer)
    if server is None or not server.running():
        raise _WriterGoneError(f"The writer {writer} has died: {name} waits for the next one.") from error


def _rewind(servers: Servers, name: str, writer: str) -> None:
    """Turn a former writer's data directory into a standby's: undo all that the new writer doesn't have.

    It has another name meanwhile, because an interrupted rewind leaves it unusable. If the rewind fails, the
    data directory is removed, and the caller makes a new one.
    """
    layout, runtime = servers.layout, servers.runtime
    # A rewind reads the new writer's control file, which names the new timeline only after a checkpoint.
    servers.sessions.rows(writer, "CHECKPOINT", seconds=60.0)
    rewinding = layout.new(layout.data(name))
    layout.data(name).rename(rewinding)
    # Its server is dead, but in a container another process may have its process id by now.
    (rewinding / "postmaster.pid").unlink(missing_ok=True)
    try:
        _recover(servers, rewinding)
        source = servers.admin_conninfo(writer)
        options = ("--no-sync", "--no-ensure-shutdown", "-D", str(rewinding), "--source-server", source)
        runtime.tool(layout.folder, "pg_rewind", *options)
    except ToolError as error:
        log.warning("%s cannot be rewound and is made anew: %s", name, error)
        runtime.remove_tree(rewinding)
        return
    runtime.write(rewinding / STANDBY_SIGNAL, "")
    servers.put(rewinding, layout.data(name))


def _recover(servers: Servers, data: Path) -> None:
    """Let a killed server finish its recovery. Raises ToolError.

    pg_rewind only does so with a server of its own minor version, and their packages may differ.
    """
    tool = partial(servers.runtime.tool, servers.layout.folder)
    control = tool("pg_controldata", "-D", str(data), env={"LC_ALL": "C"})
    if not control_value(control, "Database cluster state").startswith("shut down"):
        tool("postgres", "--single", "-F", "-D", str(data), "template1")


def _copy_template(servers: Servers, name: str, writer: str) -> bool:
    """Make a reader's data directory from the volume's template; False if the writer lacks log since then.

    In a young cluster that is several times faster than a base backup. Raises ToolError.
    """
    layout, runtime = servers.layout, servers.runtime
    birth = layout.birth()
    if birth is None or not birth.first_log or not birth.template.is_dir():
        return False
    if not (layout.data(writer) / "pg_wal" / birth.first_log).exists():
        return False
    copying = layout.new(layout.data(name))
    if birth.template == servers.template.ensure():
        servers.template.copy(copying)
    else:
        runtime.copy_tree(birth.template, copying)
    runtime.write(copying / STANDBY_SIGNAL, "")
    servers.put(copying, layout.data(name))
    return True


def _copy(servers: Servers, name: str, writer: str) -> None:
    """Make a reader's data directory by a base backup of the writer. Raises ToolError.

    The old data stay until the copy is complete: if the writer dies meanwhile, no other server may have them.
    """
    layout, runtime = servers.layout, servers.runtime
    copying = layout.new(layout.data(name))
    source = servers.primary_conninfo(name, writer)
    options = ["--checkpoint=fast", "--wal-method=stream", "--no-sync", "--no-manifest"]
    try:
        runtime.tool(layout.folder, "pg_basebackup", "-D", str(copying), "-d", source, *options)
        nodes = [layout.volume / "nodes" / node for node in NAMES]
        bring_log(runtime, layout.data(writer) / "pg_wal", copying / "pg_wal", nodes)
        runtime.write(copying / STANDBY_SIGNAL, "")
    except ToolError:
        runtime.remove_tree(copying)
        raise
    data, doomed = layout.data(name), layout.new(layout.data(name))
    if data.exists():
        data.rename(doomed)
    servers.put(copying, data)
    runtime.remove_tree(doomed)


class _WriterGoneError(NotReachableError):
    """The reader has no writer to stream from, which isn't its own fault."""


class _Log:
    """A server's log from now on."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            self._from = path.stat().st_size
        except OSError:
            self._from = 0

    def hopeless(self) -> str | None:
        """The line that says that the server can never stream; None if there is none."""
        try:
            with self._path.open("rb") as file:
                file.seek(self._from)
                found = HOPELESS.search(file.read().decode("utf-8", "replace"))
        except OSError:
            return None
        return found[0] if found else None
