"""Tests of `aurora_lab.course.checking`."""
