"""Tests short-lived tools in containers, on a fake engine."""

import re
import subprocess
from pathlib import Path

import pytest
from docker.types import Mount

from aurora_lab.emulator.runtime import container_engine, processes
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ToolError
from aurora_lab.emulator.runtime.containers import ContainerRuntime
from support.fakes.container_engine import IMAGE_ID, SANDBOX_OPTIONS, FakeEngine, rejection


def test_tool_runs_as_the_server_user_under_a_timeout(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    fake_engine.on_exec = lambda execution: vars(execution).update(
        stdout=b"caf\xc3\xa9 \xff", stderr=b"noise"
    )
    output = fake_runtime.run_tool(cluster_root, "psql", "-l", env={"PGUSER": "me"}, seconds=2.5)
    (execution,) = fake_engine.executions
    assert output == "café \ufffd"
    assert execution.command == ["timeout", "-s", "KILL", "2.5", "psql", "-l"]
    assert execution.options == {
        "user": "1234:5678",
        "environment": {"HOME": str(cluster_root), "LC_ALL": "C", "PGUSER": "me"},
        "workdir": str(cluster_root),
    }
    assert fake_engine.clients[-1].options["timeout"] > 2.5, "the request outlasts the tool"
    assert len(fake_engine.open_clients) == 1


def test_container_for_tools_mounts_only_the_cluster_and_names_its_owner(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    assert fake_runtime.run_tool(cluster_root, "initdb") == ""
    (container,) = fake_engine.all
    (network,) = fake_engine.network_labels
    assert "echo 'servers:x:1234:5678::/:/bin/sh' >>/etc/passwd" in container.options.pop("command")[1]
    assert container.options == {
        **SANDBOX_OPTIONS,
        "image": IMAGE_ID,
        "mounts": [Mount(str(cluster_root), str(cluster_root), type="bind")],
        "user": "0:0",
        "network": network,
        "stop_signal": "SIGKILL",
        "init": False,
    }
    assert container.lab_labels == {
        "role": "tools",
        "owner": processes.current_owner_id(),
        "root": str(cluster_root),
    }
    assert re.fullmatch("aurora-lab-tools-[0-9a-f]{12}-[0-9a-f]{6}", container.name)


def test_input_reaches_the_tool_unchanged(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    text = "100% of '$HOME'\\n\n"
    fake_runtime.run_tool(cluster_root, "cat", "-", stdin=text)
    (execution,) = fake_engine.executions
    environment = {"PATH": "/usr/bin:/bin", **execution.options["environment"]}
    assert subprocess.check_output(execution.command[4:], env=environment, text=True, timeout=60) == text


@pytest.mark.parametrize(
    ("result", "message"),
    [
        ({"exit_code": 137}, "initdb did not finish within 120 s and was stopped"),
        ({"exit_code": 1, "stdout": b"progress", "stderr": b"bad\nworse\n"}, "initdb failed: bad / worse"),
        ({"exit_code": 2, "stdout": b"progress"}, "initdb failed: progress"),
        ({"exit_code": 2, "stdout": None}, "initdb failed: no output"),
    ],
)
def test_failure_is_reported_with_the_tools_output(
    fake_runtime: ContainerRuntime,
    fake_engine: FakeEngine,
    cluster_root: Path,
    result: dict[str, object],
    message: str,
) -> None:
    fake_engine.on_exec = lambda execution: vars(execution).update(result)
    with pytest.raises(ToolError, match=f"^{message}$"):
        fake_runtime.run_tool(cluster_root, "initdb", "-D")


def test_container_is_reused_until_it_or_its_folder_is_replaced(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    fake_runtime.run_tool(cluster_root, "psql")
    fake_runtime.run_tool(cluster_root, "psql")
    fake_engine.by_id.clear()
    fake_runtime.run_tool(cluster_root, "psql")
    cluster_root.rename(cluster_root.with_name("old"))
    cluster_root.mkdir()
    fake_runtime.run_tool(cluster_root, "psql")
    assert [each.container.id for each in fake_engine.executions] == ["id-1", "id-1", "id-2", "id-3"]
    assert list(fake_engine.by_id) == ["id-3"]


def test_second_rejection_fails_the_tool(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path
) -> None:
    fake_engine.errors["exec_create"] = [rejection("first"), rejection("second")]
    with pytest.raises(ToolError, match="psql could not be run: second"):
        fake_runtime.run_tool(cluster_root, "psql")
    assert fake_engine.all == []


def test_missing_folder_fails_the_tool(fake_runtime: ContainerRuntime, tmp_path: Path) -> None:
    with pytest.raises(ToolError, match="gone is missing or inaccessible"):
        fake_runtime.run_tool(tmp_path / "gone", "psql")


@pytest.mark.parametrize(
    ("cause", "message"),
    [
        ("invalid mount: bind source path does not exist", "can't see the folder .*cluster, because"),
        ("out of memory", "for tools could not start: out of memory"),
    ],
)
def test_container_that_cannot_start_is_explained_and_removed(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path, cause: str, message: str
) -> None:
    fake_engine.errors["start"] = [rejection(cause)]
    with pytest.raises(RuntimeUnavailableError, match=message):
        fake_runtime.run_tool(cluster_root, "psql")
    assert fake_engine.all == []


def test_containers_are_removed_with_their_folder_or_their_runtime(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path, tmp_path: Path
) -> None:
    for root in (cluster_root, tmp_path):
        fake_runtime.run_tool(root, "psql")
    fake_runtime.remove_tree(cluster_root)
    assert ([each.lab_labels["root"] for each in fake_engine.all], cluster_root.exists()) == (
        [str(tmp_path)],
        False,
    )
    fake_runtime.close()
    assert fake_engine.all == []


def test_search_for_orphans_removes_dead_owners_containers_below_the_folder(
    fake_runtime: ContainerRuntime, fake_engine: FakeEngine, cluster_root: Path, tmp_path: Path
) -> None:
    dead_owner = processes.current_owner_id() + "0"
    fake_engine.add("below", role="tools", root=cluster_root, owner=dead_owner)
    above = fake_engine.add("above", role="tools", root=tmp_path, owner=dead_owner)
    assert fake_runtime.find_orphans(cluster_root, ()) == []
    assert fake_engine.all == [above]


def test_container_of_a_folder_that_an_undo_removed_is_released(fake_runtime, fake_engine, cluster_root):
    restore = cluster_root / "restore"
    restore.mkdir()
    for root in (cluster_root, restore):
        fake_runtime.run_tool(root, "initdb")
    restore.rmdir()
    fake_runtime.release_removed_folders()
    listed = container_engine.list_containers(fake_engine.connect(), label="aurora-lab.role=tools")
    assert [container_engine.get_label(item, "root") for item in listed] == [str(cluster_root)]
