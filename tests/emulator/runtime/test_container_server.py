"""Tests the control of a server in a container, through a fake engine and through its visible process."""

import signal
from collections.abc import Iterator
from pathlib import Path
from subprocess import Popen
from typing import Any

import pytest
from docker.errors import NotFound
from requests import exceptions

from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerSpec
from aurora_lab.emulator.runtime.container_server import ContainerServer
from support.fakes.container_engine import FakeContainer, FakeEngine, rejection
from support.fakes.processes import idle_process


@pytest.fixture
def container(fake_engine: FakeEngine) -> FakeContainer:
    return fake_engine.add("db-one")


@pytest.fixture
def server(fake_engine: FakeEngine, container: FakeContainer, tmp_path: Path) -> ContainerServer:
    spec = ServerSpec("db-one", tmp_path, tmp_path / "data", 6001)
    return ContainerServer(fake_engine.connect(), spec, container.id, processes_visible=False)


@pytest.fixture
def process(server: ContainerServer, container: FakeContainer) -> Iterator[Popen[bytes]]:
    """The server's main process, visible from here."""
    with idle_process("postgres", "-D", str(server.spec.data)) as started:
        container.pid = started.pid
        yield started


def test_clients_use_loopback_and_peers_use_the_containers_name(server: ContainerServer) -> None:
    assert (server.address, server.peer_address) == (("127.0.0.1", 6001), ("db-one", 6001))


@pytest.mark.parametrize(
    ("mode", "name"), [("smart", "SIGTERM"), ("fast", "SIGINT"), ("immediate", "SIGQUIT")]
)
def test_stop_sends_postgresqls_signal_for_the_mode(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer, mode: str, name: str
) -> None:
    assert server.is_running()
    server.stop(mode, 7.0)
    assert (container.signals, fake_engine.waits) == ([name], [("not-running", 7.0)])
    assert not server.is_running()


def test_unknown_stop_mode_is_refused(server: ContainerServer, container: FakeContainer) -> None:
    with pytest.raises(ValueError, match="unknown stop mode 'gentle'"):
        server.stop("gentle")
    assert container.signals == []


def test_server_that_ignores_a_stop_is_killed_and_removed(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer
) -> None:
    container.ignored_signals = ("SIGINT",)
    server.stop()
    assert (container.signals, fake_engine.all) == (["SIGINT", "SIGKILL"], [])


def test_frozen_server_counts_as_running_and_is_killed_at_once(
    server: ContainerServer, container: FakeContainer
) -> None:
    server.freeze()
    assert server.is_running()
    server.stop()
    assert container.signals == ["SIGKILL"]


def test_freeze_and_thaw_are_idempotent(server: ContainerServer, container: FakeContainer) -> None:
    states = []
    for action in (server.freeze, server.freeze, server.thaw, server.thaw):
        action()
        states.append(container.state)
    assert states == ["paused", "paused", "running", "running"]


def test_reload_leaves_the_server_running(server: ContainerServer, container: FakeContainer) -> None:
    server.reload()
    assert (container.signals, server.is_running()) == (["SIGHUP"], True)


def test_kill_removes_a_container_that_never_started(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer
) -> None:
    container.state = "created"
    server.kill()
    assert fake_engine.all == []


def test_every_method_tolerates_a_removed_container(fake_engine: FakeEngine, server: ContainerServer) -> None:
    fake_engine.by_id.clear()
    for action in (server.freeze, server.thaw, server.reload, server.stop, server.kill):
        action()
    assert (server.is_running(), server.wait(1.0), server.set_resource_limits(1, 1)) == (False, True, False)
    assert (server.memory_bytes(), server.cpu_seconds(), server.activity_marker()) == (0, 0.0, None)


def test_wait_tells_a_running_server_from_a_removed_one_and_from_a_hung_engine(
    fake_engine: FakeEngine, server: ContainerServer
) -> None:
    assert server.wait(0.0) is False
    assert fake_engine.waits == [("not-running", 0.01)], "the client refuses a timeout of 0"
    fake_engine.errors["wait"] = [NotFound("404")]
    assert server.wait(1.0) is True
    fake_engine.errors["ping"] = [exceptions.ReadTimeout("timed out")]
    with pytest.raises(RuntimeUnavailableError, match="does not answer"):
        server.wait(1.0)


@pytest.mark.parametrize(
    ("memory", "expected"),
    [
        ({"usage": 900, "stats": {"total_inactive_file": 200, "inactive_file": 50}}, 700),
        ({"usage": 900, "stats": {"inactive_file": 50}}, 850),
        ({"usage": 900}, 900),
        ({"usage": 10, "stats": {"inactive_file": 50}}, 0),
    ],
    ids=["cgroup v1", "cgroup v2", "no details", "more cache than usage"],
)
def test_usage_comes_from_the_engine_without_the_file_cache(
    server: ContainerServer, container: FakeContainer, memory: dict[str, Any], expected: int
) -> None:
    container.stats = {"memory_stats": memory, "cpu_stats": {"cpu_usage": {"total_usage": 2_500_000_000}}}
    assert (server.memory_bytes(), server.cpu_seconds()) == (expected, 2.5)


def test_resource_limits_allow_no_swap(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer
) -> None:
    assert server.set_resource_limits(0.5, 4096) is True
    assert container.limits == {
        "cpu_period": 100_000,
        "cpu_quota": 50_000,
        "mem_limit": 4096,
        "memswap_limit": 4096,
    }
    fake_engine.errors["update_container"] = [rejection("not supported")]
    assert server.set_resource_limits(1, 4096) is False


def test_visible_process_is_measured_and_killed_without_the_engine(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer, process: Popen[bytes]
) -> None:
    container.stats = {"cpu_stats": {"cpu_usage": {"total_usage": 10**12}}}
    assert (server.is_running(), server.wait(0.0)) == (True, False)
    assert server.memory_bytes() > 0
    assert server.cpu_seconds() < 100
    server.kill()
    assert process.wait(60) == -signal.SIGKILL
    assert (server.is_running(), server.wait(0.0)) == (False, True)
    assert (container.signals, fake_engine.waits) == ([], [])


def test_visible_process_of_a_paused_container_is_killed_through_the_engine(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer, process: Popen[bytes]
) -> None:
    server.freeze()
    assert server.is_running()
    process.stdin.close()  # the fake engine can't end the process
    server.kill()
    assert (container.signals, fake_engine.waits) == (["SIGKILL"], [])


def test_visible_container_has_exited_when_its_process_has(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer
) -> None:
    visible = ContainerServer(fake_engine.connect(), server.spec, container.id, processes_visible=True)
    with idle_process("sh") as shell:  # it hasn't become `postgres` yet
        container.pid = shell.pid
        assert visible.is_running()
    assert not visible.is_running()
    assert server.is_running(), "an id from another kernel says nothing about this machine's processes"


def test_refused_pause_is_retried_but_not_forever(
    fake_engine: FakeEngine, server: ContainerServer, container: FakeContainer
) -> None:
    fake_engine.errors["pause"] = [rejection("unable to freeze")] * 2
    server.freeze()
    assert container.state == "paused"
    server.thaw()
    fake_engine.errors["pause"] = [rejection("unable to freeze")] * 100
    with pytest.raises(RuntimeUnavailableError, match="unable to freeze"):
        server.freeze()
