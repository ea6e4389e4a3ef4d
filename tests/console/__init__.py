"""Tests of `aurora_lab.console`."""
