"""Aurora read replicas of RDS for PostgreSQL instances, and their promotion. Loaded on first use."""
