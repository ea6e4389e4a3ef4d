"""The servers' logs, as RDS shows them."""
