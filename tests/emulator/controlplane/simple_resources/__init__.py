"""Tests of `aurora_lab.emulator.controlplane.simple_resources`."""
