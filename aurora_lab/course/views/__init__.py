"""Visualizations for learners: the cluster map, bills and plots."""
