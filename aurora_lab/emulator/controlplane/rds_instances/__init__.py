"""RDS for PostgreSQL: instances with a volume of their own."""
