"""Server logs, as RDS exposes them in its API and in CloudWatch Logs."""
