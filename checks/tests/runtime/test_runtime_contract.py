"""Both runtimes keep the same contract: starting, finding, ending servers."""

from __future__ import annotations

import json
import os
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
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.container_server import ContainerServer
from aurora_lab.emulator.runtime.ports import find_free_port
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

pytestmark = pytest.mark.user

FIND_AND_STOP = """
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


def test_a_server_that_initdb_made_answers_and_names_itself(server_factory: ServerFactory) -> None:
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


def test_another_process_finds_a_server_and_ends_it(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server = server_factory.runtime.start(spec)
    described = json.dumps({"name": spec.name, "root": str(spec.root), "data": str(spec.data)})
    call = [
        sys.executable,
        "-c",
        FIND_AND_STOP,
        server_factory.runtime.name,
        str(server_factory.home),
        described,
    ]
    with subprocess.Popen(call, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as other:
        assert other.stdin is not None
        assert other.stdout is not None
        assert json.loads(other.stdout.readline()) == [True, "127.0.0.1", spec.port]
        other.stdin.write("\n")
        other.stdin.close()
        assert other.wait(30) == 0
    assert server.wait(10)
    assert not server.is_running()
    assert server_factory.runtime.find(spec) is None


def test_starting_a_running_server_takes_it_as_it_is(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    first = server_factory.runtime.start(spec)
    with connect(first) as connection:
        second = server_factory.runtime.start(ServerSpec(spec.name, spec.root, spec.data, find_free_port()))
        assert second.address == first.address
        assert connection.execute("SELECT 1").fetchone() == (1,)


def test_stop_modes(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    for mode, recovers in (("smart", False), ("fast", False), ("immediate", True)):
        server = server_factory.runtime.start(spec)
        server.stop(mode)
        assert not server.is_running(), mode
        assert server.wait(0)
        spec.log_file.unlink()
        server_factory.runtime.start(spec).stop()
        assert ("automatic recovery in progress" in spec.log_file.read_text()) is recovers, mode


def test_an_unknown_stop_mode_is_refused_and_stops_nothing(shared_server: SharedServer) -> None:
    with pytest.raises(ValueError, match="use smart, fast or immediate"):
        shared_server.server.stop("soon")
    assert query_value(shared_server.server, "SELECT 1") == 1


def test_stop_kills_what_does_not_stop_in_time(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    with connect(server):  # a smart shutdown waits for this session
        began = time.monotonic()
        server.stop("smart", seconds=0.3)
        assert 0.3 <= time.monotonic() - began < 15
    assert not server.is_running()


@pytest.mark.parametrize("frozen", [False, True], ids=["running", "frozen"])
def test_kill_leaves_no_process_and_loses_no_commit(server_factory: ServerFactory, frozen: bool) -> None:
    spec = server_factory.prepare_primary()
    others = zombies()  # of other tests' processes
    server = server_factory.runtime.start(spec)
    query_value(server, "CREATE TABLE kept AS SELECT 42 AS answer")
    segment = processes.read_pid_file(spec.data).shmem_id
    if server_factory.runtime.name == "embedded":
        assert segment in shared_memory()
    if frozen:
        server.freeze()
        server.freeze()  # twice does no harm
    server.kill()
    assert not server.is_running()
    assert server_factory.runtime.find(spec) is None
    assert list(processes.find_postmasters(spec.data)) == []
    if server_factory.runtime.name == "embedded":
        eventually(lambda: set(zombies()) <= set(others), "it has been reaped", 5)
        assert segment not in shared_memory()
    server.kill()  # twice does no harm
    assert query_value(server_factory.runtime.start(spec), "SELECT answer FROM kept") == 42


def test_stopping_a_frozen_server_ends_it_at_once(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    server.freeze()
    began = time.monotonic()
    server.stop(seconds=60)
    assert time.monotonic() - began < 20
    assert not server.is_running()


def test_a_frozen_server_hangs_and_a_thawed_one_goes_on(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    with connect(server) as connection:
        server.freeze()
        assert server.is_running()
        answers: list[object] = []
        query = threading.Thread(target=lambda: answers.append(connection.execute("SELECT 7").fetchone()))
        query.start()
        query.join(0.3)
        assert query.is_alive(), "a frozen server answered"
        with pytest.raises(psycopg.OperationalError, match="timeout"):
            psycopg.connect(hostaddr="127.0.0.1", port=server.address[1], user="x", connect_timeout=2)
        server.thaw()
        query.join(20)
        assert answers == [(7,)]
    assert query_value(server, "SELECT 8") == 8


def test_wait_returns_when_the_server_ends_and_not_before(server_factory: ServerFactory) -> None:
    server = server_factory.runtime.start(server_factory.prepare_primary())
    assert not server.wait(0.1)
    ended: list[bool] = []
    waiter = threading.Thread(target=lambda: ended.append(server.wait(60)))
    waiter.start()
    server.kill()
    waiter.join(20)
    assert ended == [True]
    assert server.memory_bytes() == 0


def test_a_server_whose_main_process_somebody_killed_can_start_again(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server = server_factory.runtime.start(spec)
    mains = [main for main, _ in processes.find_postmasters(spec.data)]
    if not mains:
        pytest.skip("the engine's processes are not in sight from here")
    mains[0].kill()
    assert server.wait(20)
    assert not server.is_running()
    assert query_value(server_factory.runtime.start(spec), "SELECT 1") == 1


def test_strays_are_the_servers_that_nobody_knows(server_factory: ServerFactory, server_folder: Path) -> None:
    known = server_factory.runtime.start(server_factory.prepare_primary("known"))
    stray = server_factory.runtime.start(server_factory.prepare_primary("stray"))
    other = server_folder / "other"
    server_factory.runtime.make_folder(other)
    assert server_factory.runtime.find_orphans(other, ()) == []
    (found,) = server_factory.runtime.find_orphans(server_factory.root, {known.spec.name})
    assert found.spec.name == stray.spec.name
    assert found.spec.data == stray.spec.data
    assert found.address == stray.address
    found.kill()
    assert not stray.is_running()
    assert known.is_running()


def test_a_taken_port_is_named(server_factory: ServerFactory) -> None:
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        spec = server_factory.prepare_primary()
        spec = ServerSpec(spec.name, spec.root, spec.data, taken.getsockname()[1])
        with pytest.raises(
            ServerStartError, match=rf"port {spec.port} of 127.0.0.1 is taken by another program"
        ):
            server_factory.runtime.start(spec)
    assert query_value(server_factory.runtime.start(spec), "SELECT 1") == 1


def test_a_broken_configuration_is_told_from_the_log(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    server_factory.runtime.write(spec.data / "postgresql.conf", "work_mem = plenty\n")
    with pytest.raises(
        ServerStartError, match=r"exited during startup.*invalid value for parameter .work_mem."
    ) as failed:
        server_factory.runtime.start(spec)
    assert str(spec.log_file) in str(failed.value)
    assert "\n" not in str(failed.value)


def test_settings_of_the_spec_are_on_the_command_line(server_factory: ServerFactory) -> None:
    spec = server_factory.prepare_primary()
    settings = {"work_mem": "7MB", "log_line_prefix": 'it\'s %m "$HOME" ', "cluster_name": "mine"}
    server = server_factory.runtime.start(ServerSpec(spec.name, spec.root, spec.data, spec.port, settings))
    for name, value in settings.items():
        assert query_value(server, f"SHOW {name}") == value


def test_memory_is_that_of_all_the_processes(shared_server: SharedServer) -> None:
    idle = shared_server.server.memory_bytes()
    assert 3_000_000 < idle < 300_000_000
    with connect(shared_server.server) as session:
        session.execute("SET work_mem = '100MB'")
        session.execute(
            "DECLARE big CURSOR WITH HOLD FOR SELECT repeat('x', 1000) FROM generate_series(1, 40000)"
        )
        assert shared_server.server.memory_bytes() > idle + 20_000_000


def test_cpu_is_that_of_all_the_processes_also_of_those_that_have_ended(shared_server: SharedServer) -> None:
    before = shared_server.server.cpu_seconds()
    query_value(shared_server.server, "SELECT count(*) FROM generate_series(1, 3000000)")
    # A process that has ended counts once its parent has seen it.
    used = eventually(
        lambda: (seen := shared_server.server.cpu_seconds()) > before + 0.05 and seen, "it is counted"
    )
    assert used < before + 20


def test_a_container_can_be_limited_and_a_process_cannot(server_factory: ServerFactory) -> None:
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
    eventually(
        lambda: not server.set_resource_limits(0.5, 1 << 30), "it has been put away and cannot be limited"
    )


def test_reload_reads_the_configuration_again(shared_server: SharedServer) -> None:
    server, runtime = shared_server.server, shared_server.factory.runtime
    configuration = server.spec.data / "postgresql.conf"
    runtime.write(configuration, configuration.read_text() + "work_mem = 9MB\n")
    assert query_value(server, "SHOW work_mem") != "9MB"
    server.reload()
    eventually(lambda: query_value(server, "SHOW work_mem") == "9MB", "the new setting")


def test_servers_see_nothing_of_the_learners_environment(shared_server: SharedServer) -> None:
    with connect(shared_server.server) as session:
        session.execute("CREATE TEMPORARY TABLE seen (line text)")
        session.execute("COPY seen FROM PROGRAM 'env'")
        seen = dict(row[0].partition("=")[::2] for row in session.execute("SELECT line FROM seen"))
    assert not LEARNER_VARIABLES.keys() & seen.keys()
    assert seen["HOME"] == str(shared_server.factory.root)


def shared_memory() -> list[int]:
    if sys.platform == "linux":
        lines = Path("/proc/sysvipc/shm").read_text().splitlines()[1:]
    else:
        listed = run_command(["ipcs", "-m"], timeout=20, check=True).stdout
        lines = [line for line in listed.splitlines() if line.startswith("m ")]
    return [int(line.split()[1]) for line in lines]


def zombies() -> list[psutil.Process]:
    """Children of this process that ended and were not reaped."""
    children = psutil.Process(os.getpid()).children()
    return [child for child in children if child.is_running() and child.status() == psutil.STATUS_ZOMBIE]
