"""Tests that both runtimes start, find, freeze and stop servers in the same way."""

import json
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

import psutil
import psycopg
import pytest

import docker
from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.container_server import ContainerServer
from support.commands import run_command
from support.live.region import eventually
from support.live.servers import (
    INITDB_OPTIONS,
    LEARNER_VARIABLES,
    ServerFactory,
    SharedServer,
    connect,
    query_value,
)

pytestmark = [pytest.mark.extended, pytest.mark.user]

FIND_AND_STOP_SCRIPT = """
import json, sys
from pathlib import Path
from aurora_lab.emulator.runtime.base import ServerSpec
from aurora_lab.emulator.runtime.select import select_runtime

name, home, spec = sys.argv[1], Path(sys.argv[2]), json.loads(sys.argv[3])
runtime, _ = select_runtime(name, home)
server = runtime.find(ServerSpec(spec["name"], Path(spec["root"]), Path(spec["data"]), 1))
print(json.dumps([server.is_running(), *server.address]), flush=True)
sys.stdin.readline()
server.stop()
runtime.close()
"""


def test_started_server_has_data_directory_name_and_port_of_its_spec(server_factory: ServerFactory) -> None:
    spec = server_factory.spec("new")
    server_factory.runtime.run_tool(server_factory.root, "initdb", "-D", str(spec.data), *INITDB_OPTIONS)
    server_factory.runtime.write(spec.data / "pg_hba.conf", "host all all all trust\n")
    server = server_factory.runtime.start(spec)
    assert server.is_running()
    assert server.address == ("127.0.0.1", spec.port)
    assert query_value(server, "SHOW data_directory") == str(spec.data)
    assert query_value(server, "SHOW cluster_name") == spec.name
    assert query_value(server, "SELECT inet_server_port()") == spec.port
    assert str(query_value(server, "SHOW server_version")).split()[0] == server_factory.runtime.version()


def test_other_process_can_find_and_stop_server(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server = server_factory.runtime.start(spec)
    spec_json = json.dumps({"name": spec.name, "root": str(spec.root), "data": str(spec.data)})
    command = [
        sys.executable,
        "-c",
        FIND_AND_STOP_SCRIPT,
        server_factory.runtime.name,
        str(server_factory.home),
        spec_json,
    ]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        assert json.loads(process.stdout.readline()) == [True, "127.0.0.1", spec.port]
        process.stdin.write("\n")
        process.stdin.close()
        assert process.wait(30) == 0
    assert server.wait(10)
    assert not server.is_running()
    assert server_factory.runtime.find(spec) is None


def test_start_adopts_running_server_without_restart(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    first = server_factory.runtime.start(spec)
    with connect(first) as connection:
        second = server_factory.runtime.start(ServerSpec(spec.name, spec.root, spec.data, find_free_port()))
        assert second.address == first.address
        assert connection.execute("SELECT 1").fetchone() == (1,)


def test_only_immediate_stop_causes_crash_recovery(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    for mode, recovers in (("smart", False), ("fast", False), ("immediate", True)):
        server = server_factory.runtime.start(spec)
        server.stop(mode)
        assert not server.is_running(), mode
        assert server.wait(0)
        spec.log_file.unlink()
        server_factory.runtime.start(spec).stop()
        assert ("automatic recovery in progress" in spec.log_file.read_text()) is recovers, mode


def test_unknown_stop_mode_raises_and_leaves_server_running(shared_server: SharedServer) -> None:
    with pytest.raises(ValueError, match="use smart, fast or immediate"):
        shared_server.server.stop("soon")
    assert query_value(shared_server.server, "SELECT 1") == 1


def test_stop_kills_server_after_timeout(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    with connect(server):  # a smart shutdown waits for this session
        started = time.monotonic()
        server.stop("smart", seconds=0.3)
        assert 0.3 <= time.monotonic() - started < 15
    assert not server.is_running()


@pytest.mark.parametrize("frozen", [False, True], ids=["running", "frozen"])
def test_kill_leaves_no_process_or_shared_memory_and_keeps_commits(
    server_factory: ServerFactory, frozen: bool
) -> None:
    spec = server_factory.prepare_primary()
    server = server_factory.runtime.start(spec)
    query_value(server, "CREATE TABLE kept AS SELECT 42 AS answer")
    pid_file = (spec.data / "postmaster.pid").read_text().splitlines()
    segment = int(pid_file[6].split()[1])
    if server_factory.runtime.name == "embedded":
        assert segment in shared_memory_ids()
    if frozen:
        server.freeze()
        server.freeze()  # idempotent
    server.kill()
    assert not server.is_running()
    assert server_factory.runtime.find(spec) is None
    assert list(processes.find_postmasters(spec.data)) == []
    if server_factory.runtime.name == "embedded":
        eventually(lambda: not psutil.pid_exists(int(pid_file[0])), "the killed server has been reaped", 5)
        assert segment not in shared_memory_ids()
    server.kill()  # idempotent
    assert query_value(server_factory.runtime.start(spec), "SELECT answer FROM kept") == 42


def test_stop_of_frozen_server_does_not_wait_for_timeout(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    server.freeze()
    started = time.monotonic()
    server.stop(seconds=60)
    assert time.monotonic() - started < 20
    assert not server.is_running()


def test_frozen_server_blocks_queries_until_thawed(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    with connect(server) as connection:
        server.freeze()
        assert server.is_running()
        rows: list[object] = []
        query = threading.Thread(target=lambda: rows.append(connection.execute("SELECT 7").fetchone()))
        query.start()
        query.join(0.3)
        assert query.is_alive(), "a frozen server answered"
        with pytest.raises(psycopg.OperationalError, match="timeout"):
            psycopg.connect(hostaddr="127.0.0.1", port=server.address[1], user="x", connect_timeout=2)
        server.thaw()
        query.join(20)
        assert rows == [(7,)]
    assert query_value(server, "SELECT 8") == 8


def test_wait_blocks_until_server_exits(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    assert not server.wait(0.1)
    ended: list[bool] = []
    waiter = threading.Thread(target=lambda: ended.append(server.wait(60)))
    waiter.start()
    server.kill()
    waiter.join(20)
    assert ended == [True]
    assert server.memory_bytes() == 0


def test_server_can_be_started_after_postmaster_is_killed_externally(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server = server_factory.runtime.start(spec)
    postmasters = [main for main, _ in processes.find_postmasters(spec.data)]
    if not postmasters:
        pytest.skip("the container engine's processes aren't visible from here")
    postmasters[0].kill()
    assert server.wait(20)
    assert not server.is_running()
    assert query_value(server_factory.runtime.start(spec), "SELECT 1") == 1


def test_find_orphans_returns_only_unknown_servers_under_root(
    server_factory: ServerFactory, server_folder: Path
) -> None:
    known = server_factory.runtime.start(server_factory.prepare_primary("known"))
    unknown = server_factory.runtime.start(server_factory.prepare_primary("stray"))
    other = server_folder / "other"
    server_factory.runtime.make_folder(other)
    assert server_factory.runtime.find_orphans(other, ()) == []
    (orphan,) = server_factory.runtime.find_orphans(server_factory.root, {known.spec.name})
    assert orphan.spec.name == unknown.spec.name
    assert orphan.spec.data == unknown.spec.data
    assert orphan.address == unknown.address
    orphan.kill()
    assert not unknown.is_running()
    assert known.is_running()


def test_start_on_used_port_raises_error_naming_port(server_factory: ServerFactory) -> None:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        spec = server_factory.prepare_primary()
        spec = ServerSpec(spec.name, spec.root, spec.data, listener.getsockname()[1])
        with pytest.raises(
            ServerStartError, match=rf"port {spec.port} of 127.0.0.1 is taken by another program"
        ):
            server_factory.runtime.start(spec)
    assert query_value(server_factory.runtime.start(spec), "SELECT 1") == 1


def test_invalid_configuration_raises_start_error_quoting_server_log(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server_factory.runtime.write(spec.data / "postgresql.conf", "work_mem = plenty\n")
    with pytest.raises(
        ServerStartError, match=r"exited during startup.*invalid value for parameter .work_mem."
    ) as caught:
        server_factory.runtime.start(spec)
    assert str(spec.log_file) in str(caught.value)
    assert "\n" not in str(caught.value)


def test_spec_settings_reach_server_including_special_characters(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    settings = {"work_mem": "7MB", "log_line_prefix": 'it\'s %m "$HOME" ', "cluster_name": "mine"}
    server = server_factory.runtime.start(ServerSpec(spec.name, spec.root, spec.data, spec.port, settings))
    for name, value in settings.items():
        assert query_value(server, f"SHOW {name}") == value


def test_memory_bytes_includes_backend_processes(shared_server: SharedServer) -> None:
    idle = shared_server.server.memory_bytes()
    assert 3_000_000 < idle < 300_000_000
    with connect(shared_server.server) as session:
        session.execute("SET work_mem = '100MB'")
        session.execute(
            "DECLARE big CURSOR WITH HOLD FOR SELECT repeat('x', 1000) FROM generate_series(1, 40000)"
        )
        assert shared_server.server.memory_bytes() > idle + 20_000_000


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports the CPU time of exited children")
def test_cpu_seconds_includes_exited_backend_processes(shared_server: SharedServer) -> None:
    before = shared_server.server.cpu_seconds()
    query_value(shared_server.server, "SELECT count(*) FROM generate_series(1, 3000000)")
    # An exited process counts once its parent has reaped it.
    used = eventually(
        lambda: (seen := shared_server.server.cpu_seconds()) > before + 0.05 and seen,
        "the exited backend's CPU time is counted",
    )
    assert used < before + 20


def test_resource_limits_apply_only_to_running_containers(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    limited = server.set_resource_limits(0.5, 1 << 30)
    assert limited == (server_factory.runtime.name == "containers")
    assert query_value(server, "SELECT 1") == 1
    if isinstance(server, ContainerServer):
        engine = docker.from_env()
        try:
            host = engine.api.inspect_container(server.identifier)["HostConfig"]
        finally:
            engine.close()
        assert (host["CpuQuota"] / host["CpuPeriod"], host["Memory"]) == (0.5, 1 << 30)
    server.kill()
    eventually(lambda: not server.set_resource_limits(0.5, 1 << 30), "the container is removed")


def test_reload_applies_changed_configuration(shared_server: SharedServer) -> None:
    server, runtime = shared_server.server, shared_server.factory.runtime
    configuration = server.spec.data / "postgresql.conf"
    runtime.write(configuration, configuration.read_text() + "work_mem = 9MB\n")
    assert query_value(server, "SHOW work_mem") != "9MB"
    server.reload()
    eventually(lambda: query_value(server, "SHOW work_mem") == "9MB", "the new setting is in effect")


def test_server_does_not_inherit_learner_environment_variables(shared_server: SharedServer) -> None:
    with connect(shared_server.server) as session:
        session.execute("CREATE TEMPORARY TABLE seen (line text)")
        session.execute("COPY seen FROM PROGRAM 'env'")
        environment = dict(row[0].partition("=")[::2] for row in session.execute("SELECT line FROM seen"))
    assert not LEARNER_VARIABLES.keys() & environment.keys()
    assert environment["HOME"] == str(shared_server.factory.root)


def shared_memory_ids() -> list[int]:
    """Parse `ipcs`, whose lines begin with the key on Linux, and with `m` on macOS."""
    lines = run_command(["ipcs", "-m"], timeout=20, check=True).stdout.splitlines()
    return [int(line.split()[1]) for line in lines if line.startswith(("0x", "m "))]
