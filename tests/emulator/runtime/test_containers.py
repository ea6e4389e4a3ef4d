"""Tests how the container runtime starts, finds and cleans up servers, on a fake engine."""

import shlex
import socket
from dataclasses import replace
from pathlib import Path

import pytest
from docker.types import Mount
from requests import exceptions

from aurora_lab.common import ports
from aurora_lab.emulator.runtime import image, probe, processes, server_log
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerSpec, ServerStartError
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from aurora_lab.emulator.runtime.errors import ResourceUnavailableError
from support.fakes.container_engine import (
    GATEWAY,
    IMAGE_ID,
    SANDBOX_OPTIONS,
    FakeContainer,
    FakeEngine,
    rejection,
)
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere, patch_imports


@pytest.fixture
def spec(cluster_root: Path, fake_engine: FakeEngine, monkeypatch: pytest.MonkeyPatch) -> ServerSpec:
    """A server that is ready whenever a container of its name runs."""

    def is_ready(spec: ServerSpec) -> bool:
        return any((each.name, each.state) == (spec.name, "running") for each in fake_engine.all)

    patch_everywhere(monkeypatch, probe, is_server_ready=is_ready)
    patch_imports(monkeypatch, server_log, ports, is_port_free=lambda _host, _port: True)
    return ServerSpec("db-one", cluster_root, cluster_root / "my data", 6001, {"work_mem": "8 MB"})


def add_server(engine: FakeEngine, root: Path, name: str, state: str = "running") -> FakeContainer:
    return engine.add(
        name, state, role="server", home=root.parent, root=root, name=name, data=root / name, port=6002
    )


def test_server_runs_unprivileged_and_is_published_only_on_loopback(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    server = fake_runtime.start(spec)
    (container,) = fake_engine.all
    (network,) = fake_engine.network_labels
    flag, script = container.options.pop("command")
    assert (flag, shlex.split(script)) == (
        "-c",
        ["exec", "postgres", *spec.postgres_arguments("*"), f">>{spec.log_file}", "2>&1"],
    )
    assert container.options == {
        **SANDBOX_OPTIONS,
        "image": IMAGE_ID,
        "mounts": [Mount(str(spec.root), str(spec.root), type="bind")],
        "environment": {"HOME": str(spec.root), "LC_ALL": "C"},
        "ports": {"6001/tcp": ("127.0.0.1", 6001)},
        "user": "1234:5678",
        "network": network,
        "stop_signal": "SIGINT",
        "shm_size": "256m",
    }
    assert container.lab_labels == {
        "role": "server",
        "home": str(fake_runtime.home),
        "root": str(spec.root),
        "name": "db-one",
        "data": str(spec.data),
        "port": "6001",
    }
    assert (container.name, server.identifier, server.spec) == ("db-one", container.id, spec)
    assert spec.log_file.is_file()
    assert len(fake_engine.open_clients) == 1


def test_running_server_is_adopted_with_its_actual_port(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    first = fake_runtime.start(spec)
    second = fake_runtime.start(replace(spec, port=6009))
    assert (second.identifier, second.spec) == (first.identifier, replace(spec, settings={}))
    fake_runtime.kill_server(spec)
    assert (fake_runtime.find(spec), fake_engine.all) == (None, [])


def test_exited_container_of_the_same_server_is_replaced(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    fake_runtime.start(spec).stop()
    server = fake_runtime.start(spec)
    assert [(each.id, each.state) for each in fake_engine.all] == [(server.identifier, "running")]


def test_foreign_container_with_the_servers_name_is_left_alone(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    foreign = fake_engine.add("db-one")
    with pytest.raises(ServerStartError, match="docker rm -f db-one"):
        fake_runtime.start(spec)
    assert (fake_engine.all, foreign.signals) == ([foreign], [])


def test_server_that_exits_is_reported_with_its_log(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    spec.log_file.write_text("FATAL: bad setting\n")
    fake_engine.on_start = lambda container: setattr(container, "state", "exited")
    with pytest.raises(ServerStartError, match=r"db-one exited during startup.*FATAL: bad setting"):
        fake_runtime.start(spec)
    assert fake_engine.all == []


def test_server_that_never_accepts_connections_is_killed(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_everywhere(monkeypatch, probe, is_server_ready=lambda _: False)
    spec.log_file.write_text("still recovering\n")
    with pytest.raises(
        ServerStartError, match=r"db-one did not accept connections within 0 s.*still recovering"
    ):
        fake_runtime.start(spec, 0.0)
    assert fake_engine.all == []


@pytest.mark.parametrize(
    "message", ["bind: address already in use", "Bind failed: port is already allocated"]
)
def test_taken_port_is_a_transient_failure(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path, message: str
) -> None:
    fake_engine.errors["start"] = [rejection(message)]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        with pytest.raises(ResourceUnavailableError, match=f"port {port} of 127.0.0.1 is taken"):
            fake_runtime.start(ServerSpec("db-one", cluster_root, cluster_root / "data", port))
    assert fake_engine.all == []


@pytest.mark.parametrize("request_name", ["create", "start"])
def test_other_rejection_is_reported_in_the_engines_words(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec, request_name: str
) -> None:
    fake_engine.errors[request_name] = [rejection("No space left on device")]
    with pytest.raises(
        ServerStartError, match=r"db-one could not start: No space left on device\. The disk is full"
    ):
        fake_runtime.start(spec)
    assert fake_engine.all == []


def test_log_that_cannot_be_opened_fails_the_start(fake_runtime: ContainerRuntime, spec: ServerSpec) -> None:
    spec.log_file.mkdir()
    with pytest.raises(ServerStartError, match=r"db-one could not be started: .*Is a directory"):
        fake_runtime.start(spec)


def test_orphans_are_the_unknown_running_servers_below_a_folder(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    add_server(fake_engine, cluster_root.with_name("other"), "elsewhere", "created")
    add_server(fake_engine, cluster_root, "known")
    add_server(fake_engine, cluster_root, "never-started", "created")
    add_server(fake_engine, cluster_root, "unknown")
    orphans = fake_runtime.find_orphans(cluster_root, ["known"])
    assert [each.spec for each in orphans] == [
        ServerSpec("unknown", cluster_root, cluster_root / "unknown", 6002)
    ]
    assert [each.name for each in fake_engine.all] == ["elsewhere", "known", "unknown"]


def test_each_home_has_one_network_whose_gateway_is_the_regions_host(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    hosts = [
        runtime.region_host() for runtime in (fake_runtime, fake_runtime, ContainerRuntime(cluster_root))
    ]
    assert hosts == [GATEWAY] * 3
    assert list(fake_engine.network_labels.values()) == [
        {"aurora-lab.home": str(home)} for home in (fake_runtime.home, cluster_root)
    ]


def test_network_may_be_created_concurrently_but_not_refused(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: ServerSpec
) -> None:
    fake_engine.errors["create_network"] = [rejection("no free pool"), rejection("network already exists")]
    with pytest.raises(RuntimeUnavailableError, match=r"could not create a network: no free pool\. Start"):
        fake_runtime.start(spec)
    assert fake_runtime.start(spec).is_running()


@pytest.mark.parametrize(
    ("occupant", "network_count"), [("server", 1), ("zone", 1), ("exited server", 0), ("another home", 0)]
)
def test_close_removes_the_network_unless_the_home_uses_it(
    fake_runtime: ContainerRuntime,
    fake_engine: FakeEngine,
    cluster_root: Path,
    occupant: str,
    network_count: int,
) -> None:
    fake_runtime.region_host()
    if occupant == "zone":
        fake_engine.add("zone", role="place", home=fake_runtime.home)
    elif occupant == "another home":
        fake_engine.add("zone", role="place", home=cluster_root)
        add_server(fake_engine, cluster_root / "nested", "db")
    else:
        add_server(fake_engine, cluster_root, "db", "running" if occupant == "server" else "exited")
    fake_runtime.close()
    assert (len(fake_engine.network_labels), fake_engine.open_clients) == (network_count, [])
    assert "exited" not in [each.state for each in fake_engine.all]


def test_close_tolerates_a_stopped_engine(fake_runtime: ContainerRuntime, fake_engine: FakeEngine) -> None:
    fake_engine.errors["containers"] = [exceptions.ConnectionError()]
    fake_runtime.close()
    assert fake_engine.open_clients == []


def test_new_runtime_removes_what_dead_processes_and_deleted_homes_left(
    fake_engine: FakeEngine, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    homes = {"kept": tmp_path, "deleted": tmp_path / "deleted", "inaccessible": tmp_path / "file/home"}
    fake_engine.network_labels = {name: {"aurora-lab.home": str(home)} for name, home in homes.items()}
    fake_engine.network_labels["foreign"] = {}
    owner = processes.current_owner_id()
    fake_engine.add("alive", role="tools", root=tmp_path, owner=owner)
    fake_engine.add("dead", role="tools", root=tmp_path, owner=owner + "0")
    ContainerRuntime(tmp_path)
    assert list(fake_engine.network_labels) == ["kept", "inaccessible", "foreign"]
    assert [each.name for each in fake_engine.all] == ["alive"]


def test_failed_cleanup_does_not_keep_a_runtime_from_starting(
    fake_engine: FakeEngine, tmp_path: Path
) -> None:
    fake_engine.errors["networks"] = [rejection("busy")]
    assert ContainerRuntime(tmp_path, 12.0).version() == "17.10"
    assert [client.options["timeout"] for client in fake_engine.open_clients] == [12.0]


def test_other_version_runs_in_its_own_image(fake_runtime: ContainerRuntime, fake_engine: FakeEngine) -> None:
    with pytest.raises(
        RuntimeUnavailableError, match="-t aurora-lab/postgres:18 --build-arg MAJOR=18 docker"
    ):
        fake_runtime.for_version("18.1")
    assert len(fake_engine.open_clients) == 1
    fake_engine.add_image("aurora-lab/postgres:18", "sha256:new", {image.VERSION_LABEL: "18.3"})
    newer = fake_runtime.for_version("18.1")
    assert (newer.version(), newer.build_id(), newer.home) == ("18.3", "sha256:new", fake_runtime.home)


def test_upgrade_needs_the_old_binaries_in_the_image(fake_runtime: ContainerRuntime) -> None:
    fake_runtime.image = replace(fake_runtime.image, older_majors=("16",))
    assert fake_runtime.old_bindir(FakeRuntime("16.4.1")) == "/opt/postgresql-16/bin"
    with pytest.raises(RuntimeUnavailableError, match=r"postgres:17 lacks the PostgreSQL 15\.2 binaries"):
        fake_runtime.old_bindir(FakeRuntime("15.2"))
