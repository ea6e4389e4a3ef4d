"""Tests of `aurora_lab.emulator.controlplane.blue_green`."""
