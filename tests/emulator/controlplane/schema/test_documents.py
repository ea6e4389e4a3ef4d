"""Tests lookups in resource documents.

`conventions/test_stored_types.py` and `releases/test_stored_home_live.py` test their stored form.
"""

from typing import Any

import pytest

from aurora_lab.emulator.controlplane.schema.documents import server_zone

pytestmark = pytest.mark.extended


def test_standby_has_no_zone_once_multi_az_is_turned_off() -> None:
    instance: Any = {
        "DbiResourceId": "primary",
        "AvailabilityZone": "us-west-2a",
        "SecondaryAvailabilityZone": "us-west-2b",
        "_lab": {"standby": {"resource": "standby"}},
    }
    assert [server_zone(instance, name) for name in ("primary", "standby")] == ["us-west-2a", "us-west-2b"]
    del instance["SecondaryAvailabilityZone"]  # ModifyDBInstance does this before the server is removed
    assert server_zone(instance, "standby") == ""
