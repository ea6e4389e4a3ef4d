"""Tests the connection to a container engine, and the messages for its failures."""

import platform
from pathlib import Path
from types import SimpleNamespace

import pytest
from requests import exceptions

from aurora_lab.common.home import Home
from aurora_lab.emulator.runtime import container_engine, select
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.container_engine import API_VERSION, FakeEngine, rejection
from support.fakes.script import patch_everywhere


def test_connection_uses_the_engines_api_version(fake_engine: FakeEngine) -> None:
    client = container_engine.connect(20.0, 2.0)
    assert (client.options["version"], client.options["timeout"]) == (API_VERSION, 20.0)
    assert fake_engine.open_clients == [client]


@pytest.mark.parametrize("request_name", ["version", "info"])
@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (
            exceptions.ConnectionError("aborted: PermissionError(13, 'Permission denied')"),
            "Permission denied",
        ),
        (exceptions.ReadTimeout("Read TIMED OUT. (read timeout=5)"), "timed out"),
        (exceptions.ConnectionError("Connection reset by peer"), "reset"),
        (exceptions.ConnectionError("bad gateway\ndetails"), "bad gateway"),
        (exceptions.ConnectionError("x" * 200), "x" * 120),
        (exceptions.ConnectTimeout(), "ConnectTimeout"),
    ],
)
def test_silent_engine_is_reported_with_the_root_cause_and_leaks_no_client(
    fake_engine: FakeEngine, request_name: str, error: Exception, cause: str
) -> None:
    fake_engine.errors[request_name] = [error]
    with pytest.raises(RuntimeUnavailableError) as raised:
        container_engine.connect()
    assert str(raised.value).startswith(f"The container engine does not answer ({cause}). Start the engine")
    assert fake_engine.open_clients == []


def test_rootless_engine_is_refused(fake_engine: FakeEngine) -> None:
    fake_engine.info = {"SecurityOptions": ["name=seccomp", "name=rootless"]}
    with pytest.raises(RuntimeUnavailableError, match="is rootless"):
        container_engine.connect()
    assert fake_engine.open_clients == []


def test_rejection_keeps_only_the_engines_own_words(fake_engine: FakeEngine) -> None:
    fake_engine.errors["containers"] = [rejection(" bad filter X.\n")]
    with pytest.raises(container_engine.RequestRejectedError, match=r"rejected a request: bad filter X\.$"):
        container_engine.list_containers(fake_engine.connect(), name="a")


@pytest.mark.parametrize(
    ("machine", "system", "architecture", "matches"),
    [
        ("x86_64", "linux", "amd64", True),
        ("aarch64", "linux", "arm64", True),
        ("riscv64", "linux", "riscv64", True),
        ("riscv64", "linux", "s390x", False),
        ("x86_64", "linux", "arm64", False),
        ("x86_64", "windows", "amd64", False),
    ],
)
def test_platform_matches_under_either_name_of_an_architecture(
    fake_engine: FakeEngine,
    monkeypatch: pytest.MonkeyPatch,
    machine: str,
    system: str,
    architecture: str,
    *,
    matches: bool,
) -> None:
    patch_everywhere(monkeypatch, platform, system=lambda: "Linux")
    patch_everywhere(monkeypatch, platform, machine=lambda: machine)
    fake_engine.description = {"Os": system, "Arch": architecture}
    assert container_engine.matches_local_platform(fake_engine.connect()) is matches


@pytest.mark.parametrize(
    ("namespace", "same_kernel", "visible"),
    [(4026531836, True, True), (4026531836, False, False), (4026532999, True, False), (None, True, False)],
)
def test_processes_are_visible_only_from_the_initial_namespace_of_the_engines_kernel(
    fake_engine: FakeEngine,
    monkeypatch: pytest.MonkeyPatch,
    namespace: int | None,
    same_kernel: bool,
    visible: bool,
) -> None:
    def stat(path: Path) -> SimpleNamespace:
        if namespace is None or path != Path("/proc/self/ns/pid"):
            raise FileNotFoundError(path)
        return SimpleNamespace(st_ino=namespace)

    fake_engine.description = {"KernelVersion": platform.release() if same_kernel else "a virtual machine's"}
    with monkeypatch.context() as patch:
        patch.setattr(Path, "stat", stat)
        result = container_engine.are_processes_visible(fake_engine.connect())
    assert result is visible


def test_auto_selects_containers_if_the_engine_has_the_image(fake_engine: FakeEngine, tmp_path: Path) -> None:
    Home(tmp_path).runtime_file.write_text("containers")
    runtime, reason = select.select_runtime("auto", tmp_path)
    assert (runtime.name, runtime.home) == ("containers", tmp_path)
    assert reason == "containers: an engine answers and has the node image"
    assert fake_engine.clients[0].options["timeout"] == select.ENGINE_TIMEOUT_SECONDS
    runtime.close()
    assert fake_engine.open_clients == []


def test_auto_selects_embedded_if_the_image_is_missing(fake_engine: FakeEngine, tmp_path: Path) -> None:
    fake_engine.images.clear()
    Home(tmp_path).runtime_file.write_text("containers")
    runtime, reason = select.select_runtime("auto", tmp_path)
    assert runtime.name == "embedded"
    assert reason == "embedded: a container engine answers, but has no image aurora-lab/postgres:17"
