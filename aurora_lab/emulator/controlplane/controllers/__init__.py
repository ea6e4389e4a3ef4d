"""The threads that make servers match the documents: one for each cluster and family of RDS instances."""
