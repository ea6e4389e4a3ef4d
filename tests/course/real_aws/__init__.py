"""Tests of `aurora_lab.course.real_aws`."""
