"""Tests of `aurora_lab.emulator.client`."""
