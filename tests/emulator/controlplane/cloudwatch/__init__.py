"""Tests of `aurora_lab.emulator.controlplane.cloudwatch`."""
