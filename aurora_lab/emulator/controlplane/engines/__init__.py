"""The database engines: their properties, versions and validation rules. Their servers run in `dataplane/`."""
