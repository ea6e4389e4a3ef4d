"""Connects a notebook's kernel to the region, and runs cells outside Jupyter."""
