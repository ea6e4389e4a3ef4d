"""Tests that moto restores the records of a state file of version 1, after their migration."""

import pytest

from aurora_lab.emulator.controlplane.moto.persistence.s3 import OBJECT_VERSION
from aurora_lab.emulator.controlplane.simple_resources.subnets import EC2_SECURITY_GROUP
from aurora_lab.emulator.controlplane.store import Document, Kind
from support.fakes.served_region import RestartableRegion
from support.releases.version_1 import mark_as_version_1

pytestmark = pytest.mark.extended


def restart_from_version_1(restartable: RestartableRegion) -> None:
    mark_as_version_1(restartable.region.store)
    restartable.restart()


def test_copy_that_has_the_upload_of_its_source_is_readable(restartable: RestartableRegion) -> None:
    s3, dump, copy = (
        restartable.client("s3"),
        {"Bucket": "shop", "Key": "dump"},
        {"Bucket": "shop", "Key": "copy"},
    )
    s3.create_bucket(Bucket="shop", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
    upload = {**dump, "UploadId": s3.create_multipart_upload(**dump, ChecksumAlgorithm="CRC32")["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"rows")["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    s3.copy_object(**copy, CopySource=dump)
    source, record = restartable.region.store.all(OBJECT_VERSION)
    taken_over = {field: source[field] for field in ("Upload", "Checksum", "ChecksumAlgorithm", "Headers")}
    restartable.region.store.put(OBJECT_VERSION, record["Id"], record | taken_over)
    restart_from_version_1(restartable)
    without_checksum = record | {"Checksum": None, "ChecksumAlgorithm": None}
    assert restartable.region.store.get(OBJECT_VERSION, record["Id"]) == without_checksum
    assert restartable.client("s3").get_object(**copy)["Body"].read() == b"rows"


def test_vpc_without_a_default_group_gets_one(restartable: RestartableRegion) -> None:
    vpc = restartable.client("ec2").create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
    [lost] = restartable.region.store.group_by(EC2_SECURITY_GROUP, "VpcId")[vpc]
    restartable.region.store.delete(EC2_SECURITY_GROUP, lost["GroupId"])
    restart_from_version_1(restartable)
    ec2 = restartable.client("ec2")
    [group] = ec2.describe_security_groups(Filters=[{"Name": "vpc-id", "Values": [vpc]}])["SecurityGroups"]
    assert (group["GroupName"], len(group["GroupId"])) == ("default", len(lost["GroupId"]))
    assert [rule["UserIdGroupPairs"][0]["GroupId"] for rule in group["IpPermissions"]] == [group["GroupId"]]
    assert [rule["IpRanges"] for rule in group["IpPermissionsEgress"]] == [[{"CidrIp": "0.0.0.0/0"}]]


@pytest.mark.essential
def test_topics_buses_and_rules_with_fewer_fields_are_restored(restartable: RestartableRegion) -> None:
    store, prefix = restartable.region.store, "arn:aws:events:us-west-2:123456789012"
    topic = "arn:aws:sns:us-west-2:123456789012:orders.fifo"
    rule = {"name": "all", "state": "DISABLED", "pattern": '{"source": ["shop"]}', "targets": [], "tags": {}}
    records: dict[tuple[str, str], Document] = {
        ("SnsTopic", topic): {"name": "orders.fifo", "arn": topic, "fifo_topic": "true", "_tags": {}},
        ("EventBus", "shop"): {"name": "shop"},
        ("EventRule", f"{prefix}:rule/all"): {**rule, "event_bus_name": "default"},
        ("EventRule", f"{prefix}:rule/shop/all"): {**rule, "event_bus_name": "shop"},
    }
    for (kind, name), record in records.items():
        store.put(Kind(kind), name, record)
    restart_from_version_1(restartable)
    assert restartable.client("sns").get_topic_attributes(TopicArn=topic)["Attributes"]["FifoTopic"] == "true"
    restartable.client("events").enable_rule(Name="all", EventBusName="shop")
    restartable.restart()
    states = [
        restartable.client("events").describe_rule(Name="all", EventBusName=bus)["State"]
        for bus in ("default", "shop")
    ]
    assert (states, len(restartable.region.store.all(Kind("EventRule")))) == (["DISABLED", "ENABLED"], 2)
