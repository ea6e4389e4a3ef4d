"""Tests of `aurora_lab.emulator.endpoints`."""
