"""Tests of `aurora_lab.course.views`."""
