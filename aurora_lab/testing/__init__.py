"""What people's own programs get: a cluster of their own, incidents, and a report of how they took them."""
