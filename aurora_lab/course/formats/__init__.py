"""Reads, writes and merges lessons as notebooks and as text files."""
