"""The Resource Groups Tagging API, by boto3: tags of RDS, DSQL and what moto has. There is no server."""

from __future__ import annotations

from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from support.fakes.served_region import ServedRegion

LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


def cluster(served: ServedRegion, name: str, **tags: str) -> str:
    asked = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql", **LOGIN}
    listed = [{"Key": key, "Value": value} for key, value in tags.items()]
    arn: str = served.rds.create_db_cluster(**asked, Tags=listed)["DBCluster"]["DBClusterArn"]
    return arn


def test_tags_of_many_services_are_read_and_written(served_region: ServedRegion) -> None:
    api, sns, dsql = (served_region.boto_client(name) for name in ("resourcegroupstaggingapi", "sns", "dsql"))
    shop, other = (
        cluster(served_region, "shop", team="a"),
        cluster(served_region, "other", team="b", stage="test"),
    )
    cluster(served_region, "plain")
    topic = sns.create_topic(Name="heard", Tags=[{"Key": "team", "Value": "a"}])["TopicArn"]
    # It has no server on paper.
    tickets = "arn:aws:dsql:us-west-2:123456789012:cluster/tickets"
    kept = {
        "identifier": "tickets",
        "arn": tickets,
        "endpoint": "tickets.dsql.us-west-2.on.aws",
        "status": "FAILED",
        "tags": {"team": "c"},
        "_lab": {"port": 1},
    }
    served_region.region.store.put(DSQL_CLUSTER, "tickets", kept)

    def found(**asked: Any) -> list[str]:
        return [item["ResourceARN"] for item in api.get_resources(**asked)["ResourceTagMappingList"]]

    assert found() == sorted([shop, other, topic, tickets])
    assert found(ResourceTypeFilters=["rds:cluster"]) == found(ResourceTypeFilters=["rds"]) == [other, shop]
    assert found(TagFilters=[{"Key": "team", "Values": ["a"]}]) == sorted([shop, topic])
    assert found(TagFilters=[{"Key": "team", "Values": ["a", "b"]}, {"Key": "stage"}]) == [other]
    assert found(ResourceARNList=[tickets, "arn:aws:rds:us-west-2:123456789012:db:nobody"]) == [tickets]
    assert api.get_tag_keys()["TagKeys"] == ["stage", "team"]
    assert api.get_tag_values(Key="team")["TagValues"] == ["a", "b", "c"]

    done = api.tag_resources(ResourceARNList=[shop, topic, tickets], Tags={"checked": "yes"})
    assert done["FailedResourcesMap"] == {}
    checked = {"Key": "checked", "Value": "yes"}
    assert checked in served_region.rds.list_tags_for_resource(ResourceName=shop)["TagList"]
    assert checked in sns.list_tags_for_resource(ResourceArn=topic)["Tags"]
    assert dsql.list_tags_for_resource(resourceArn=tickets)["tags"]["checked"] == "yes"
    api.untag_resources(ResourceARNList=[shop, topic, tickets], TagKeys=["checked", "team"])
    assert found(TagFilters=[{"Key": "checked"}]) == []
    # What had tags once is still listed.
    (shown,) = api.get_resources(ResourceARNList=[shop])["ResourceTagMappingList"]
    assert shown == {"ResourceARN": shop, "Tags": []}


def test_pages_end(served_region: ServedRegion) -> None:
    api = served_region.boto_client("resourcegroupstaggingapi")
    arns = [
        cluster(served_region, f"c{number}", **{f"k{key}": "v" for key in range(40)}) for number in range(5)
    ]
    for size in ({"ResourcesPerPage": 2}, {"TagsPerPage": 100}):
        pages = list(api.get_paginator("get_resources").paginate(**size))
        assert [len(page["ResourceTagMappingList"]) for page in pages] == [2, 2, 1]
        assert [item["ResourceARN"] for page in pages for item in page["ResourceTagMappingList"]] == arns


def test_what_fails_is_named(served_region: ServedRegion) -> None:
    api, shop = served_region.boto_client("resourcegroupstaggingapi"), cluster(served_region, "shop")
    nobody, elsewhere = shop.replace("shop", "nobody"), shop.replace("us-west-2", "eu-west-1")
    function = "arn:aws:lambda:us-west-2:123456789012:function:f"
    failed = api.tag_resources(ResourceARNList=[shop, nobody, elsewhere, function], Tags={"a": "b"})
    assert set(failed["FailedResourcesMap"]) == {nobody, elsewhere, function}
    assert "not found" in failed["FailedResourcesMap"][nobody]["ErrorMessage"]
    assert api.tag_resources(ResourceARNList=[shop], Tags={"rds:x": "b"})["FailedResourcesMap"]
    with pytest.raises(ClientError, match="InvalidParameterException"):
        api.get_resources(ResourceARNList=[shop], TagFilters=[{"Key": "a"}])
