"""The complete RDS API: the operations of all resources."""
