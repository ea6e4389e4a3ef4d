"""Tests of `aurora_lab.emulator.dataplane.mysql`."""
