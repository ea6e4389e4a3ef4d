"""Controllers: threads that make servers match documents, one per cluster or RDS replication group."""
