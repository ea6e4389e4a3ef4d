"""Tests of `aurora_lab.course.iac`."""
