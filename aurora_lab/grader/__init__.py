"""Grades notebooks, each confined in a process of its own, with a region of its own."""
