"""Tests of `aurora_lab.jupyter`."""
