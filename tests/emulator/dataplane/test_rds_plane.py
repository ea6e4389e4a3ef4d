"""Failovers and promotions of an RDS instance, on scripted servers."""

from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import rds_plane
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
)
from support.fakes.dataplane import add_instance, fake_plane, read_files


@pytest.fixture
def plane(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """The primary `one` and its standby `two`. Nothing is waited for."""
    for timeout in ("SYNC_TIMEOUT_SECONDS", "PROMOTION_TIMEOUT_SECONDS"):
        monkeypatch.setattr(rds_plane, timeout, 0.0)
    created = fake_plane(RdsInstancePlane, tmp_path)
    created.servers.sessions.expect("pg_reload_conf", "pg_promote")
    add_instance(created.servers, "one")
    add_instance(
        created.servers,
        "two",
        standby=True,
        limits={**created.layout.writer_limits().current, "max_connections": 300},
    )
    created.layout.set_writer_state(WriterState("one"))
    created.servers.sessions.answers["pg_logical_emit_message"] = [("0/50",)]
    return created


def spec(plane: Any, name: str) -> InstanceSpec:
    return plane.layout.instance_record(name).spec


def synchronous_standby(data: Path) -> str:
    return (
        (data / "postgresql.auto.conf")
        .read_text()
        .splitlines()[0]
        .removeprefix("synchronous_standby_names = ")
    )


@pytest.mark.parametrize("flushed", [(), ("0/0",), ("0/0", "0/50")])
def test_commits_wait_only_for_a_standby_that_has_caught_up(plane: Any, flushed: tuple[str, ...]) -> None:
    plane.servers.sessions.answers["sync_state"] = lambda name, standby, lsn: (
        [(1,)] * ((name, standby) == ("one", "two") and lsn in flushed)
    )
    if "0/50" in flushed:
        plane.set_synchronous_standby("ONE", "TWO")
    else:
        with pytest.raises(NotReachableError, match="The standby of ONE is not streaming"):
            plane.set_synchronous_standby("ONE", "TWO")
    assert synchronous_standby(plane.layout.data_dir("one")) == ("'\"two\"'" if "0/50" in flushed else "''")


@pytest.mark.parametrize(("planned", "event"), [(True, "stop one"), (False, "kill one")])
def test_failover_is_resumed_after_a_timeout_and_then_does_nothing(
    plane: Any, planned: bool, event: str
) -> None:
    standby, primary = spec(plane, "two"), spec(plane, "one")
    plane.servers.sessions.answers["pg_is_in_recovery"] = [(True,)]
    with pytest.raises(ClusterError, match="two-identifier was not promoted within 0 s"):
        plane.fail_over(standby, primary, planned)
    assert plane.layout.writer_state() == WriterState("one", "two")
    plane.servers.sessions.answers["pg_is_in_recovery"] = [(False,)]
    assert plane.fail_over(standby, primary, planned) == ()
    add_instance(plane.servers, "one", standby=True)
    assert plane.fail_over(standby, primary, planned) == ()
    assert (plane.servers.runtime.events, plane.layout.writer_state()) == ([event], WriterState("two"))
    assert (
        plane.layout.writer_limits().current["max_connections"],
        synchronous_standby(plane.layout.data_dir("two")),
    ) == (300, "''")


def test_standby_without_data_is_not_promoted(plane: Any) -> None:
    with pytest.raises(ClusterError, match="three has no data"):
        plane.fail_over(InstanceSpec("three", "three", 6003), spec(plane, "one"), True)
    assert (plane.servers.runtime.events, plane.layout.writer_state()) == ([], WriterState("one"))


def test_promoted_replica_takes_its_data_passwords_and_limits_along(plane: Any, tmp_path: Path) -> None:
    target, replica = fake_plane(RdsInstancePlane, tmp_path / "target"), spec(plane, "two")
    plane.layout.passfile.write_text("passwords")
    plane.layout.record_writer_limits("two")
    for _ in range(2):
        plane.promote_read_replica(replica, target)
    assert (read_files(target.layout.seed)["origin"], target.layout.passfile.read_text()) == (
        "two",
        "passwords",
    )
    assert target.layout.writer_limits().current["max_connections"] == 300
    assert (plane.layout.instance_names(), plane.servers.runtime.events) == (["one"], ["stop two"])
