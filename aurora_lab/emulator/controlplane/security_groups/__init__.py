"""EC2's security groups, as far as they determine who can reach a database."""
