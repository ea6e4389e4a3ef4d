"""Tests of `aurora_lab.emulator.controlplane.rds_api`."""
