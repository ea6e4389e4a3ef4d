"""Starting and diagnosing MySQL readers, on scripted servers."""

import json
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.mysql import readers
from aurora_lab.emulator.dataplane.mysql.binlog_generations import read_reader_generation
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from support.fakes.dataplane import PASSWORD, add_instance, fake_mysql_servers, write_files

HEALTHY = {
    "Source_Port": 6001,
    "Source_Retry_Count": 0,
    "Replica_IO_Running": "Yes",
    "Replica_SQL_Running": "Yes",
    "Replica_SQL_Running_State": "Applying batch",
    "Relay_Source_Log_File": "binlog.000002",
    "Exec_Source_Log_Pos": 500,
}
IDLE = {"Replica_SQL_Running_State": "Replica has read all relay log; waiting for more updates"}
LOCKED = {"Replica_SQL_Running_State": "Waiting for table metadata lock"}


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    """The writer `one` and the healthy reader `two`."""
    created = fake_mysql_servers(tmp_path)
    created.sessions.expect("REPLICA", "RESET")
    created.layout.set_writer_state(WriterState("one"))
    add_instance(created, "one")
    add_instance(created, "two")

    def clone(_writer: str, target: str) -> list[Any]:
        Path(target).mkdir()
        return []

    created.sessions.answers = {
        "SHOW REPLICA STATUS": [HEALTHY],
        "gtid_executed": [("uuid:1-5",)],
        "GTID_SUBSET": [(1,)],
        "CLONE": clone,
    }
    return created


def start_reader(servers: Any) -> tuple[str, ...]:
    return readers.start_reader(servers, servers.layout.instance_record("two").spec, "one")


def reset_binlog(servers: Any, number: int, position: int) -> None:
    generation = {"number": number, "shift": 2, "ended": ["binlog.000002", position]}
    write_files(servers.layout.volume, {"log.json": json.dumps(generation)})


@pytest.mark.parametrize(
    ("status", "lag_ms", "diagnosis"),
    [
        ({}, 60_000, ""),
        ({"Replica_IO_Running": "Connecting"}, 0, "it isn't receiving the binlog"),
        ({"Replica_IO_Running": "No", "Last_IO_Errno": 1236, "Last_IO_Error": "purged"}, 0, "purged"),
        (
            {"Replica_SQL_Running": "No", "Last_SQL_Errno": 1062, "Last_SQL_Error": "duplicate"},
            0,
            "duplicate",
        ),
        ({"Replica_SQL_Running": "No"}, 0, "it isn't receiving the binlog"),
        (IDLE, 2000, ""),
        (IDLE, 2001, "it is missing commits that the writer won't send"),
        (LOCKED, 10_000, ""),
        (
            LOCKED,
            10_001,
            "a client session holds a lock that blocks replication (Waiting for table metadata lock)",
        ),
    ],
)
def test_diagnosis_says_why_a_reader_does_not_replicate(
    servers: Any, status: dict[str, Any], lag_ms: float, diagnosis: str
) -> None:
    servers.sessions.answers["SHOW REPLICA STATUS"] = [HEALTHY | status]
    assert readers.diagnose_replication(servers, "two", lag_ms) == diagnosis


@pytest.mark.parametrize(
    "status",
    [
        {},
        {"Source_Port": 6009},
        {"Source_Retry_Count": 10},
        {"Replica_IO_Running": "No"},
        {"Replica_SQL_Running": "No"},
    ],
)
def test_replication_is_restarted_unless_it_runs_from_this_writer(
    servers: Any, status: dict[str, Any]
) -> None:
    servers.sessions.answers |= {
        "SHOW REPLICA STATUS": [HEALTHY | status],
        "STOP REPLICA": ClusterError("not a replica"),
    }
    assert start_reader(servers) == ()
    start = ("two", "START REPLICA USER = %s PASSWORD = %s", "rdsrepladmin", PASSWORD)
    assert (servers.sessions.matching("START REPLICA"), servers.runtime.events) == (
        [start] if status else [],
        [],
    )


@pytest.mark.parametrize(
    ("version", "reset"), [("8.0.32", "RESET MASTER"), ("8.4.2", "RESET BINARY LOGS AND GTIDS")]
)
def test_reader_that_has_applied_everything_follows_a_reset_of_the_binlog(
    servers: Any, version: str, reset: str
) -> None:
    servers.template.version = version
    reset_binlog(servers, 1, 500)
    assert readers.diagnose_replication(servers, "two", 0) == "the writer's binary log was reset"
    start_reader(servers)
    assert servers.sessions.matching(reset)
    assert (len(servers.sessions.matching("START REPLICA")), servers.runtime.events) == (1, [])
    assert readers.diagnose_replication(servers, "two", 0) == ""


@pytest.mark.parametrize(("generation", "position"), [(1, 501), (2, 500)])
def test_reader_that_has_missed_commits_before_a_reset_is_cloned_again(
    servers: Any, generation: int, position: int
) -> None:
    reset_binlog(servers, generation, position)
    start_reader(servers)
    assert servers.runtime.events == ["kill two", "start two"]
    assert read_reader_generation(servers.layout.data_dir("two")) == generation


def test_reader_that_cannot_catch_up_is_cloned_only_once(
    servers: Any, caplog: pytest.LogCaptureFixture
) -> None:
    broken = HEALTHY | {"Last_SQL_Errno": 1062, "Last_SQL_Error": "duplicate"}
    servers.sessions.answers |= {"SHOW REPLICA STATUS": [broken], "GTID_SUBSET": [(0,)]}
    with pytest.raises(NotReachableError, match="two-identifier can't replicate from its writer"):
        start_reader(servers)
    assert servers.runtime.events == ["kill two", "start two"]
    assert "two can't replicate: duplicate" in caplog.messages


@pytest.mark.parametrize(
    ("writer_dies", "events"), [(True, ["kill one"]), (False, ["kill two", "start two"])]
)
def test_reader_keeps_its_data_if_a_failure_is_the_writers(
    servers: Any, writer_dies: bool, events: list[str]
) -> None:
    def fail(*_: object) -> Exception:
        if writer_dies:
            servers.kill("one")
        return ClusterError("connection lost")

    servers.sessions.answers["GTID_SUBSET"] = fail
    with pytest.raises(ClusterError, match="connection lost"):
        start_reader(servers)
    assert servers.runtime.events == events
