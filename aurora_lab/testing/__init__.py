"""Tools for testing applications: temporary clusters, pytest fixtures and the failover drill."""
