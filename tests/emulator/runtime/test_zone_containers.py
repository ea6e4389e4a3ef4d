"""Tests background tools in a container for each zone, on a fake engine."""

import re
import shlex
import signal
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import psutil
import pytest
from docker.types import Mount

from aurora_lab.emulator.runtime import container_engine, processes
from aurora_lab.emulator.runtime.base import BackgroundToolSpec, RuntimeUnavailableError, ToolError
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from support.fakes.container_engine import IMAGE_ID, SANDBOX_OPTIONS, Execution, FakeEngine, rejection
from support.fakes.processes import idle_process
from support.fakes.script import patch_everywhere
from support.waiting import eventually


@pytest.fixture
def spec(cluster_root: Path) -> BackgroundToolSpec:
    return BackgroundToolSpec(
        "az-a", cluster_root, cluster_root / "node 1", ("pg_receivewal", "--slot", "a b")
    )


def test_tool_starts_detached_in_its_zones_container(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec
) -> None:
    tool = fake_runtime.start_background_tool(spec)
    (container,) = fake_engine.all
    (network,) = fake_engine.network_labels
    (execution,) = fake_engine.executions
    assert (tool.folder, tool.memory_bytes(), execution.detached) == (spec.folder, 0, True)
    assert [*execution.command[:2], *shlex.split(execution.command[2])] == [
        *("sh", "-c", "exec", "pg_receivewal", "-D", str(spec.folder), "--slot", "a b"),
        *(f">>{spec.log_file}", "2>&1"),
    ]
    assert execution.options == {
        "user": "1234:5678",
        "environment": {"HOME": str(spec.root), "LC_ALL": "C"},
        "workdir": str(spec.root),
    }
    assert container.options == {
        **SANDBOX_OPTIONS,
        "image": IMAGE_ID,
        "command": ["-c", "exec sleep infinity"],
        "mounts": [Mount(str(spec.root), str(spec.root), type="bind")],
        "user": "1234:5678",
        "network": network,
        "stop_signal": "SIGKILL",
    }
    assert container.lab_labels == {
        "role": "place",
        "home": str(fake_runtime.home),
        "place": "az-a",
        "root": str(spec.root),
    }
    assert re.fullmatch("aurora-lab-[0-9a-f]{12}-az-a", container.name)


def test_only_tools_of_one_cluster_and_zone_share_a_container(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec
) -> None:
    for each in (spec, replace(spec, zone="az-b"), replace(spec, root=spec.root.parent), spec):
        fake_runtime.start_background_tool(each)
    assert [each.container.id for each in fake_engine.executions] == ["id-1", "id-2", "id-3", "id-1"]


@pytest.mark.parametrize(("state", "container_id"), [("running", "id-1"), ("exited", "id-2")])
def test_dead_regions_container_is_reused_if_it_runs(
    fake_runtime: ContainerRuntime,
    fake_engine: FakeEngine,
    spec: BackgroundToolSpec,
    state: str,
    container_id: str,
) -> None:
    fake_runtime.start_background_tool(spec)
    fake_engine.all[0].state = state
    ContainerRuntime(fake_runtime.home).start_background_tool(spec)
    assert (list(fake_engine.by_id), fake_engine.executions[-1].container.id) == (
        [container_id],
        container_id,
    )


def test_foreign_container_with_the_zones_name_is_left_alone(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec
) -> None:
    fake_runtime.start_background_tool(spec)
    (container,) = fake_engine.all
    container.labels = {}
    with pytest.raises(RuntimeUnavailableError, match=f"docker rm -f {container.name}"):
        ContainerRuntime(fake_runtime.home).start_background_tool(spec)
    assert fake_engine.all == [container]


def test_removed_container_is_replaced_once(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec
) -> None:
    first = fake_runtime.start_background_tool(spec)
    fake_engine.by_id.clear()
    assert not first.is_running()
    fake_runtime.start_background_tool(spec)
    assert fake_engine.executions[-1].container.id == "id-2"
    fake_engine.errors["exec_create"] = [rejection("first"), rejection("second")]
    with pytest.raises(ToolError, match="pg_receivewal could not be run: second"):
        fake_runtime.start_background_tool(spec)


@pytest.mark.parametrize("causes", [["out of memory"], ["is already in use by a", "is already in use by b"]])
def test_creation_is_retried_only_for_a_name_conflict_and_only_once(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec, causes: list[str]
) -> None:
    fake_engine.errors["create"] = [rejection(cause) for cause in causes]
    with pytest.raises(RuntimeUnavailableError, match=causes[-1]):
        fake_runtime.start_background_tool(spec)


def test_log_that_cannot_be_opened_fails_the_start(
    fake_runtime: ContainerRuntime, spec: BackgroundToolSpec
) -> None:
    spec.log_file.mkdir()
    with pytest.raises(ToolError, match=r"pg_receivewal could not be run: .*Is a directory"):
        fake_runtime.start_background_tool(spec)


def test_tools_below_a_folder_are_found_and_removed_with_their_containers(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, spec: BackgroundToolSpec
) -> None:
    def answer(execution: Execution) -> None:
        assert (execution.container.id, execution.command[:2]) == ("id-1", ["sh", "-c"])
        assert execution.options == {"user": "1234:5678"}
        if "echo found" not in execution.command[2]:
            listing = (
                f"\tsleep\ninfinity\npg_receivewal\t-D\t{spec.folder}\t\npg_receivewal\t-D\t/elsewhere\t\n"
            )
            execution.stdout = b"\xff\n" + listing.encode()

    fake_runtime.start_background_tool(spec)
    other = fake_engine.add("other", role="place", root=spec.root.with_name("other"))
    fake_engine.on_exec = answer
    tools = fake_runtime.find_background_tools(spec.root)
    assert {folder: tool.folder for folder, tool in tools.items()} == {spec.folder: spec.folder}
    fake_runtime.kill_background_tools(spec.root)
    assert "kill -KILL" in fake_engine.executions[-1].command[2]
    assert fake_engine.all == [other]


@pytest.mark.skipif(sys.platform != "linux", reason="the scripts read Linux's /proc")
@pytest.mark.parametrize("visible", [False, True])
def test_tool_is_frozen_thawed_and_killed(
    fake_runtime: ContainerRuntime,
    fake_engine: FakeEngine,
    spec: BackgroundToolSpec,
    monkeypatch: pytest.MonkeyPatch,
    visible: bool,
) -> None:
    patch_everywhere(monkeypatch, container_engine, are_processes_visible=lambda _: visible)
    with idle_process("pg_receivewal", str(spec.folder)) as child:

        def run_in_container(execution: Execution) -> None:
            """The container sees only `child`."""
            execution.pid = child.pid
            if not execution.detached:
                command = [part.replace("/proc/[0-9]*", f"/proc/{child.pid}") for part in execution.command]
                execution.stdout = subprocess.run(command, capture_output=True, check=False).stdout

        fake_engine.on_exec = run_in_container
        process = psutil.Process(child.pid)
        tool = ContainerRuntime(fake_runtime.home).start_background_tool(spec)
        tool.freeze()
        eventually(lambda: processes.is_frozen(process), "the tool is frozen")
        assert (tool.is_running(), tool.folder) == (True, spec.folder)
        tool.thaw()
        eventually(lambda: not processes.is_frozen(process), "the tool is thawed")
        tool.kill()
        assert not tool.is_running()
        assert child.wait(60) == -signal.SIGKILL
    assert (len(fake_engine.executions) == 1) is visible, "a visible tool is signaled without the engine"
