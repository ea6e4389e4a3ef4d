"""Checks an account's default VPC and permissions before a lesson creates anything in it."""

import shlex
from collections.abc import Collection
from dataclasses import dataclass

from botocore.exceptions import ClientError

from aurora_lab.course.display.error_advice import error_code
from aurora_lab.course.real_aws.errors import ACCESS_DENIED_CODES
from aurora_lab.course.real_aws.permissions import AccessReport, ClientFactory

MIN_ZONES = 2
"""The number of Availability Zones that a DB subnet group must cover (FACTS 8.47)."""


@dataclass(frozen=True, slots=True)
class PreflightFindings:
    errors: tuple[str, ...] = ()
    """The reasons why the cells would fail, each with its remedy."""
    warnings: tuple[str, ...] = ()
    """The checks that couldn't be run."""

    def __add__(self, other: PreflightFindings) -> PreflightFindings:
        return PreflightFindings((*self.errors, *other.errors), (*self.warnings, *other.warnings))


def check_default_vpc(create_client: ClientFactory, region: str, profile: str | None) -> PreflightFindings:
    """Check the default VPC, which RDS uses because the cells name no DB subnet group.

    Raise ClientError or BotoCoreError.
    """
    options = shlex.join([*(["--profile", profile] if profile else []), "--region", region])
    try:
        problem = _find_vpc_problem(create_client, region, options)
    except ClientError as error:
        if error_code(error) not in ACCESS_DENIED_CODES:
            raise
        return PreflightFindings(
            warnings=(
                f"Not checked: whether the default VPC of {region} can be used, since you aren't allowed to call "
                f"{error.operation_name}.",
            )
        )
    return PreflightFindings(errors=(problem,) if problem else ())


def _find_vpc_problem(create_client: ClientFactory, region: str, options: str) -> str:
    # In the lab's shell, `aws` would send these commands to the lab.
    shell_hint = "in a shell of your own"
    ec2 = create_client("ec2")
    vpcs = ec2.describe_vpcs(Filters=[{"Name": "is-default", "Values": ["true"]}])["Vpcs"]
    if not vpcs:
        return (
            f"This account has no default VPC in {region}, and the cells need one [8.47]: choose another Region, "
            f"or create one with `aws ec2 create-default-vpc {options}`, {shell_hint}."
        )
    vpc = vpcs[0]["VpcId"]
    subnets = ec2.describe_subnets(Filters=[{"Name": "vpc-id", "Values": [vpc]}])["Subnets"]
    zones = {subnet["AvailabilityZone"] for subnet in subnets if subnet.get("DefaultForAz")}
    if len(zones) < MIN_ZONES:
        return (
            f"The default VPC of {region} has default subnets in {len(zones)} of the {MIN_ZONES} Availability Zones "
            f"that RDS needs [8.47]: add them with `aws ec2 create-default-subnet --availability-zone ZONE "
            f"{options}`, {shell_hint}."
        )
    try:
        groups = create_client("rds").describe_db_subnet_groups(DBSubnetGroupName="default")["DBSubnetGroups"]
    except ClientError as error:
        if error_code(error) != "DBSubnetGroupNotFoundFault":
            raise
        return ""  # RDS creates it with the first database.
    if stale := [group["VpcId"] for group in groups if group["VpcId"] != vpc]:
        return (
            f"The DB subnet group `default` of {region} belongs to {stale[0]}, which is not the default VPC any more "
            f"[8.47]: choose another Region, or delete the group with `aws rds delete-db-subnet-group "
            f"--db-subnet-group-name default {options}`, {shell_hint}."
        )
    return ""


def permission_findings(access: AccessReport, actions: Collection[str], subject: str) -> PreflightFindings:
    """Report the `actions` that are denied or unverified. `subject` says who needs them, such as "Lesson 14"."""
    denied = ", ".join(action for action in actions if action in access.denied)
    unverified = ", ".join(action for action in actions if action in access.unverified)
    error = (
        f"{subject} needs permissions that you lack: {denied}. Ask the account's administrator for them, or name "
        "another profile."
    )
    warning = (
        f"Not checked: whether you may call {unverified}. {subject} needs them, but IAM's policy simulator "
        "(iam:SimulatePrincipalPolicy) couldn't confirm them."
    )
    return PreflightFindings((error,) if denied else (), (warning,) if unverified else ())
