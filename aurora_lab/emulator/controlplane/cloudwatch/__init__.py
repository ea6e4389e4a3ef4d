"""Amazon CloudWatch: metrics, alarms and dashboards. `state/metrics.py` holds the samples."""
