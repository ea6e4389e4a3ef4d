"""The types of the stored documents, and functions that look them up."""
