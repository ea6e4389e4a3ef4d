"""Tests of `aurora_lab.models`."""
