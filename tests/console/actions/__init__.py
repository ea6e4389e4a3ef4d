"""Tests of `aurora_lab.console.actions`."""
