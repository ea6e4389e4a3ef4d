"""Tests of `aurora_lab.course.kernel`."""
