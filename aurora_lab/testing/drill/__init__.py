"""The failover drill: injects faults while a program writes to a cluster, and reports how the program coped."""
