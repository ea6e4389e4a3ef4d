"""RDS for PostgreSQL: DB instances that have their own storage and belong to no cluster."""
