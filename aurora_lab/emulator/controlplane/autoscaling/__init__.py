"""Application Auto Scaling for Aurora readers: its API, its alarms and its controller."""
