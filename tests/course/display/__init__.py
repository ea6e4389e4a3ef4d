"""Tests of `aurora_lab.course.display`."""
