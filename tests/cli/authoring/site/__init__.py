"""Tests of `aurora_lab.cli.authoring.site`."""
