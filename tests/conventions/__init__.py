"""Tests of the project's own rules: style, layers, docs, workflows and the layout of the tests."""
