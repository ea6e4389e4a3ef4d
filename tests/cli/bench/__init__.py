"""Tests of `aurora_lab.cli.bench`."""
