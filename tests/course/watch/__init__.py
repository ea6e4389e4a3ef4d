"""Tests of `aurora_lab.course.watch`."""
