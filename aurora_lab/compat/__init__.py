"""Keeps what earlier releases offered working: module paths, names and notebooks."""
