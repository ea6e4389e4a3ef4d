"""Tests of `aurora_lab.emulator.controlplane.server_logs`."""
