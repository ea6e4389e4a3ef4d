"""Tests of `aurora_lab.testing`."""
