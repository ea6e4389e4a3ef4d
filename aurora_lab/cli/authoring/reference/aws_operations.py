"""The page of the AWS operations that the emulator supports."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import groupby

from aurora_lab.cli.authoring.reference.markdown import format_code, format_list, format_names
from aurora_lab.emulator.controlplane.api_coverage import action_support
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from aurora_lab.emulator.controlplane.moto.mount import MOTO_SERVICES

SERVICE_TITLES = {
    "rds": "RDS and Aurora",
    "application-autoscaling": "Application Auto Scaling",
    "dsql": "Aurora DSQL",
    "rds-data": "RDS Data API",
    "pi": "Performance Insights",
    "cloudwatch": "Amazon CloudWatch",
    "resourcegroupstaggingapi": "Resource Groups Tagging API",
}


def render() -> Iterator[str]:
    yield "# Supported AWS operations"
    yield (
        "A supported operation may not support all of its parameters. To see which ones the region implements, "
        "which it only stores, and which it refuses and why, run:"
    )
    yield format_code("aurora-lab api CreateDBCluster", "sh")
    yield (
        "The lists are based on the version of botocore that the project pins. A parameter that is newer than that "
        "is refused by name. For behavior, see [Differences from AWS](differences/index.md)."
    )
    for service in PROVIDERS:
        yield from _render_service(service)
    yield "## Other services"
    yield (
        "[moto](https://docs.getmoto.org/) serves these services at the same address, and its documentation lists "
        f"their operations: {format_names(sorted(MOTO_SERVICES))}."
    )


def _render_service(service: str) -> Iterator[str]:
    support = action_support(service)
    supported = sorted(name for name in support if support[name])
    unsupported = sorted(support.keys() - supported)
    yield f"## {SERVICE_TITLES[service]}"
    yield f"`aws {service}` has {len(support)} operations, and {len(supported)} are supported."
    if service == "rds":
        yield "If the region can't create a kind of resource, listing it returns an empty list, as in a new account."
    for heading, names in (("Supported", supported), ("Not supported", unsupported)):
        if names:
            yield f"### {heading} in `{service}`"
            yield format_list(format_names(group) for _, group in groupby(names, _leading_verb))


def _leading_verb(operation: str) -> str:
    return re.split(r"(?<=[a-z])(?=[A-Z])", operation)[0]
