"""Tests of `aurora_lab.grader`."""
