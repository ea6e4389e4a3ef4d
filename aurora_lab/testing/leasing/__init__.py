"""The server side of the pytest fixtures: leases databases to tests and injects faults into their clusters."""
