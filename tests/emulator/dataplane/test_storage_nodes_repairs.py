"""How storage nodes react to faults and are repaired, with fake receivers."""

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import storage_nodes
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, NoReadQuorumError
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
)
from support.fakes.dataplane import add_instance, fake_postgresql_servers, read_files, segment, write_files


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("pg_terminate_backend")
    add_instance(created, "one")
    created.layout.set_writer_state(WriterState("one"))
    created.sessions.answers = {"pg_current_wal_flush_lsn": [(500,)], "pg_walfile_name": [(segment(8),)]}
    write_files(
        created.layout.data_dir("one") / "pg_wal", {segment(number): "writer" for number in (7, 8, 9)}
    )
    return created


@pytest.fixture
def nodes(servers: Any) -> StorageNodes:
    """Six attached nodes. `b1` has the most segments."""
    created = StorageNodes(servers)
    for node in NODE_NAMES:
        write_files(
            created.wal_dir(node), {segment(number): node for number in ((1, 2) if node == "b1" else (2,))}
        )
    created.attach_to_writer("one")
    return created


def receiver(servers: Any, node: str = "a1") -> Any:
    return servers.runtime.background_tools[servers.layout.volume / "nodes" / node]


def reconcile(
    servers: Any, nodes: StorageNodes, streaming: tuple[str, ...], lsn: int = 500, repair_seconds: float = -1
) -> list[str]:
    servers.sessions.answers["state = 'streaming'"] = [(node, True, lsn) for node in streaming]
    return nodes.reconcile("one", repair_seconds, lambda _: False)


@pytest.mark.parametrize(
    ("fault", "during", "after"),
    [
        ("pause", "frozen", "running"),
        ("cut", "frozen", "running"),
        ("kill", "killed", "killed"),
        ("destroy", "killed", "killed"),
    ],
)
@pytest.mark.parametrize("region_died", [False, True])
def test_process_follows_its_nodes_fault_even_if_the_region_died_after_recording_it(
    servers: Any, nodes: StorageNodes, *, fault: str, during: str, after: str, region_died: bool
) -> None:
    if region_died:
        nodes.records.set_fault("a1", fault)
        nodes = StorageNodes(servers)
        reconcile(servers, nodes, NODE_NAMES[1:], repair_seconds=3600)
    else:
        nodes.inject_fault("a1", fault)
    assert (receiver(servers).state, nodes.faults(), nodes.wal_dir("a1").exists()) == (
        during,
        {"a1": fault},
        fault != "destroy",
    )
    nodes.disconnect_faulty_nodes("one")
    assert [(place, names) for place, _, names in servers.sessions.matching("pg_terminate_backend")] == [
        ("one", ["a1"])
    ]
    nodes.clear_fault("a1")
    assert (receiver(servers).state, nodes.faults(), nodes.records.fault_age_seconds("a1")) == (after, {}, 0)


@pytest.mark.parametrize(("node", "fault"), [("z9", "kill"), ("a1", "melt")])
def test_unknown_node_or_fault_is_refused(nodes: StorageNodes, node: str, fault: str) -> None:
    with pytest.raises(ClusterError, match=r"Nodes: a1, a2, b1, b2, c1, c2\. Faults: \w+, \w+, "):
        nodes.inject_fault(node, fault)
    assert nodes.faults() == {}


def test_paused_node_that_has_missed_an_epoch_is_killed_instead_of_resumed(
    servers: Any, nodes: StorageNodes
) -> None:
    nodes.inject_fault("a1", "pause")
    write_files(nodes.folder, {f"{name}/file": "" for name in ("staging-1", "check-1", "a2.new-1")})
    nodes.fence()
    nodes.clear_fault("a1")
    assert (receiver(servers).state, list(nodes.folder.glob("*-1"))) == ("killed", [])


def test_sql_ends_only_the_pauses_that_it_began(servers: Any, nodes: StorageNodes) -> None:
    nodes.inject_fault("a2", "pause")
    assert [nodes.set_sql_injected_pause("a2", paused) for paused in (True, False)] == [False, False]
    steps = [
        (nodes.set_sql_injected_pause("a1", paused), receiver(servers).state)
        for paused in (True, True, False, False)
    ]
    assert steps == [(True, "frozen"), (False, "frozen"), (True, "running"), (False, "running")]
    nodes.set_sql_injected_pause("a1", True)
    assert nodes.faults() == {"a1": "pause", "a2": "pause"}


def test_destroyed_node_counts_for_a_read_quorum_only_once_it_has_caught_up(
    servers: Any, nodes: StorageNodes
) -> None:
    nodes.inject_fault("a1", "destroy")
    assert reconcile(servers, nodes, NODE_NAMES[1:]) == ["Storage node a1 has been rebuilt from b1."]
    intact = []
    for lsn in (500, 499, 500):
        assert reconcile(servers, nodes, NODE_NAMES, lsn) == []
        intact.append("a1" in nodes.records.intact_nodes())
    assert intact == [False, False, True]


def test_three_intact_nodes_are_a_read_quorum(nodes: StorageNodes) -> None:
    for node in NODE_NAMES[:3]:
        nodes.inject_fault(node, "kill")
    nodes.require_read_quorum()
    nodes.records.set_rebuilding("c2")
    with pytest.raises(NoReadQuorumError, match="2"):
        nodes.require_read_quorum()


@pytest.mark.parametrize(
    ("log", "peers", "wal", "rebuilding"),
    [
        ("connection refused", NODE_NAMES[1:], {segment(2): "a1"}, set()),
        ("segment has already been removed", NODE_NAMES[1:], {segment(1): "b1"}, {"a1"}),
        ('could not open file "00000002.history"', (), {segment(7): "writer"}, set()),
    ],
)
def test_stalled_node_is_restarted_and_gets_new_wal_if_it_cannot_resume(
    servers: Any,
    nodes: StorageNodes,
    monkeypatch: pytest.MonkeyPatch,
    *,
    log: str,
    peers: tuple[str, ...],
    wal: dict[str, str],
    rebuilding: set[str],
) -> None:
    write_files(nodes.folder, {"a1.log": log})
    stalled = receiver(servers)
    monkeypatch.setattr(storage_nodes, "NODE_STALL_SECONDS", 3600.0)
    reconcile(servers, nodes, peers)
    assert stalled.state == "running"
    monkeypatch.setattr(storage_nodes, "NODE_STALL_SECONDS", 0.0)
    for _ in range(2):  # an error from before the restart doesn't count again
        reconcile(servers, nodes, peers)
        assert {
            name: text for name, text in read_files(nodes.wal_dir("a1")).items() if "." not in name
        } == wal
    assert (stalled.state, receiver(servers).state, nodes.records.rebuilding_nodes()) == (
        "killed",
        "running",
        rebuilding,
    )


def test_wait_for_a_write_quorum_rebuilds_only_the_stuck_nodes(
    servers: Any, nodes: StorageNodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(storage_nodes, "NODE_STALL_SECONDS", -1.0)
    write_files(nodes.folder, dict.fromkeys(["a1.log", "b1.log"], "is not in this server's history"))
    servers.sessions.answers["state = 'streaming'"] = [(node, True, 500) for node in NODE_NAMES[2:]]
    assert nodes.wait_for_write_quorum("one")
    assert [node for node in NODE_NAMES if (nodes.wal_dir(node) / segment(7)).exists()] == ["a1"]
    assert receiver(servers).state == "running"


def test_source_is_overridden_only_for_the_writer_that_a_node_streams_from(
    servers: Any, nodes: StorageNodes
) -> None:
    add_instance(servers, "two")
    ports = []
    for writer, address in (("two", ("relay", 7002)), ("one", ("relay", 7001)), ("one", None)):
        nodes.override_wal_source("a1", writer, address)
        ports.append(
            psycopg.conninfo.conninfo_to_dict(receiver(servers).spec.command[1].removeprefix("--dbname="))[
                "port"
            ]
        )
    assert ports == ["6001", "7001", "6001"]
    nodes.inject_fault("a1", "pause")
    nodes.override_wal_source("a1", "one", ("relay", 7001))
    assert (receiver(servers).state, receiver(servers).spec.zone) == ("frozen", "az-a")
