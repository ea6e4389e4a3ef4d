"""Tests of `aurora_lab.authoring`."""
