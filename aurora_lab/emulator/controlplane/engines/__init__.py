"""The database engines, each with all that the region asks it. What runs their servers is in `cluster/`."""
