"""Tests that a server which can never start ends in the status `failed`, without repeated events."""

import secrets
from typing import NoReturn

import pytest

from aurora_lab.emulator.controlplane.clusters import steps, volume_steps
from aurora_lab.emulator.controlplane.controllers import failures
from aurora_lab.emulator.dataplane.quorum_commit import NoReadQuorumError
from aurora_lab.emulator.dataplane.types import VersionMismatchError
from aurora_lab.emulator.runtime.base import ServerStartError, ToolError
from aurora_lab.emulator.runtime.errors import PermanentStartError
from support.fakes.planes import FakePlane
from support.fakes.region import MYSQL, FakeRegion, create_mysql_cluster
from support.waiting import eventually

CAUSE = "the option is not supported"


def failure_events(region: FakeRegion) -> list[str]:
    return [event["Message"] for event in region.rds("DescribeEvents")["Events"] if CAUSE in event["Message"]]


@pytest.mark.parametrize("step", ["create_volume", "start_writer"])
def test_permanent_start_error_fails_without_retry_and_emits_one_event(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    def fail(*_: object) -> NoReturn:
        raise PermanentStartError(CAUSE)

    monkeypatch.setattr(FakePlane, step, fail)
    create_mysql_cluster(fake_region)
    if step == "start_writer":
        instance = {"DBInstanceIdentifier": "shop-1", "DBInstanceClass": "db.r6g.large", **MYSQL}
        fake_region.rds("CreateDBInstance", DBClusterIdentifier="shop", **instance)
    eventually(
        lambda: "failed" in fake_region.statuses("shop"), "the cluster or its instance has the status failed"
    )
    assert len(failure_events(fake_region)) == 1


@pytest.mark.slow
def test_error_with_random_path_is_emitted_once_and_again_at_retry_limit(
    fake_region: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(*_: object) -> NoReturn:
        raise ToolError(f"/data/template.making-{secrets.token_hex(4)}/data: {CAUSE}")

    monkeypatch.setattr(volume_steps, "VOLUME_RETRY_LIMIT_SECONDS", 5.0)
    monkeypatch.setattr(steps, "INSTANCE_RETRY_LIMIT_SECONDS", 5.0)
    monkeypatch.setattr(FakePlane, "create_volume", fail)
    create_mysql_cluster(fake_region)
    eventually(lambda: fake_region.statuses("shop") == {"failed"}, "the cluster has the status failed")
    assert [
        message.startswith("The cluster could not be created") for message in failure_events(fake_region)
    ] == [
        False,
        True,
    ]


@pytest.mark.parametrize(
    ("reason", "fails_early"),
    [("database files are incompatible with server", True), ("could not create any TCP/IP sockets", False)],
)
def test_server_that_rejects_its_own_data_has_a_short_retry_limit(monkeypatch, reason, fails_early):
    tracker = failures.FailureTracker(None)
    monkeypatch.setattr(tracker, "failing_seconds", lambda _server: failures.REJECTED_START_RETRY_SECONDS)
    assert tracker.is_unrecoverable(ServerStartError(f"It exited: FATAL:  {reason}"), 300) is fails_early


@pytest.mark.parametrize(
    ("error", "is_ignored"),
    [(NoReadQuorumError(2), True), (VersionMismatchError("quorum-test is old"), False)],
)
def test_lost_quorum_is_told_by_its_error_and_not_by_a_word(fake_region, monkeypatch, error, is_ignored):
    def fail(*_: object) -> NoReturn:
        raise error

    monkeypatch.setattr(FakePlane, "start_writer", fail)
    create_mysql_cluster(fake_region)
    instance = {"DBInstanceIdentifier": "shop-1", "DBInstanceClass": "db.r6g.large", **MYSQL}
    fake_region.rds("CreateDBInstance", DBClusterIdentifier="shop", **instance)
    eventually(lambda: failures.all_failure_causes(fake_region) == [str(error)], "the failure is reported")
    assert (failures.all_failure_causes(fake_region, ignore_lost_quorum=True) == []) is is_ignored
