"""Environments without the developer's own settings."""

import os

OFFLINE = {"AWS_EC2_METADATA_DISABLED": "true", "CHECKPOINT_DISABLE": "1"}
"""Without these, an AWS client that has no keys asks the instance metadata service, and Terraform its maker."""


def environment_without(*prefixes: str) -> dict[str, str]:
    """Return this process's environment without the variables that have a prefix, except those of `OFFLINE`."""
    return {name: value for name, value in os.environ.items() if not name.startswith(prefixes)} | OFFLINE
