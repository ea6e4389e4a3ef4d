"""Tests of `aurora_lab.cli.teaching`."""
