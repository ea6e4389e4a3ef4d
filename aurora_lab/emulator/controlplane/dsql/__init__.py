"""Aurora DSQL: its API, and a relay that makes real PostgreSQL servers behave like DSQL."""
