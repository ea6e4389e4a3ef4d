"""The other side of the pytest fixtures: a process that lends databases to tests, and breaks their clusters."""
