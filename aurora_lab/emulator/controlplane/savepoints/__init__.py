"""Savepoints: copies of one lesson's resources, to which a notebook rolls back before it runs a cell again."""
