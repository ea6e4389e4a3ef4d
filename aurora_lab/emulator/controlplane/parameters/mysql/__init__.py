"""The parameter groups of Aurora MySQL. Their parameters come from a static table, so no server is queried."""
