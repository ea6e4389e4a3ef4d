"""The resources that the cases work on, and the functions that create them."""

from functools import partial

from support.fakes.parameter_cases import (
    Resource,
)
from support.fakes.read_back import (
    AURORA,
    OTHER_SECURITY_GROUPS,
    PROXY,
    SUBNETS,
    Params,
    ReadBackRegion,
)
from support.fakes.region import MASTER_LOGIN, create_mysql_with_writer

ARN = "arn:aws:rds:us-west-2:123456789012"
KEY = "arn:aws:kms:us-west-2:123456789012:key/own"
GROUPS = OTHER_SECURITY_GROUPS
THREE_SUBNETS = [*SUBNETS, "subnet-0c0000000000000c0"]
PASSWORD = "another-horse-7"
OLD_MINOR, NEXT_MAJOR = "17.9", "18.6"
SHOP, PG, NOW = {"DBClusterIdentifier": "shop"}, {"DBInstanceIdentifier": "pg"}, {"ApplyImmediately": True}
NEW_CLUSTER = {"Engine": AURORA, **MASTER_LOGIN}
MIN_PAGE_SIZE = 20

CLUSTER = Resource("DBCluster", "DBClusterIdentifier", "shop")
SOURCE_CLUSTER = Resource("DBCluster", "DBClusterIdentifier", "source")
MEMBER = Resource("DBInstance", "DBInstanceIdentifier", "shop-1")
RDS_INSTANCE = Resource("DBInstance", "DBInstanceIdentifier", "pg")
ENDPOINT = Resource("DBClusterEndpoint", "DBClusterEndpointIdentifier", "custom")
DB_PROXY = Resource("DBProxy", "DBProxyName", "px")
PROXY_ENDPOINT = Resource("DBProxyEndpoint", "DBProxyEndpointName", "extra")


def create_source_cluster(lab: ReadBackRegion, mysql: bool = False) -> None:
    """Create the cluster `source` and its snapshot `saved`. Copies of them have the database `origin`."""
    common: Params = {"DatabaseName": "origin", "StorageEncrypted": True}
    if mysql:
        create_mysql_with_writer(lab.region, "source", BacktrackWindow=60, **common)
    else:
        lab.region.create_cluster("source", EngineVersion=OLD_MINOR, **common)
    lab.rds("CreateDBClusterSnapshot", DBClusterIdentifier="source", DBClusterSnapshotIdentifier="saved")
    lab.wait_available("DBClusterSnapshot", {"DBClusterSnapshotIdentifier": "saved"})


create_mysql_source = partial(create_source_cluster, mysql=True)


def create_pg(lab: ReadBackRegion) -> None:
    # In the subnet group `wide`, an instance isn't public by default either.
    lab.region.create_rds_instance("pg", PubliclyAccessible=False)


def create_source_instance(lab: ReadBackRegion) -> None:
    """Create `pg`, and the instance `source` with its snapshot `saved`. Copies of them have the database `origin`."""
    create_pg(lab)
    lab.region.create_rds_instance("source", DBName="origin", StorageEncrypted=True)
    lab.rds("CreateDBSnapshot", DBInstanceIdentifier="source", DBSnapshotIdentifier="saved")
    lab.region.wait_for_snapshot("saved")


def create_replica(lab: ReadBackRegion) -> None:
    lab.region.create_rds_instance("source")
    lab.rds("CreateDBInstanceReadReplica", **PG, SourceDBInstanceIdentifier="source")


def create_endpoint(lab: ReadBackRegion) -> None:
    lab.rds("CreateDBClusterEndpoint", **SHOP, DBClusterEndpointIdentifier="custom", EndpointType="ANY")
    lab.region.create_cluster("other")


def create_proxy_endpoint(lab: ReadBackRegion) -> None:
    lab.rds("CreateDBProxyEndpoint", DBProxyName="px", DBProxyEndpointName="extra", VpcSubnetIds=SUBNETS)
    lab.rds("CreateDBProxy", DBProxyName="other", **PROXY)
    lab.wait_available("DBProxy", {"DBProxyName": "other"})


def create_cluster_group(lab: ReadBackRegion, family: str, name: str, value: str) -> Params:
    """Create a cluster parameter group with one setting, and return the request parameter that names it."""
    group = {"DBClusterParameterGroupName": "changed"}
    setting = {"ParameterName": name, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
    lab.rds("CreateDBClusterParameterGroup", **group, DBParameterGroupFamily=family, Description="-")
    lab.rds("ModifyDBClusterParameterGroup", **group, Parameters=[setting])
    return group


def create_groups_of_next_major(lab: ReadBackRegion) -> None:
    family = {"DBParameterGroupFamily": "aurora-postgresql18", "Description": "-"}
    lab.rds("CreateDBClusterParameterGroup", DBClusterParameterGroupName="next", **family)
    lab.rds("CreateDBParameterGroup", DBParameterGroupName="next", **family)
