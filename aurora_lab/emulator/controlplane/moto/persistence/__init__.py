"""Keeps the resources of the supporting services in the state file, because moto keeps them only in memory.

Each resource is one JSON record. Only this package knows which of moto's attributes a field corresponds to, so an
update of moto may change the code here, but never the records.
"""
