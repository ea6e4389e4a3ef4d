"""Tests of `aurora_lab.emulator.runtime.rdsutils`."""
