"""The data plane: the servers, storage nodes and backups of one cluster or RDS instance."""
