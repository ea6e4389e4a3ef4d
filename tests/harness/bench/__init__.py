"""Tests of `aurora_lab.harness.bench`."""
