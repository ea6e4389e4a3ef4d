"""Tests of `aurora_lab.emulator.controlplane.migration`."""
