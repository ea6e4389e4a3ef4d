"""Collects a class's submissions, attributes them to learners, and stores and exports their grades."""
