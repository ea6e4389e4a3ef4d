"""Tests of `aurora_lab.common`."""
