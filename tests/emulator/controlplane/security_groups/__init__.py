"""Tests of `aurora_lab.emulator.controlplane.security_groups`."""
