"""Tests of `aurora_lab.course.formats`."""
