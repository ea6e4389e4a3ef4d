"""Tests the torture target for a Multi-AZ RDS instance."""

from datetime import UTC, datetime

import pytest

from aurora_lab.emulator.runtime import processes
from aurora_lab.harness.torture.rds_instance import RdsInstanceTarget
from support.fakes.script import patch_everywhere
from support.fakes.scripted_region import REGION_DOWN

pytestmark = pytest.mark.extended

EARLIEST = {"RestoreWindow": {"EarliestTime": datetime(2026, 3, 1, 12, 30, 5, 250, tzinfo=UTC)}}


def region_status(*others, status="available", **standby):
    standby = {"synchronous": True, "server": "running", "server_port": 6002, "az": "us-west-2b", **standby}
    entry = {"id": "tortured", "status": status, "server": "running", "server_port": 6001, "az": "us-west-2a"}
    databases = [*({"id": name, "status": "deleting"} for name in others), entry | {"standby": standby}]
    return {"clusters": [], "dsql": [], "databases": databases}


@pytest.fixture
def target(scripted, create_target):
    scripted.lab.answers["status"] = region_status("other")
    return create_target(RdsInstanceTarget)


@pytest.mark.parametrize(
    "status",
    [
        region_status(synchronous=False),
        region_status(server="stopped"),
        region_status(status="rebooting"),
        REGION_DOWN,
    ],
)
def test_instance_is_healthy_only_with_a_running_synchronous_standby(target, scripted, status):
    assert target.is_healthy()
    scripted.lab.answers["status"] = status
    assert not target.is_healthy()


@pytest.mark.parametrize(
    ("kind", "name", "is_hit"),
    [
        ("instance", "tortured", False),
        ("instance", "standby", True),
        ("az", "us-west-2a", False),
        ("az", "us-west-2b", True),
    ],
)
def test_fault_that_stops_only_the_standby_counts_for_it_and_its_az(
    target, scripted, start_process, monkeypatch, *, kind, name, is_hit
):
    _, standby = (
        start_process("postgres", "-D", target.home.data / "db", "-p", port) for port in (6001, 6002)
    )
    scripted.lab.answers["fault"] = lambda **_: processes.freeze(standby)
    patch_everywhere(monkeypatch, processes, kill_server=lambda process, _folder: processes.freeze(process))
    assert target.apply_fault(kind, name, "kill") is is_hit


@pytest.mark.parametrize("answer", [None, REGION_DOWN])
def test_undo_needs_no_status_and_is_no_hit(target, scripted, answer):
    scripted.lab.answers["status"] = REGION_DOWN
    scripted.lab.answers["fault"] = answer
    assert target.apply_fault("az", "us-west-2a", "undo") is False
    assert scripted.changes == [("fault", {"kind": "az", "name": "us-west-2a", "action": "undo"})]


@pytest.mark.parametrize(
    ("backup", "message", "is_announced"),
    [
        (EARLIEST, "The window now begins at 2026-03-01T12:30:05Z.", True),
        (EARLIEST, "The window now begins at 2026-03-01T12:30:04Z.", False),
        ({}, "The window now begins at 2026-03-01T12:30:05Z.", False),
        (None, "", False),
    ],
)
def test_shrunk_window_is_announced_only_by_an_event_with_its_new_start(
    target, scripted, backup, message, is_announced
):
    response = ConnectionRefusedError() if backup is None else {"DBInstanceAutomatedBackups": [backup]}
    scripted.aws.answers["describe_db_instance_automated_backups"] = response
    scripted.aws.answers["describe_events"] = {"Events": [{"Message": "Restarted."}, {"Message": message}]}
    assert target.has_window_shrink_event() is is_announced
