"""Tests of `aurora_lab.cli.learning`."""
