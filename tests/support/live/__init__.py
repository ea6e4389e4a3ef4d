"""Real regions, clusters and servers for tests."""
