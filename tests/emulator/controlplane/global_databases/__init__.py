"""Tests of `aurora_lab.emulator.controlplane.global_databases`."""
