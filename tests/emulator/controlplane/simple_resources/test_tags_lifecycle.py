"""Tags belong to their resource: they follow it to a new name, go with it, and never pass to a namesake."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.tagging import TaggingProvider
from support.fakes.read_back import AURORA, OPTION_GROUP, PROXY, SUBNET_GROUP, SUBNETS, TAGS
from support.fakes.region import MASTER_LOGIN, FakeRegion, start_fake_region
from support.waiting import eventually

IN_SHOP = {"DBClusterIdentifier": "shop"}
GROUP = {"DBParameterGroupFamily": "aurora-postgresql17", "Description": "of the shop"}
NOW = {"ApplyImmediately": True}
SKIP = {"SkipFinalSnapshot": True}
RDS_INSTANCE = {
    "Engine": "postgres",
    "DBInstanceClass": "db.t4g.micro",
    "AllocatedStorage": 20,
    **MASTER_LOGIN,
}


@dataclass
class Resource:
    kind: str
    suffix: str
    """Of the parameter that names it."""
    create: dict[str, Any]
    rename: dict[str, Any] | None = None
    delete: dict[str, Any] = field(default_factory=dict)

    def call(self, region: FakeRegion, verb: str, name: str, **params: Any) -> Any:
        return region.rds(f"{verb}{self.kind}", **{self.kind + self.suffix: name}, **params)

    def describe(self, region: FakeRegion, name: str) -> dict[str, Any]:
        """Return {} if it doesn't exist."""
        action = "DescribeDBProxies" if self.kind == "DBProxy" else f"Describe{self.kind}s"
        try:
            response = region.rds(action, **{self.kind + self.suffix: name})
        except AwsError as error:
            assert "NotFound" in error.code
            return {}
        (items,) = (value for value in response.values() if isinstance(value, list))
        return items[0] if items else {}

    def wait_for_tags(self, region: FakeRegion, name: str) -> tuple[str, list[Any]]:
        """Return its ARN and its tags, once it is available."""

        def find_available() -> dict[str, Any]:
            item = self.describe(region, name)
            return (
                item if item.get("DBInstanceStatus", item.get("Status", "available")) == "available" else {}
            )

        arn = eventually(find_available, f"{name} is available")[f"{self.kind}Arn"]
        return arn, region.rds("ListTagsForResource", ResourceName=arn)["TagList"]


RESOURCES = {
    "cluster": Resource("DBCluster", "Identifier", {"Engine": AURORA, **MASTER_LOGIN}, NOW, SKIP),
    "reader": Resource(
        "DBInstance", "Identifier", {"Engine": AURORA, "DBInstanceClass": "db.r6g.large", **IN_SHOP}, NOW
    ),
    "rds-instance": Resource("DBInstance", "Identifier", RDS_INSTANCE, NOW, SKIP),
    "global-cluster": Resource("GlobalCluster", "Identifier", {"Engine": AURORA}, {}),
    "proxy": Resource("DBProxy", "Name", PROXY, {}),
    "proxy-endpoint": Resource("DBProxyEndpoint", "Name", {"DBProxyName": "px", "VpcSubnetIds": SUBNETS}, {}),
    "endpoint": Resource("DBClusterEndpoint", "Identifier", {"EndpointType": "ANY", **IN_SHOP}),
    "cluster-snapshot": Resource("DBClusterSnapshot", "Identifier", IN_SHOP),
    "snapshot": Resource("DBSnapshot", "Identifier", {"DBInstanceIdentifier": "pg"}),
    "cluster-parameter-group": Resource("DBClusterParameterGroup", "Name", GROUP),
    "parameter-group": Resource("DBParameterGroup", "Name", GROUP),
    "subnet-group": Resource("DBSubnetGroup", "Name", SUBNET_GROUP),
    "option-group": Resource("OptionGroup", "Name", OPTION_GROUP),
}


@pytest.fixture(scope="module")
def region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRegion]:
    with start_fake_region(tmp_path_factory.mktemp("tags")) as region:
        region.create_cluster("shop")
        region.create_rds_instance()
        region.rds("CreateDBProxy", DBProxyName="px", **PROXY)
        RESOURCES["proxy"].wait_for_tags(region, "px")
        yield region


def tagged_arns(region: FakeRegion) -> set[str]:
    resources = TaggingProvider(region).get_resources(
        ResourceTypeFilters=["rds"], TagFilters=[{"Key": "team"}]
    )
    return {item["ResourceARN"] for item in resources["ResourceTagMappingList"]}


@pytest.mark.parametrize("label", [label for label, item in RESOURCES.items() if item.rename is not None])
def test_tags_follow_a_renamed_resource_and_leave_its_old_name(region: FakeRegion, label: str) -> None:
    resource, old, new = RESOURCES[label], f"old-{label}", f"new-{label}"
    others = tagged_arns(region)
    resource.call(region, "Create", old, **resource.create, Tags=TAGS)
    resource.wait_for_tags(region, old)
    resource.call(region, "Modify", old, **{f"New{resource.kind}{resource.suffix}": new}, **resource.rename)
    arn, tags = resource.wait_for_tags(region, new)
    assert (tags, resource.describe(region, old)) == (TAGS, {})
    eventually(
        lambda: not any(host.startswith(f"{old}.") for host in region.dns_zone.names()), "no host is left"
    )

    resource.call(region, "Create", old, **resource.create)
    assert resource.wait_for_tags(region, old)[1] == []
    assert tagged_arns(region) - others == {arn}


@pytest.mark.extended
@pytest.mark.parametrize("label", RESOURCES)
def test_tags_go_with_a_deleted_resource(region: FakeRegion, label: str) -> None:
    resource, name = RESOURCES[label], f"gone-{label}"
    others = tagged_arns(region)
    resource.call(region, "Create", name, **resource.create, Tags=TAGS)
    arn, tags = resource.wait_for_tags(region, name)
    assert (tags, tagged_arns(region) - others) == (TAGS, {arn})
    resource.call(region, "Delete", name, **resource.delete)
    eventually(lambda: not resource.describe(region, name), f"{name} is deleted")
    assert "NotFound" in region.rds.expect_error("ListTagsForResource", ResourceName=arn)[0]

    resource.call(region, "Create", name, **resource.create)
    assert (resource.wait_for_tags(region, name)[1], tagged_arns(region)) == ([], others)


def test_custom_endpoints_and_their_tags_go_with_their_cluster(region: FakeRegion) -> None:
    cluster, endpoint = RESOURCES["cluster"], RESOURCES["endpoint"]
    region.create_cluster("owner", instances=0)
    endpoint.call(region, "Create", "owned", DBClusterIdentifier="owner", EndpointType="ANY", Tags=TAGS)
    cluster.call(region, "Delete", "owner", **SKIP)
    eventually(lambda: not cluster.describe(region, "owner"), "the cluster is deleted")
    endpoint.call(region, "Create", "owned", **endpoint.create)
    assert endpoint.wait_for_tags(region, "owned")[1] == []
