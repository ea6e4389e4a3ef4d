"""The lab's own interface: status at a glance, faults, the clock."""
