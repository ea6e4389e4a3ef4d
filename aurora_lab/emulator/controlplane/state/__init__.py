"""A Region's state (documents, endpoints, clock, events, metrics) and the helpers that components share."""
