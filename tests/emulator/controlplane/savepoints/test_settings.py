"""Tests that outages are read and restored as settings."""

from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
from aurora_lab.emulator.controlplane.savepoints.settings import find_changed, read_settings, restore_settings


def test_outages_are_ended_and_brought_back(fake_region):
    fake_region.regions.open("eu-west-1")
    states = [read_settings(fake_region)]
    for kind, name, action in (
        ("az", "us-west-2a", "pause"),
        ("network", "eu-west-1", "cut"),
        ("region", "eu-west-1", "kill"),
    ):
        apply_fault(fake_region, {"kind": kind, "name": name, "action": action})
        states.append(read_settings(fake_region))
        assert states[-1][f"{kind} us-west-2 {name}"] == action
    for saved in (states[0], states[3], states[1], states[2]):
        restore_settings(fake_region, saved, find_changed(saved, read_settings(fake_region)))
        assert read_settings(fake_region) == saved


def test_setting_that_needs_no_change_or_has_no_region_does_not_stop_the_others(fake_region):
    saved = {**read_settings(fake_region), "global-lag us-west-2 ": 700}
    gone = "replica-lag eu-west-1 "
    restore_settings(
        fake_region, {**saved, gone: 5}, ["replica-lag us-west-2 ", gone, "global-lag us-west-2 "]
    )
    assert read_settings(fake_region) == saved
