"""Connects moto's EC2 to RDS: summaries of subnets and VPCs that RDS reads, and the ids of the default VPC."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

lazy from moto.ec2 import models

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.security_groups.vpc_summaries import (
    SUBNET_RECORD,
    store_summaries,
    store_vpc_summaries,
)
from aurora_lab.emulator.controlplane.simple_resources.subnets import (
    DEFAULT_SECURITY_GROUP,
    DEFAULT_SUBNETS,
    DEFAULT_VPC_ID,
    SUBNET,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState


def store_network_summaries(region: RegionState, backend: Any) -> None:
    """Bring the summaries in line with moto's backend and the stored security groups."""
    store_vpc_summaries(region, backend)
    subnets = {
        subnet.id: {
            "SubnetId": subnet.id,
            "VpcId": subnet.vpc_id,
            "AvailabilityZone": subnet.availability_zone,
        }
        for zone_subnets in backend.subnets.values()
        for subnet in zone_subnets.values()
        if subnet.id not in DEFAULT_SUBNETS
    }
    store_summaries(region, SUBNET, SUBNET_RECORD, subnets)


@contextmanager
def patch_default_vpc_ids() -> Iterator[None]:
    """Make moto give its default VPC, subnets and security group the ids that the RDS API reports."""
    subnets = iter(DEFAULT_SUBNETS)
    random_subnet_id = models.subnets.random_subnet_id  # type: ignore[attr-defined]
    with (
        patched(models.vpcs, "random_vpc_id", lambda: DEFAULT_VPC_ID),
        patched(models.subnets, "random_subnet_id", lambda: next(subnets, None) or random_subnet_id()),
        patched(models.security_groups, "random_security_group_id", lambda: DEFAULT_SECURITY_GROUP),
    ):
        yield
