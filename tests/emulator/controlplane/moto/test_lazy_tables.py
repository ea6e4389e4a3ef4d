"""EC2's large tables are read only by the requests that need them."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.extended

PROGRAM = """
from aurora_lab.emulator.controlplane.moto.mount import MotoMount

with MotoMount().locked_backend("ec2") as ec2:
    from moto.ec2.models import instance_types

    offerings = instance_types.INSTANCE_TYPE_OFFERINGS["region"]
    print(len(ec2.describe_security_groups()), len(instance_types.INSTANCE_TYPES), "amis" in vars(ec2))
    ec2.describe_instance_type_offerings()
    print(*(region for region, items in offerings.items() if "data" in vars(items)))
"""


def test_network_requests_read_no_table_and_offerings_only_those_of_their_region():
    # In a new process, since other tests here may have read the tables.
    output = subprocess.check_output([sys.executable, "-c", PROGRAM], text=True)
    assert output.splitlines() == ["1 0 False", "us-west-2"]


def test_requests_that_need_a_table_get_it(served_region):
    ec2 = served_region.boto_client("ec2")
    (micro,) = ec2.describe_instance_types(InstanceTypes=["t3.micro"])["InstanceTypes"]
    assert micro["MemoryInfo"]["SizeInMiB"] == 1024
    filters = [{"Name": "instance-type", "Values": ["t3.micro"]}]
    offerings = ec2.describe_instance_type_offerings(Filters=filters)["InstanceTypeOfferings"]
    assert offerings == [{"InstanceType": "t3.micro", "LocationType": "region", "Location": "us-west-2"}]
    snapshots = {item["SnapshotId"] for item in ec2.describe_snapshots()["Snapshots"]}
    image, *_ = ec2.describe_images(Owners=["amazon"])["Images"]
    assert image["BlockDeviceMappings"][0]["Ebs"]["SnapshotId"] in snapshots
