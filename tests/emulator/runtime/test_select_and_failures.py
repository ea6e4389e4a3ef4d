"""Tests runtime selection, and the errors for an unavailable container engine or a full disk."""

import select
import shutil
import socket
import socketserver
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from testcontainers.core.config import testcontainers_config
from testcontainers.core.container import DockerContainer

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime import container_engine, image, processes
from aurora_lab.emulator.runtime import select as selection
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.select import select_runtime
from support.live.servers import USER, ServerFactory, query_value
from support.temp_folders import fill_disk, mount_small_disk

pytestmark = pytest.mark.user


class EngineProxy(socketserver.ThreadingUnixStreamServer):
    """A proxy for the container engine's socket that stops forwarding while `hangs` is set."""

    daemon_threads = True
    block_on_close = False

    def __init__(self, path: Path, *, hangs: bool) -> None:
        super().__init__(str(path), _ForwardingHandler)
        self.hangs = threading.Event()
        self.closing = threading.Event()
        if hangs:
            self.hangs.set()


class _ForwardingHandler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        proxy = self.server
        assert isinstance(proxy, EngineProxy)
        with socket.socket(socket.AF_UNIX) as engine:
            if not proxy.hangs.is_set():
                engine.connect("/var/run/docker.sock")
            while not proxy.closing.is_set():
                if proxy.hangs.is_set():
                    proxy.closing.wait(0.05)
                    continue
                ready, _, _ = select.select([self.request, engine], [], [], 0.05)
                for sock in ready:
                    received = sock.recv(65536)
                    if not received:
                        return
                    (engine if sock is self.request else self.request).sendall(received)


@pytest.fixture
def engine_proxy(monkeypatch: pytest.MonkeyPatch) -> Iterator[EngineProxy]:
    """Point DOCKER_HOST at a proxy that initially hangs."""
    # Not in $TMPDIR, which on macOS leaves too little of a socket's 103 bytes.
    with (
        tempfile.TemporaryDirectory(dir="/tmp") as folder,
        EngineProxy(Path(folder, "engine.sock"), hangs=True) as server,
    ):
        monkeypatch.setenv("DOCKER_HOST", f"unix://{folder}/engine.sock")
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        yield server
        server.closing.set()
        server.shutdown()
        thread.join(10)


@pytest.fixture(autouse=True)
def _home_has_run_containers(tmp_path: Path) -> None:
    Home(tmp_path).runtime_file.write_text("containers")


def test_without_engine_containers_runtime_fails_and_auto_selects_embedded(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    with pytest.raises(RuntimeUnavailableError, match=r"^No container engine answers .*--runtime embedded"):
        select_runtime("containers", tmp_path)
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: no container engine answers")
    runtime.close()


def test_testcontainers_registry_prefix_is_not_applied_to_local_image(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    monkeypatch.setattr(testcontainers_config, "hub_image_name_prefix", "mirror.example.com/")
    with pytest.raises(RuntimeUnavailableError):
        container_engine.connect()
    container = DockerContainer("sha256:0123abcd", docker_client_kw={"version": "1.41"})
    assert container.image == "sha256:0123abcd"


@pytest.mark.extended
def test_auto_selects_embedded_within_15_seconds_if_engine_hangs(
    engine_proxy: EngineProxy, tmp_path: Path
) -> None:
    started = time.monotonic()
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: no container engine answers")
    assert time.monotonic() - started < 15, "a hanging engine blocked the selection"
    assert engine_proxy.hangs.is_set()
    runtime.close()


def test_auto_without_binaries_or_engine_reports_both_causes(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    monkeypatch.setenv("AURORA_LAB_PG_BIN", str(tmp_path))
    with pytest.raises(RuntimeUnavailableError, match=r"No usable PostgreSQL.*no container engine answers"):
        select_runtime("auto", tmp_path)


def test_without_testcontainers_package_auto_selects_embedded(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(selection, "find_spec", lambda _package: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path / 'nobody.sock'}")
    with pytest.raises(RuntimeUnavailableError, match="need the package testcontainers"):
        select_runtime("containers", tmp_path)
    runtime, reason = select_runtime("auto", tmp_path)
    assert (runtime.name, reason) == ("embedded", "embedded: testcontainers is not installed")
    runtime.close()


def test_unknown_runtime_name_raises_error_listing_choices(tmp_path: Path) -> None:
    with pytest.raises(RuntimeUnavailableError, match="use auto, embedded or containers"):
        select_runtime("cloud", tmp_path)


@pytest.mark.parametrize(
    ("message", "is_conflict"),
    [
        ('Conflict. The container name "/a" is already in use by container "4f1e". You have to remove', True),
        ('creating container storage: the container name "a" is already in use by 4f1e. You have to', True),
        ("rootlessport listen tcp 0.0.0.0:5432: bind: address already in use", False),
    ],
    ids=["Docker", "Podman", "port conflict"],
)
def test_is_name_conflict_recognizes_docker_and_podman_messages(message: str, is_conflict: bool) -> None:
    assert container_engine.is_name_conflict(message) is is_conflict


@pytest.mark.containers
def test_auto_selects_containers_if_engine_has_image(
    container_skip_reason: str | None, server_folder: Path
) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    Home(server_folder).runtime_file.write_text("containers")
    runtime, reason = select_runtime("auto", server_folder)
    assert (runtime.name, reason) == ("containers", "containers: an engine answers and has the node image")
    runtime.close()


@pytest.mark.containers
def test_auto_selects_embedded_if_engine_lacks_image(
    container_skip_reason: str | None, server_folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    monkeypatch.setattr(image, "REPOSITORY", "aurora-lab/not-made")
    Home(server_folder).runtime_file.write_text("containers")
    runtime, reason = select_runtime("auto", server_folder)
    assert (runtime.name, reason) == (
        "embedded",
        "embedded: a container engine answers, but has no image aurora-lab/not-made:17",
    )
    runtime.close()


@pytest.mark.containers
def test_existing_image_is_reused_and_runs_postgres_as_nobody(container_skip_reason: str | None) -> None:
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    client = container_engine.connect()
    try:
        before = image.ensure_image(client)
        assert not before.newly_built
        assert image.ensure_image(client) == before
        script = "postgres --version && cp /etc/passwd /tmp/copy && id -un"
        output = client.containers.run(
            before.identifier, ["sh", "-c", script], user="65534:65534", remove=True, network_mode="none"
        )
    finally:
        client.close()
    assert output.decode() == f"postgres (PostgreSQL) {before.version}\nnobody\n"


@pytest.mark.containers
def test_container_calls_time_out_while_engine_hangs_and_work_afterwards(
    container_skip_reason: str | None, engine_proxy: EngineProxy, server_folder: Path, template_data_dir: Path
) -> None:
    if container_skip_reason or not Path("/var/run/docker.sock").exists():
        pytest.skip(
            f"containers cannot run here: {container_skip_reason or 'the engine is not at its usual socket'}"
        )
    engine_proxy.hangs.clear()
    runtime = ContainerRuntime(server_folder, call_timeout_seconds=1.0)
    root = server_folder / "cluster"
    runtime.make_folder(root)
    factory = ServerFactory(runtime, root, template_data_dir)
    runtime.run_tool(root, "psql", "--version")
    spec = factory.prepare_primary()
    engine_proxy.hangs.set()
    for call in (
        lambda: runtime.find(spec),
        lambda: runtime.start(spec),
        lambda: runtime.find_orphans(root, ()),
        lambda: runtime.run_tool(root, "psql", "--version", seconds=1),
    ):
        started = time.monotonic()
        with pytest.raises(RuntimeUnavailableError, match="does not answer"):
            call()
        assert time.monotonic() - started < 15
    engine_proxy.hangs.clear()
    assert query_value(runtime.start(spec), "SELECT 1") == 1
    for server in runtime.find_orphans(root, ()):
        server.kill()
    runtime.close()


@pytest.mark.containers
@pytest.mark.parametrize("first", ["embedded", "containers"])
def test_start_cleanly_stops_server_of_other_runtime_on_same_data(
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
        pytest.skip("the container engine's processes aren't visible from here")
    query_value(server, "CREATE TABLE kept AS SELECT 42 AS answer")
    successor = other.start(spec)
    assert not server.is_running()
    assert query_value(successor, "SELECT answer FROM kept") == 42
    assert len(list(processes.find_postmasters(root))) == 1
    assert "database system was shut down at" in spec.log_file.read_text()
    assert "not properly shut down" not in spec.log_file.read_text()
    successor.kill()
    one.close()
    other.close()


@pytest.mark.extended
@pytest.mark.root
def test_copy_initdb_and_start_report_full_disk(server_factory: ServerFactory) -> None:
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


@pytest.mark.parametrize("chosen", ["", "embedded"])
def test_auto_never_moves_a_home_to_containers(monkeypatch, tmp_path, chosen):
    monkeypatch.setattr(selection, "_containers_unavailable_reason", lambda: None)
    Home(tmp_path).runtime_file.write_text(chosen)
    runtime, reason = select_runtime("auto", tmp_path)
    runtime.close()
    assert reason == "embedded: this home hasn't asked for containers"


@pytest.mark.containers
def test_home_with_two_networks_of_its_name_starts_a_container_and_leaves_none(
    container_skip_reason, tmp_path
):
    if container_skip_reason:
        pytest.skip(f"containers cannot run here: {container_skip_reason}")
    with closing(container_engine.connect()) as client:
        runtime, _ = select_runtime("containers", tmp_path)
        labels = {"aurora-lab.home": str(tmp_path)}
        with closing(runtime):
            for _ in range(2):
                with suppress(container_engine.APIError):  # Docker 25 refuses the second.
                    client.api.create_network(runtime._network, check_duplicate=False, labels=labels)
            assert "PostgreSQL" in runtime.run_tool(tmp_path, "postgres", "--version")
        assert client.api.networks(filters={"label": f"aurora-lab.home={tmp_path}"}) == []
