"""Tests of `aurora_lab.harness.torture`."""
