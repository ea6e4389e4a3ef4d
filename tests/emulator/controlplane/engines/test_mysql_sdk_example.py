"""Tests that AWS's introductory Aurora example, which uses Aurora MySQL, works against the emulator.

It makes the same boto3 calls in the same order as `python/example_code/aurora` in awsdocs/aws-doc-sdk-examples, and
picks its choices from the responses, as the example's user would.
"""

from typing import Any

from botocore.exceptions import ClientError

from support.api.stub_server import expect_client_error
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

ENGINE, GROUP, CLUSTER = "aurora-mysql", "doc-example-group", "doc-example-aurora"


def test_aws_sdk_example_creates_and_deletes_group_cluster_instance_and_snapshot(
    served_region: ServedRegion,
) -> None:
    rds = served_region.rds
    group, cluster = {"DBClusterParameterGroupName": GROUP}, {"DBClusterIdentifier": CLUSTER}
    assert (
        expect_client_error(rds.describe_db_cluster_parameter_groups, **group)[0]
        == "DBParameterGroupNotFound"
    )
    versions = rds.describe_db_engine_versions(Engine=ENGINE)["DBEngineVersions"]
    families = sorted({item["DBParameterGroupFamily"] for item in versions})
    family = families[-1]
    rds.create_db_cluster_parameter_group(**group, DBParameterGroupFamily=family, Description="An example.")
    [created] = rds.describe_db_cluster_parameter_groups(**group)["DBClusterParameterGroups"]
    assert created["DBParameterGroupFamily"] == family

    def parameters(**extra: str) -> list[dict[str, Any]]:
        pages = rds.get_paginator("describe_db_cluster_parameters").paginate(**group, **extra)
        return [item for page in pages for item in page["Parameters"]]

    changed = []
    for item in parameters():
        if item["ParameterName"].startswith("auto_increment") and item["IsModifiable"]:
            assert item["DataType"] == "integer"
            low, high = map(int, item["AllowedValues"].split("-"))
            changed.append({**item, "ParameterValue": str(min(low + 4, high))})
    assert len(changed) == 2
    rds.modify_db_cluster_parameter_group(**group, Parameters=changed)
    assert {item["ParameterName"]: item["ParameterValue"] for item in parameters(Source="user")} == {
        "auto_increment_increment": "5",
        "auto_increment_offset": "5",
    }

    assert expect_client_error(rds.describe_db_clusters, **cluster)[0] == "DBClusterNotFoundFault"
    offered = rds.describe_db_engine_versions(Engine=ENGINE, DBParameterGroupFamily=family)[
        "DBEngineVersions"
    ]
    login = {"MasterUsername": "admin", "MasterUserPassword": "correct-horse-9"}
    version = offered[0]["EngineVersion"]
    rds.create_db_cluster(
        **cluster, **group, **login, DatabaseName="docexampledb", Engine=ENGINE, EngineVersion=version
    )

    def status(call: Any, kind: str, field: str = "Status", **params: str) -> str | None:
        try:
            return str(call(**params)[kind][0][field])
        except ClientError:
            return None

    eventually(
        lambda: status(rds.describe_db_clusters, "DBClusters", **cluster) == "available",
        "the cluster is there",
    )
    instance = {"DBInstanceIdentifier": CLUSTER}
    assert expect_client_error(rds.describe_db_instances, **instance)[0] == "DBInstanceNotFound"
    paginator = rds.get_paginator("describe_orderable_db_instance_options")
    pages = paginator.paginate(Engine=ENGINE, EngineVersion=version)
    classes = sorted(
        {item["DBInstanceClass"] for page in pages for item in page["OrderableDBInstanceOptions"]}
    )
    size = next(name for name in classes if name != "db.serverless")
    rds.create_db_instance(**instance, **cluster, Engine=ENGINE, DBInstanceClass=size)

    def instance_status() -> str | None:
        return status(rds.describe_db_instances, "DBInstances", "DBInstanceStatus", **instance)

    eventually(lambda: instance_status() == "available", "the instance is there")
    snapshot = {"DBClusterSnapshotIdentifier": f"{CLUSTER}-kept"}
    rds.create_db_cluster_snapshot(**snapshot, **cluster)
    eventually(
        lambda: status(rds.describe_db_cluster_snapshots, "DBClusterSnapshots", **snapshot) == "available",
        "the snapshot is there",
    )

    rds.delete_db_instance(**instance, SkipFinalSnapshot=True, DeleteAutomatedBackups=True)
    rds.delete_db_cluster(**cluster, SkipFinalSnapshot=True)
    eventually(
        lambda: instance_status() is status(rds.describe_db_clusters, "DBClusters", **cluster) is None,
        "both are gone",
    )
    rds.delete_db_cluster_parameter_group(**group)
    assert (
        expect_client_error(rds.describe_db_cluster_parameter_groups, **group)[0]
        == "DBParameterGroupNotFound"
    )
