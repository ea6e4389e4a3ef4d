"""The stored documents: their types, and how to find one."""
