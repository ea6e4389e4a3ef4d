"""Tests of the Resource Groups Tagging API on RDS, DSQL and moto's services, through boto3."""

from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from support.fakes.served_region import ServedRegion

LOGIN = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}


def create_cluster(served: ServedRegion, name: str, **tags: str) -> str:
    params = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql", **LOGIN}
    tag_list = [{"Key": key, "Value": value} for key, value in tags.items()]
    arn: str = served.rds.create_db_cluster(**params, Tags=tag_list)["DBCluster"]["DBClusterArn"]
    return arn


@pytest.mark.extended
def test_tags_of_rds_dsql_and_sns_are_listed_filtered_added_and_removed(served_region: ServedRegion) -> None:
    api, sns, dsql = (served_region.boto_client(name) for name in ("resourcegroupstaggingapi", "sns", "dsql"))
    shop, other = (
        create_cluster(served_region, "shop", team="a"),
        create_cluster(served_region, "other", team="b", stage="test"),
    )
    create_cluster(served_region, "plain")
    topic = sns.create_topic(Name="heard", Tags=[{"Key": "team", "Value": "a"}])["TopicArn"]
    # A fake region can't run DSQL, so store the cluster's document directly.
    tickets = "arn:aws:dsql:us-west-2:123456789012:cluster/tickets"
    document = {
        "identifier": "tickets",
        "arn": tickets,
        "endpoint": "tickets.dsql.us-west-2.on.aws",
        "status": "FAILED",
        "tags": {"team": "c"},
        "_lab": {"port": 1},
    }
    served_region.region.store.put(DSQL_CLUSTER, "tickets", document)

    def matching_arns(**params: Any) -> list[str]:
        return [item["ResourceARN"] for item in api.get_resources(**params)["ResourceTagMappingList"]]

    assert matching_arns() == sorted([shop, other, topic, tickets])
    assert (
        matching_arns(ResourceTypeFilters=["rds:cluster"])
        == matching_arns(ResourceTypeFilters=["rds"])
        == [other, shop]
    )
    assert matching_arns(TagFilters=[{"Key": "team", "Values": ["a"]}]) == sorted([shop, topic])
    assert matching_arns(TagFilters=[{"Key": "team", "Values": ["a", "b"]}, {"Key": "stage"}]) == [other]
    assert matching_arns(ResourceARNList=[tickets, "arn:aws:rds:us-west-2:123456789012:db:nobody"]) == [
        tickets
    ]
    assert api.get_tag_keys()["TagKeys"] == ["stage", "team"]
    assert api.get_tag_values(Key="team")["TagValues"] == ["a", "b", "c"]

    response = api.tag_resources(ResourceARNList=[shop, topic, tickets], Tags={"checked": "yes"})
    assert response["FailedResourcesMap"] == {}
    checked = {"Key": "checked", "Value": "yes"}
    assert checked in served_region.rds.list_tags_for_resource(ResourceName=shop)["TagList"]
    assert checked in sns.list_tags_for_resource(ResourceArn=topic)["Tags"]
    assert dsql.list_tags_for_resource(resourceArn=tickets)["tags"]["checked"] == "yes"
    api.untag_resources(ResourceARNList=[shop, topic, tickets], TagKeys=["checked", "team"])
    assert matching_arns(TagFilters=[{"Key": "checked"}]) == []
    # A resource that once had tags is still listed.
    (mapping,) = api.get_resources(ResourceARNList=[shop])["ResourceTagMappingList"]
    assert mapping == {"ResourceARN": shop, "Tags": []}


def test_tag_resources_reports_unknown_arns_and_reserved_keys_as_failed(served_region: ServedRegion) -> None:
    api, shop = served_region.boto_client("resourcegroupstaggingapi"), create_cluster(served_region, "shop")
    unknown, foreign = shop.replace("shop", "nobody"), shop.replace("us-west-2", "eu-west-1")
    function = "arn:aws:lambda:us-west-2:123456789012:function:f"
    failed = api.tag_resources(ResourceARNList=[shop, unknown, foreign, function], Tags={"a": "b"})
    assert set(failed["FailedResourcesMap"]) == {unknown, foreign, function}
    assert "Could not find" in failed["FailedResourcesMap"][unknown]["ErrorMessage"]
    assert api.tag_resources(ResourceARNList=[shop], Tags={"rds:x": "b"})["FailedResourcesMap"]
    with pytest.raises(ClientError, match="InvalidParameterException"):
        api.get_resources(ResourceARNList=[shop], TagFilters=[{"Key": "a"}])
