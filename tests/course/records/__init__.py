"""Tests of `aurora_lab.course.records`."""
