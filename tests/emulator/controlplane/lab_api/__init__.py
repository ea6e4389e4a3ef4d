"""Tests of `aurora_lab.emulator.controlplane.lab_api`."""
