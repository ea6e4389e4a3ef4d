"""Blue/green deployments: change a replicating clone of a cluster, then switch over to it (FACTS 16.10)."""
