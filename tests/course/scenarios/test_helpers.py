"""Tests what `lab.wait_until_available` says during an AZ outage, on a fake API."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from aurora_lab.course.scenarios import helpers


@pytest.mark.parametrize(("zone", "advises_undo"), [("us-west-2a", True), ("us-west-2c", False)])
def test_wait_advises_ending_only_an_outage_of_the_instances_az(monkeypatch, zone, advises_undo):
    rds = Mock()
    instance = {"DBInstanceStatus": "modifying", "AvailabilityZone": zone}
    rds.describe_db_instances.return_value = {"DBInstances": [instance]}
    monkeypatch.setattr(helpers, "failed_zones", lambda *_: ["us-west-2a"])
    monkeypatch.setattr(helpers, "wait_while", wait := Mock())
    helpers.wait_until_available(rds, "copy")
    pending_reason = wait.call_args.args[0]
    assert ("undo" in pending_reason()) is advises_undo
