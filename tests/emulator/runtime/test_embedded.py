"""Tests the embedded runtime's failures and cleanup, with scripts and idle processes in place of PostgreSQL."""

import os
import signal
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from aurora_lab.common.cancellation import Cancelled, cancellable
from aurora_lab.emulator.runtime import cancellation, ownership, processes
from aurora_lab.emulator.runtime.base import (
    BackgroundToolSpec,
    ServerSpec,
    ServerStartError,
    ToolError,
    kill_servers_below,
)
from aurora_lab.emulator.runtime.binaries import Binaries
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from support.fakes.processes import idle_process, run_servers_as_current_user, write_script
from support.waiting import eventually


@pytest.fixture
def embedded(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> EmbeddedRuntime:
    run_servers_as_current_user(monkeypatch)
    write_script(tmp_path / "bin/postgres", "exec sleep 60")
    return EmbeddedRuntime(Binaries(tmp_path / "bin", "17.10", "a test", {}))


@pytest.fixture
def spec(tmp_path: Path) -> ServerSpec:
    (tmp_path / "data").mkdir()
    return ServerSpec("db-one", tmp_path, tmp_path / "data", 6001)


def test_server_that_never_gets_ready_is_reported_with_its_log(
    embedded: EmbeddedRuntime, spec: ServerSpec
) -> None:
    spec.log_file.write_text("".join(f" line {number}\n" for number in range(8)))
    with pytest.raises(
        ServerStartError, match=r"db-one did not accept connections within 0 s.* with: line 2 / .* 7$"
    ):
        embedded.start(spec, 0.0)


def test_what_cannot_be_spawned_is_reported(embedded: EmbeddedRuntime, spec: ServerSpec) -> None:
    spec.log_file.mkdir()
    with pytest.raises(ServerStartError, match=r"db-one could not be started: .*Is a directory"):
        embedded.start(spec)
    for tool, cause in (("postgres", "Is a directory"), ("pg_receivewal", "no PostgreSQL tool")):
        with pytest.raises(ToolError, match=f"{tool} could not be run: .*{cause}"):
            embedded.start_background_tool(BackgroundToolSpec("a", spec.root, spec.data, (tool,)))


def test_orphans_are_described_by_their_command_lines(embedded: EmbeddedRuntime, spec: ServerSpec) -> None:
    with (
        idle_process("postgres", *spec.postgres_arguments("*")) as named,
        idle_process("postgres", "-D", str(spec.root / "bare")) as bare,
    ):
        assert [each.spec for each in embedded.find_orphans(spec.root, ["bare"])] == [spec]
        orphans = embedded.find_orphans(spec.root, ["db-one"])
        assert [each.spec for each in orphans] == [
            replace(spec, name="bare", data=spec.root / "bare", port=0)
        ]
        kill_servers_below(embedded, spec.root)
        assert named.wait(60) == bare.wait(60) == -signal.SIGKILL


def test_search_for_orphans_kills_a_dead_regions_tool(embedded: EmbeddedRuntime, spec: ServerSpec) -> None:
    environment = {ownership.OWNER_VARIABLE: processes.current_owner_id() + "0"}
    with idle_process(
        str(spec.root / "bin/initdb"), "-D", str(spec.data), cwd=spec.root, env=environment
    ) as tool:
        assert embedded.find_orphans(spec.root, ()) == []
        assert tool.poll() == -signal.SIGKILL


def test_activity_marker_changes_with_a_wal_write_or_a_freeze(
    embedded: EmbeddedRuntime, spec: ServerSpec
) -> None:
    with idle_process("postgres", "-D", str(spec.data)) as process:
        (server,) = embedded.find_orphans(spec.root, ())
        assert server.activity_marker() is None
        (spec.data / "pg_wal").mkdir()
        assert server.activity_marker() == ([process.pid], False, 0)
        for seconds in (2, 1):
            (spec.data / f"pg_wal/{seconds}").touch()
            os.utime(spec.data / f"pg_wal/{seconds}", (seconds, seconds))
        server.freeze()
        assert server.activity_marker() == ([process.pid], True, 2 * 10**9)


def test_killed_tool_fails_although_its_child_keeps_the_pipes_open(
    embedded: EmbeddedRuntime, tmp_path: Path
) -> None:
    write_script(tmp_path / "bin/pg_basebackup", "sleep 600 & echo gone >&2; kill -9 $$")
    with pytest.raises(ToolError, match="pg_basebackup failed: gone"):
        embedded.run_tool(tmp_path, "pg_basebackup", seconds=60)


def test_cancelled_step_kills_its_tool(embedded: EmbeddedRuntime, tmp_path: Path) -> None:
    write_script(tmp_path / "bin/pg_basebackup", "echo $$ > pid.new; mv pid.new pid; exec sleep 600")
    with pytest.raises(Cancelled), cancellable((tmp_path / "pid").exists):
        embedded.run_tool(tmp_path, "pg_basebackup", seconds=60)
    with pytest.raises(ProcessLookupError):
        os.kill(int((tmp_path / "pid").read_text(encoding="ascii")), 0)


def test_cancelled_step_kills_the_server_that_it_starts(
    embedded: EmbeddedRuntime, spec: ServerSpec, tmp_path: Path
) -> None:
    pid = tmp_path / "pid"
    write_script(tmp_path / "bin/postgres", f"echo $$ > {pid}.new; mv {pid}.new {pid}; exec sleep 600")
    with pytest.raises(Cancelled), cancellable(pid.exists):
        embedded.start(spec)
    eventually(lambda: not psutil.pid_exists(int(pid.read_text(encoding="ascii"))), "the server has exited")


def test_cancellation_kills_only_the_servers_and_tools_on_a_path(
    embedded: EmbeddedRuntime, tmp_path: Path
) -> None:
    with (
        idle_process("postgres", "-D", f"{tmp_path}/seed.new-1") as server,
        idle_process("cp", "-a", f"{tmp_path}/seed.new-2") as tool,
        idle_process("postgres", "-D", f"{tmp_path}/other") as other,
    ):
        cancellation.kill_processes_on_path(embedded, tmp_path / "seed")
        assert (server.wait(60), tool.wait(60), other.poll()) == (-signal.SIGKILL, -signal.SIGKILL, None)
