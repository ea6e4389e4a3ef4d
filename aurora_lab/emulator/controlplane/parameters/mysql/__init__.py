"""The parameter groups of Aurora MySQL. Their parameters are a table, so no server has to be asked for them."""
