"""The optional cells on a real AWS account."""
