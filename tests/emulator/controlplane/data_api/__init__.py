"""Tests of `aurora_lab.emulator.controlplane.data_api`."""
