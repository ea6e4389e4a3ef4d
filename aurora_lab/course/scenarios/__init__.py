"""Scenarios: the workloads and faults that lessons apply to a cluster, and the helpers that they share."""
