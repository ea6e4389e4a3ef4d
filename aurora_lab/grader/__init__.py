"""Grades notebooks, each in a sandboxed process with its own temporary region."""
