"""Tests of `aurora_lab.cli.region`."""
