"""Tests that both runtimes run tools, manage files and connect servers in the same way."""

import os
import signal
import stat
import subprocess
import sys
import time
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.emulator.runtime.files import ServerFiles
from support.live.region import eventually
from support.live.servers import USER, ServerFactory, SharedServer, query_value

pytestmark = [pytest.mark.extended, pytest.mark.user]

RUN_TOOL_SCRIPT = """
import sys
from pathlib import Path
from aurora_lab.emulator.runtime.select import select_runtime

runtime, _ = select_runtime(sys.argv[1], Path(sys.argv[2]))
runtime.run_tool(Path(sys.argv[3]), *sys.argv[4:])
"""


def test_standby_replicates_from_primary_over_peer_address(server_factory: ServerFactory) -> None:
    primary = server_factory.runtime.start(server_factory.prepare_primary())
    standby = server_factory.runtime.start(server_factory.prepare_standby(primary))
    assert query_value(standby, "SELECT pg_is_in_recovery()") is True
    query_value(primary, "CREATE TABLE told AS SELECT 'news' AS word")
    eventually(
        lambda: query_value(standby, "SELECT to_regclass('told')"), "the table has reached the standby"
    )
    assert query_value(standby, "SELECT word FROM told") == "news"
    # The standby's application_name is its server name.
    assert query_value(primary, "SELECT application_name FROM pg_stat_replication") == standby.spec.name


def test_start_of_inconsistent_standby_times_out_and_stops_it(server_factory: ServerFactory) -> None:
    primary = server_factory.runtime.start(server_factory.prepare_primary())
    spec = server_factory.prepare_standby(primary, "b", "--wal-method=none")
    primary.stop()
    for segment in (spec.data / "pg_wal").glob("0*"):
        segment.unlink()
    with pytest.raises(ServerStartError, match=r"did not accept connections within 0\.5 s and was stopped"):
        server_factory.runtime.start(spec, seconds=0.5)
    assert server_factory.runtime.find(spec) is None


def test_pg_rewind_turns_killed_primary_into_streaming_standby(server_factory: ServerFactory) -> None:
    first = server_factory.prepare_primary()
    configuration = first.data / "postgresql.conf"
    text = configuration.read_text() + "wal_log_hints = on\nwal_keep_size = 64MB\n"
    server_factory.runtime.write(configuration, text)
    old = server_factory.runtime.start(first)
    new = server_factory.runtime.start(server_factory.prepare_standby(old))
    query_value(new, "SELECT pg_promote(true)")
    query_value(new, "CHECKPOINT")
    query_value(old, "CREATE TABLE lost ()")
    old.kill()
    host, port = new.peer_address
    source = f"host={host} port={port} user={USER} dbname=postgres"
    server_factory.runtime.run_tool(
        server_factory.root, "pg_rewind", "-D", str(first.data), f"--source-server={source}", "--no-sync"
    )
    server_factory.runtime.write(first.data / "postgresql.auto.conf", f"primary_conninfo = '{source}'\n")
    server_factory.runtime.write(first.data / "standby.signal", "")
    rewound = server_factory.runtime.start(first)
    assert query_value(rewound, "SELECT to_regclass('lost')") is None
    eventually(
        lambda: query_value(new, "SELECT count(*) FROM pg_stat_replication") == 1,
        "the old primary is streaming",
    )


def test_failing_or_missing_tool_raises_tool_error_with_cause(server_factory: ServerFactory) -> None:
    with pytest.raises(ToolError, match=r"^pg_controldata failed: .*could not open file.*No such file"):
        server_factory.runtime.run_tool(
            server_factory.root, "pg_controldata", str(server_factory.root / "missing")
        )
    with pytest.raises(ToolError, match="pg_nonsense"):
        server_factory.runtime.run_tool(server_factory.root, "pg_nonsense")
    with pytest.raises(ToolError, match=r"No such file or directory"):
        server_factory.runtime.run_tool(server_factory.root / "missing", "psql", "--version")


def test_tool_is_killed_at_timeout(shared_server: SharedServer) -> None:
    root, (host, port) = shared_server.factory.root, shared_server.server.peer_address
    started = time.monotonic()
    with pytest.raises(ToolError, match=r"pg_receivewal did not finish within 0\.5 s and was stopped"):
        shared_server.factory.runtime.run_tool(
            root, *("pg_receivewal", "-h", host, "-p", str(port), "-U", USER, "-D", str(root)), seconds=0.5
        )
    assert time.monotonic() - started < 15
    sessions = "SELECT count(*) FROM pg_stat_replication"
    eventually(lambda: query_value(shared_server.server, sessions) == 0, "the tool's session has ended")


def test_tool_uses_passed_environment_instead_of_inherited_one(
    shared_server: SharedServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGUSER", "the-learner")
    host, port = shared_server.server.peer_address
    command = ("psql", "-XAt", "-h", host, "-p", str(port), "-c", "SELECT current_user", "postgres")
    assert (
        shared_server.factory.runtime.run_tool(shared_server.factory.root, *command, env={"PGUSER": USER})
        == f"{USER}\n"
    )


def test_find_orphans_kills_tool_only_after_its_parent_dies(server_factory: ServerFactory) -> None:
    primary = server_factory.runtime.start(server_factory.prepare_primary())
    host, port = primary.peer_address
    tool = ("pg_receivewal", "-h", host, "-p", str(port), "-U", USER, "-D", str(server_factory.root))
    command = [
        sys.executable,
        "-c",
        RUN_TOOL_SCRIPT,
        server_factory.runtime.name,
        str(server_factory.home),
        str(server_factory.root),
        *tool,
    ]
    with subprocess.Popen(command, start_new_session=True) as parent:
        streaming = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
        eventually(lambda: query_value(primary, streaming) == 1, "the tool is streaming", 30)
        assert server_factory.runtime.find_orphans(server_factory.root, {primary.spec.name}) == []
        assert query_value(primary, streaming) == 1, "the tool must not be killed while its parent is alive"
        os.kill(parent.pid, signal.SIGKILL)
        parent.wait(10)
        assert query_value(primary, streaming) == 1, "the tool must outlive its parent for this test"
        server_factory.runtime.find_orphans(server_factory.root, {primary.spec.name})
        eventually(lambda: query_value(primary, streaming) == 0, "the tool has exited", 10)


def test_written_and_copied_files_are_private_to_server_user(server_factory: ServerFactory) -> None:
    runtime, folder = server_factory.runtime, server_factory.root / "deep" / "folder"
    runtime.make_folder(folder)
    runtime.make_folder(folder)
    runtime.write(folder / "note", "old")
    runtime.write(folder / "note", "new: ä")
    (folder / "link").symlink_to("note")
    runtime.copy_tree(folder, server_factory.root / "copy")
    owner = 65534 if os.geteuid() == 0 else os.geteuid()
    for path in (
        server_factory.root,
        folder.parent,
        folder,
        folder / "note",
        server_factory.root / "copy",
        server_factory.root / "copy" / "note",
    ):
        file_stat = path.stat()
        assert file_stat.st_uid == owner, path
        assert stat.S_IMODE(file_stat.st_mode) == (0o700 if path.is_dir() else 0o600), path
    assert (server_factory.root / "copy" / "note").read_text(encoding="utf-8") == "new: ä"
    assert (server_factory.root / "copy" / "link").readlink() == Path("note")
    assert sorted(path.name for path in folder.iterdir()) == ["link", "note"]
    with pytest.raises(ToolError, match="already exists"):
        runtime.copy_tree(folder, server_factory.root / "copy")
    runtime.remove_tree(folder)
    runtime.remove_tree(folder)
    assert not folder.exists()


def test_copy_tree_without_gnu_cp_preserves_owners_and_modes(
    server_factory: ServerFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """macOS and Alpine have no GNU cp."""
    inner = server_factory.root / "data" / "global"
    server_factory.runtime.make_folder(inner)
    server_factory.runtime.write(inner / "pg_control", "state")
    monkeypatch.setattr(ServerFiles, "_copy_with_cp", lambda *_: False)
    server_factory.runtime.copy_tree(server_factory.root / "data", server_factory.root / "copy")
    for path in (server_factory.root / "data", *(server_factory.root / "data").rglob("*")):
        copied = (server_factory.root / "copy" / path.relative_to(server_factory.root / "data")).stat()
        assert (copied.st_uid, copied.st_mode) == (path.stat().st_uid, path.stat().st_mode), path


def test_copy_tree_of_missing_source_raises_and_creates_no_destination(server_factory: ServerFactory) -> None:
    with pytest.raises(ToolError, match="could not copy"):
        server_factory.runtime.copy_tree(server_factory.root / "missing", server_factory.root / "copy")
    assert not (server_factory.root / "copy").exists()


def test_tool_can_write_to_removed_and_recreated_folder(server_factory: ServerFactory) -> None:
    folder = server_factory.root.parent / "again"
    for _ in range(2):
        server_factory.runtime.make_folder(folder)
        server_factory.runtime.run_tool(
            folder, "initdb", "-D", str(folder / "data"), "-U", USER, "--no-locale", "--no-sync"
        )
        assert (folder / "data" / "PG_VERSION").is_file()
        server_factory.runtime.remove_tree(folder)
