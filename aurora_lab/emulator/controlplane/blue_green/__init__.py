"""Blue/green deployments: a copy of a cluster follows it, is changed, and takes its place (FACTS 16.10)."""
