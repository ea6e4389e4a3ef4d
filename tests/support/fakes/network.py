"""Builds VPCs in a served fake region, through the EC2 API as a tutorial would."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from moto.ec2.models import ec2_backends
from moto.kms.models import kms_backends

from aurora_lab.emulator.controlplane.security_groups.ec2 import patch_default_vpc_ids
from support.fakes.served_region import ServedRegion, start_served_region


@contextmanager
def start_region_with_empty_ec2(folder: Path) -> Iterator[ServedRegion]:
    """Serve a fake region whose EC2 and KMS have nothing left from other tests."""
    with start_served_region(folder) as served:
        account, name = served.region.account, served.region.name
        with patch_default_vpc_ids():
            ec2_backends[account][name].reset()
        kms_backends[account][name].reset()
        yield served


class Vpc:
    """The VPC 10.20.0.0/16, with a /24 subnet in each of the given zones, and a DB subnet group of them."""

    def __init__(self, served: ServedRegion, zones: str = "bc") -> None:
        self.ec2 = served.boto_client("ec2")
        self.id = self.ec2.create_vpc(CidrBlock="10.20.0.0/16")["Vpc"]["VpcId"]
        self.subnets = [self.add_subnet(zone, number) for number, zone in enumerate(zones)]
        self.subnet_group = f"in-{self.id}"
        served.rds.create_db_subnet_group(
            DBSubnetGroupName=self.subnet_group, DBSubnetGroupDescription="test", SubnetIds=self.subnets
        )

    def add_subnet(self, zone: str, number: int) -> str:
        response = self.ec2.create_subnet(
            VpcId=self.id, CidrBlock=f"10.20.{number}.0/24", AvailabilityZone=f"us-west-2{zone}"
        )
        return str(response["Subnet"]["SubnetId"])

    def add_security_group(self, name: str = "") -> str:
        name = name or uuid.uuid4().hex
        return str(
            self.ec2.create_security_group(GroupName=name, Description="test", VpcId=self.id)["GroupId"]
        )

    def default_security_group(self) -> str:
        filters = [{"Name": "vpc-id", "Values": [self.id]}, {"Name": "group-name", "Values": ["default"]}]
        return str(self.ec2.describe_security_groups(Filters=filters)["SecurityGroups"][0]["GroupId"])
