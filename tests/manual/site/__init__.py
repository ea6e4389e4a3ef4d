"""Tests of `aurora_lab.manual.site`."""
