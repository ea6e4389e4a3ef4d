"""Commands that inspect, control and connect to the region."""
