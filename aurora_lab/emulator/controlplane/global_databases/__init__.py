"""Global databases: clusters in several Regions, of which one accepts writes."""
