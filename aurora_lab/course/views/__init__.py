"""The views for learners: the map of a cluster, bills, plots."""
