"""Tests of `aurora_lab.course.overview`."""
