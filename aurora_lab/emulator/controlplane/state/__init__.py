"""The state of a Region: its documents, names and clock, and the records of what happened."""
