"""`aurora-lab torture`: injects faults into a cluster under load, and checks that no acknowledged write is lost."""
