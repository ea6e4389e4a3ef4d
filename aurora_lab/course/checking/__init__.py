"""Runs an exercise's check, and returns its verdict."""
