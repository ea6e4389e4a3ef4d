"""Tests of `aurora_lab.emulator.controlplane.api.codec`."""
