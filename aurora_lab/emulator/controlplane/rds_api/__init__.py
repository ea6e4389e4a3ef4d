"""The complete RDS API, assembled from the actions of all resources."""
