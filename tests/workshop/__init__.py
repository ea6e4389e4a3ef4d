"""Tests of `aurora_lab.workshop`."""
