"""Tests of `aurora_lab.emulator.controlplane.replica_clusters`."""
