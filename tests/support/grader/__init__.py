"""Submissions and classes for tests of the grader."""
