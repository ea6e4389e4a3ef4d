"""Tests of `aurora_lab.emulator.runtime.locales`."""
