"""Tests that the resources without a record type of their own survive a restart."""

import json
import lzma
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.simple_resources.subnets import DEFAULT_SUBNETS, DEFAULT_VPC_ID
from support.fakes.dataplane import fail_with

pytestmark = pytest.mark.extended

STORED = Path(__file__).with_name("other_resources.json.xz")
"""The records that moto 5.2.7 left after `create_resources`. Never record them again: users have such records."""
LISTS = {
    "ec2": """describe_instances describe_volumes describe_network_interfaces describe_addresses describe_key_pairs
        describe_vpc_peering_connections describe_transit_gateways describe_flow_logs describe_launch_templates
        describe_vpn_gateways describe_customer_gateways describe_transit_gateway_attachments""",
    "iam": "list_account_aliases list_open_id_connect_providers list_saml_providers list_virtual_mfa_devices",
    "sns": "list_platform_applications",
    "events": "list_connections list_api_destinations",
    "logs": "describe_delivery_destinations",
}


def launch(ec2, subnet=DEFAULT_SUBNETS[0], **params):
    response = ec2.run_instances(ImageId="ami-12c6146b", MinCount=1, MaxCount=1, SubnetId=subnet, **params)
    return response["Instances"][0]


def create_resources(restartable):
    ec2, iam, sns, events, logs = map(restartable.client, LISTS)
    ec2.create_key_pair(KeyName="bastion", KeyType="ed25519")
    group = ec2.create_security_group(GroupName="app", Description="app")["GroupId"]
    iam.create_instance_profile(InstanceProfileName="web")
    tags = [{"ResourceType": "instance", "Tags": [{"Key": "Name", "Value": "web"}]}]
    web = launch(ec2, SecurityGroupIds=[group], TagSpecifications=tags, IamInstanceProfile={"Name": "web"})
    address = ec2.allocate_address(Domain="vpc")["AllocationId"]
    ec2.associate_address(InstanceId=web["InstanceId"], AllocationId=address)
    ec2.stop_instances(InstanceIds=[launch(ec2)["InstanceId"]])
    vpc = ec2.create_vpc(CidrBlock="10.7.0.0/16")["Vpc"]["VpcId"]
    ec2.create_vpc_peering_connection(VpcId=vpc, PeerVpcId=DEFAULT_VPC_ID)
    gateway = ec2.create_transit_gateway()["TransitGateway"]["TransitGatewayId"]
    ec2.create_transit_gateway_vpc_attachment(
        TransitGatewayId=gateway, VpcId=DEFAULT_VPC_ID, SubnetIds=[DEFAULT_SUBNETS[0]]
    )
    logs.create_log_group(logGroupName="flows")
    role = "arn:aws:iam::123456789012:role/flows"
    ec2.create_flow_logs(
        ResourceType="VPC",
        ResourceIds=[vpc],
        TrafficType="ALL",
        LogGroupName="flows",
        DeliverLogsPermissionArn=role,
    )
    ec2.create_launch_template(LaunchTemplateName="web", LaunchTemplateData={"InstanceType": "t3.micro"})
    ec2.create_vpn_gateway(Type="ipsec.1")
    ec2.create_customer_gateway(Type="ipsec.1", PublicIp="192.0.2.1", BgpAsn=65000)
    iam.create_account_alias(AccountAlias="shop")
    iam.create_open_id_connect_provider(Url="https://id.example.com", ThumbprintList=["a" * 40])
    iam.create_saml_provider(Name="staff", SAMLMetadataDocument="a" * 1024)
    iam.create_virtual_mfa_device(VirtualMFADeviceName="phone")
    sns.create_platform_application(Name="app", Platform="GCM", Attributes={"PlatformCredential": "key"})
    key = {"ApiKeyAuthParameters": {"ApiKeyName": "key", "ApiKeyValue": "value"}}
    connection = events.create_connection(Name="pager", AuthorizationType="API_KEY", AuthParameters=key)
    events.create_api_destination(
        Name="pager",
        ConnectionArn=connection["ConnectionArn"],
        InvocationEndpoint="https://pager.example.com",
        HttpMethod="POST",
    )
    logs.put_delivery_destination(
        name="archive", deliveryDestinationConfiguration={"destinationResourceArn": "arn:aws:s3:::archive"}
    )


def describe_all(restartable):
    """Return the lists of all kinds, and assert that none is empty."""
    responses = [
        getattr(restartable.client(service), action)()
        for service, actions in LISTS.items()
        for action in actions.split()
    ]
    assert all(any(isinstance(value, list) and value for value in item.values()) for item in responses)
    return responses


def test_resources_are_described_alike_after_a_restart(restartable):
    create_resources(restartable)
    restartable.assert_survives_restart(lambda: describe_all(restartable))


def test_stored_pickles_open_with_this_version_of_moto(restartable):
    for kind, name, record in json.loads(lzma.decompress(STORED.read_bytes())):
        restartable.region.store.put(kind, name, record)
    restartable.restart()
    reservations = describe_all(restartable)[0]["Reservations"]
    assert [item["Instances"][0]["State"]["Name"] for item in reservations] == ["running", "stopped"]


def test_restored_instance_keeps_its_address_and_group_until_it_is_terminated(restartable):
    ec2 = restartable.client("ec2")
    vpc = ec2.create_vpc(CidrBlock="10.7.0.0/16")["Vpc"]["VpcId"]
    subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="10.7.0.0/24")["Subnet"]["SubnetId"]
    group = ec2.create_security_group(GroupName="app", Description="app", VpcId=vpc)["GroupId"]
    interface = {"DeviceIndex": 0, "DeleteOnTermination": True, "SubnetId": subnet, "Groups": [group]}
    response = ec2.run_instances(
        ImageId="ami-12c6146b", MinCount=1, MaxCount=1, NetworkInterfaces=[interface]
    )
    first = response["Instances"][0]

    restartable.restart()
    ec2 = restartable.client("ec2")
    second = launch(ec2, subnet)
    assert second["PrivateIpAddress"] != first["PrivateIpAddress"]
    with pytest.raises(ec2.exceptions.ClientError, match="DependencyViolation"):
        ec2.delete_security_group(GroupId=group)
    ec2.terminate_instances(InstanceIds=[first["InstanceId"], second["InstanceId"]])
    ec2.delete_security_group(GroupId=group)
    ec2.delete_subnet(SubnetId=subnet)
    ec2.delete_vpc(VpcId=vpc)

    restartable.restart()
    ec2 = restartable.client("ec2")
    states = [item["Instances"][0]["State"]["Name"] for item in ec2.describe_instances()["Reservations"]]
    assert (states, ec2.describe_volumes()["Volumes"]) == (["terminated"] * 2, [])


def test_refused_request_leaves_an_instance_running(restartable):
    ec2 = restartable.client("ec2")
    name = launch(ec2)["InstanceId"]
    with pytest.MonkeyPatch.context() as patch, pytest.raises(ec2.exceptions.ClientError):
        patch.setattr(restartable.region.store, "put", fail_with(AwsError("DiskFull", "The disk is full.")))
        ec2.stop_instances(InstanceIds=[name])
    assert ec2.describe_instances()["Reservations"][0]["Instances"][0]["State"]["Name"] == "running"


def test_images_and_snapshots_are_refused_because_they_would_be_lost(restartable):
    ec2 = restartable.client("ec2")
    name = launch(ec2)["InstanceId"]
    volumes = ec2.describe_volumes()["Volumes"]
    with pytest.raises(ec2.exceptions.ClientError, match=r"NotImplemented.*AMI or an EBS snapshot"):
        ec2.create_image(InstanceId=name, Name="web")
    with pytest.raises(ec2.exceptions.ClientError, match=r"NotImplemented.*AMI or an EBS snapshot"):
        ec2.create_snapshot(VolumeId=volumes[0]["VolumeId"])
    assert ec2.describe_volumes()["Volumes"] == volumes


def test_dashboards_and_insight_rules_keep_their_tags_and_states(restartable):
    cloudwatch, arn = restartable.client("cloudwatch"), "arn:aws:cloudwatch::123456789012:dashboard/shop"
    cloudwatch.put_dashboard(DashboardName="shop", DashboardBody="{}")
    restartable.client("cloudwatch", "eu-west-1").tag_resource(
        ResourceARN=arn, Tags=[{"Key": "a", "Value": "b"}]
    )
    cloudwatch.put_insight_rule(RuleName="top", RuleDefinition="{}")
    cloudwatch.disable_insight_rules(RuleNames=["top"])

    restartable.restart()
    cloudwatch = restartable.client("cloudwatch")
    assert cloudwatch.get_dashboard(DashboardName="shop")["DashboardBody"] == "{}"
    assert cloudwatch.list_tags_for_resource(ResourceARN=arn)["Tags"] == [{"Key": "a", "Value": "b"}]
    assert [rule["State"] for rule in cloudwatch.describe_insight_rules()["InsightRules"]] == ["DISABLED"]
