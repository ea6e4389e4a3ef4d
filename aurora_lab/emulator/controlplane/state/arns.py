"""Parses ARNs and resolves them to resource names. No other module parses them.

An ARN of another Region, account or resource type matches nothing here, even if it ends with the name of a local
resource. Code that used only that name could delete the wrong cluster.
"""

import re
from dataclasses import dataclass

from aurora_lab.emulator.controlplane.state.region_state import RegionState

_ARN_PATTERN = re.compile(r"arn:([^:]*):([^:]*):([^:]*):([^:]*):(?:([^:/]*)[:/])?(.*)", re.DOTALL)


@dataclass(frozen=True, slots=True)
class Arn:
    """An Amazon Resource Name, `arn:PARTITION:SERVICE:REGION:ACCOUNT:KIND:NAME`; some services write KIND/NAME."""

    partition: str
    service: str
    region: str
    account: str
    kind: str
    name: str


def parse_arn(text: str) -> Arn | None:
    """Return the parsed ARN, or None if `text` is not an ARN."""
    match = _ARN_PATTERN.fullmatch(text)
    return Arn(*(part or "" for part in match.groups())) if match else None


def resolve_resource_name(region: RegionState, kind: str, name_or_arn: str) -> str:
    """Return the lower-case name of the RDS resource that an identifier or ARN refers to.

    `kind` is the ARN's resource type, such as `cluster`, `db` or `pg`. An ARN of another type, Region or account
    yields "", which matches no resource.
    """
    arn = parse_arn(name_or_arn)
    if arn is None:
        return name_or_arn.lower()
    arn_region = "" if kind == "global-cluster" else region.name
    expected = ("aws", "rds", arn_region, region.account, kind)
    return (
        arn.name.lower()
        if (arn.partition, arn.service, arn.region, arn.account, arn.kind) == expected
        else ""
    )
