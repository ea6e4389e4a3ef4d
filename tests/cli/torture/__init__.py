"""Tests of `aurora_lab.cli.torture`."""
