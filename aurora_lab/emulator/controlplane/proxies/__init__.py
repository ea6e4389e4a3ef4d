"""RDS Proxy: many clients share a few connections to a cluster (UG `rds-proxy`)."""
