"""Blue/green deployments: a clone replicates a cluster, is changed, and then replaces it (FACTS 16.10)."""
