"""What goes wrong with engines, disks and mixed runtimes ends in one clear sentence, and soon."""

from __future__ import annotations

import os
import select
import shutil
import socket
import socketserver
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from testcontainers.core.config import testcontainers_config
from testcontainers.core.container import DockerContainer

import docker
from aurora_lab.emulator.runtime import container_engine, image, processes
from aurora_lab.emulator.runtime import select as selection
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.container_server import ContainerServer
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.select import select_runtime
from support.live.servers import USER, ServerFactory, query_value
from support.temp_folders import fill_disk, mount_small_disk

pytestmark = pytest.mark.user


class Relay(socketserver.ThreadingUnixStreamServer):
    """An engine's socket that passes everything on until it hangs."""

    daemon_threads = True
    block_on_close = False

    def __init__(self, path: Path, *, hangs: bool) -> None:
        super().__init__(str(path), _Passing)
        self.hangs = threading.Event()
        self.ends = threading.Event()
        if hangs:
            self.hangs.set()


class _Passing(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        relay = self.server
        assert isinstance(relay, Relay)
        with socket.socket(socket.AF_UNIX) as behind:
            if not relay.hangs.is_set():
                behind.connect(str(selection.DOCKER_SOCKET))
            while not relay.ends.is_set():
                if relay.hangs.is_set():
                    relay.ends.wait(0.05)
                    continue
                ready, _, _ = select.select([self.request, behind], [], [], 0.05)
                for end in ready:
                    received = end.recv(65536)
                    if not received:
                        return
                    (behind if end is self.request else self.request).sendall(received)


@pytest.fixture
def relay(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Relay]:
    """What this test's clients take for the engine; it hangs from the start."""
    path = Path(os.path.relpath(tmp_path / "engine.sock"))
    with Relay(path, hangs=True) as server:
        monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'engine.sock'}")
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        yield server
        server.ends.set()
        server.shutdown()
        thread.join(10)


def test_no_engine_is_said_and_auto_goes_on_without(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    with pytest.raises(RuntimeUnavailableError, match=r"^No container engine answers .*--runtime embedded"):
        select_runtime("containers", tmp_path)
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: no container engine answers")
    runtime.close()


def test_a_mirror_for_images_is_not_asked_for_the_one_that_is_here(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    monkeypatch.setattr(testcontainers_config, "hub_image_name_prefix", "mirror.example.com/")
    with pytest.raises(RuntimeUnavailableError):
        container_engine.connect()
    container = DockerContainer("sha256:0123abcd", docker_client_kw={"version": "1.41"})
    assert container.image == "sha256:0123abcd"


def test_an_engine_that_hangs_is_given_up_soon(relay: Relay, tmp_path: Path) -> None:
    began = time.monotonic()
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: no container engine answers")
    assert time.monotonic() - began < 15, "an engine that hangs holds everything up"
    assert relay.hangs.is_set()
    runtime.close()


def test_neither_binaries_nor_engine_names_both(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    monkeypatch.setenv("AURORA_LAB_PG_BIN", str(tmp_path))
    with pytest.raises(RuntimeUnavailableError, match=r"No usable PostgreSQL.*no container engine answers"):
        select_runtime("auto", tmp_path)


def test_without_the_engines_client_servers_are_processes(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(selection, "find_spec", lambda _package: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    with pytest.raises(RuntimeUnavailableError, match="need the package testcontainers"):
        select_runtime("containers", tmp_path)
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: testcontainers is not installed")
    runtime.close()


def test_an_unknown_runtime_is_refused(tmp_path: Path) -> None:
    with pytest.raises(RuntimeUnavailableError, match="use auto, embedded or containers"):
        select_runtime("cloud", tmp_path)


@pytest.mark.parametrize(
    ("said", "is_taken"),
    [
        ('Conflict. The container name "/a" is already in use by container "4f1e". You have to remove', True),
        ('creating container storage: the container name "a" is already in use by 4f1e. You have to', True),
        ("rootlessport listen tcp 0.0.0.0:5432: bind: address already in use", False),
    ],
    ids=["Docker", "Podman", "a port"],
)
def test_a_taken_name_is_known_by_each_engines_words(said: str, is_taken: bool) -> None:
    assert container_engine.is_name_conflict(said) is is_taken


@pytest.mark.containers
def test_auto_takes_containers_where_the_image_is_and_says_so(
    container_skip_reason: str | None, server_folder: Path
) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    runtime, reason = select_runtime("auto", server_folder)
    assert (runtime.name, reason) == ("containers", "containers: an engine answers and has the node image")
    runtime.close()


@pytest.mark.containers
def test_an_engine_without_the_image_is_not_taken_by_auto(
    container_skip_reason: str | None, server_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    monkeypatch.setattr(image, "REPOSITORY", "aurora-lab/not-made")
    runtime, reason = select_runtime("auto", server_folder)
    assert (runtime.name, reason) == (
        "embedded",
        "embedded: a container engine answers, but has no image aurora-lab/not-made:17",
    )
    runtime.close()


@pytest.mark.containers
def test_the_image_is_made_once_and_has_what_servers_call(container_skip_reason: str | None) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    client = container_engine.connect()
    try:
        before = image.ensure_image(client)
        assert not before.newly_built
        assert image.ensure_image(client) == before
        script = "postgres --version && cp /etc/passwd /tmp/copy && id -un"
        said = client.containers.run(
            before.identifier, ["sh", "-c", script], user="65534:65534", remove=True, network_mode="none"
        )
    finally:
        client.close()
    assert said.decode() == f"postgres (PostgreSQL) {before.version}\nnobody\n"


@pytest.mark.containers
def test_an_engine_that_stops_answering_is_an_error_and_not_a_hang(
    container_skip_reason: str | None, relay: Relay, server_folder: Path, template_data_dir: Path
) -> None:
    if container_skip_reason or not selection.DOCKER_SOCKET.exists():
        pytest.skip(
            f"containers cannot run here: {container_skip_reason or 'the engine is not at its usual socket'}"
        )
    relay.hangs.clear()
    runtime = ContainerRuntime(server_folder, call_timeout_seconds=1.0)
    root = server_folder / "cluster"
    runtime.make_folder(root)
    lab = ServerFactory(runtime, root, template_data_dir)
    runtime.run_tool(root, "psql", "--version")
    spec = lab.prepare_primary()
    relay.hangs.set()
    for act in (
        lambda: runtime.find(spec),
        lambda: runtime.start(spec),
        lambda: runtime.find_orphans(root, ()),
        lambda: runtime.run_tool(root, "psql", "--version", seconds=1),
    ):
        began = time.monotonic()
        with pytest.raises(RuntimeUnavailableError, match="does not answer"):
            act()
        assert time.monotonic() - began < 15
    relay.hangs.clear()
    assert query_value(runtime.start(spec), "SELECT 1") == 1
    for server in runtime.find_orphans(root, ()):
        server.kill()
    runtime.close()


@pytest.mark.containers
@pytest.mark.parametrize("first", ["embedded", "containers"])
def test_a_server_of_the_other_runtime_is_stopped_before_its_data_is_used(
    container_skip_reason: str | None, first: str, server_folder: Path, template_data_dir: Path
) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    embedded, containers = EmbeddedRuntime(), ContainerRuntime(server_folder)
    one, other = (embedded, containers) if first == "embedded" else (containers, embedded)
    root = server_folder / "cluster"
    one.make_folder(root)
    spec = ServerFactory(one, root, template_data_dir).prepare_primary()
    server = one.start(spec)
    if not list(processes.find_postmasters(root)):
        pytest.skip("the engine's processes are not in sight from here")
    query_value(server, "CREATE TABLE kept AS SELECT 42 AS answer")
    taken = other.start(spec)
    assert not server.is_running()
    assert query_value(taken, "SELECT answer FROM kept") == 42
    assert len(list(processes.find_postmasters(root))) == 1
    assert "database system was shut down at" in spec.log_file.read_text()
    assert "not properly shut down" not in spec.log_file.read_text()
    taken.kill()
    one.close()
    other.close()


class BusyEngine:
    """Refuses to pause a container until it was asked `refusals` times."""

    def __init__(self, refusals: int) -> None:
        self.api = self
        self.refusals = refusals
        self.paused = False

    def pause(self, _identifier: str) -> None:
        if self.refusals:
            self.refusals -= 1
            raise docker.errors.APIError("unable to freeze")
        self.paused = True

    def inspect_container(self, _identifier: str) -> dict[str, object]:
        return {"State": {"Running": True, "Paused": self.paused}}


def test_a_busy_engine_is_asked_again_to_pause_a_server(tmp_path: Path) -> None:
    spec = ServerSpec(name="one", root=tmp_path, data=tmp_path / "data", port=5432)
    busy = BusyEngine(refusals=2)
    ContainerServer(busy, spec, "id", processes_visible=False).freeze()
    assert busy.paused
    with pytest.raises(RuntimeUnavailableError, match="unable to freeze"):
        ContainerServer(BusyEngine(refusals=100), spec, "id", processes_visible=False).freeze()


@pytest.mark.root
def test_a_full_disk_is_said(server_factory: ServerFactory) -> None:
    with mount_small_disk(60) as disk:
        root = disk / "cluster"
        server_factory.runtime.make_folder(root)
        server_factory = ServerFactory(server_factory.runtime, root, server_factory.template)
        spec = server_factory.prepare_primary()
        filler = fill_disk(root)
        with pytest.raises(ToolError, match=r"could not copy .*The disk is full: free some space"):
            server_factory.runtime.copy_tree(spec.data, root / "more")
        assert not (root / "more").exists()
        with pytest.raises(ToolError, match=r"initdb failed: .*The disk is full: free some space"):
            server_factory.runtime.run_tool(
                root, "initdb", "-D", str(root / "new"), "-U", USER, "--no-locale"
            )
        fill_disk(root)
        with pytest.raises(ServerStartError, match=r"disk is full"):
            server_factory.runtime.start(spec)
        filler.unlink()
        shutil.rmtree(root / "new", ignore_errors=True)
        assert query_value(server_factory.runtime.start(spec), "SELECT 1") == 1
        for server in server_factory.runtime.find_orphans(root, ()):
            server.kill()
        server_factory.runtime.remove_tree(root)
