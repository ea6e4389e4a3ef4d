"""Tests of `aurora_lab.compat`."""
