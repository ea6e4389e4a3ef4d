"""Aurora clusters, their instances, snapshots and backups."""
