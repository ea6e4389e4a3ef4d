"""Tests of `aurora_lab.course.checkpoints`."""
