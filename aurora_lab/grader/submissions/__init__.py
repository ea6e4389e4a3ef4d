"""Finds what a class hands in, and whose it is, and keeps it with its grades."""
