"""Token logins on clusters that have no writer of their own."""

import pytest

from support.live.global_database import OTHER_REGION, GlobalDatabase
from support.live.rds_instances import create_rds_instance, describe_rds_instance, instance_host
from support.live.region import eventually, start_local_region, unique_name

pytestmark = pytest.mark.slow
CREATE_USER_SQL = "CREATE USER till PASSWORD 'till-password' IN ROLE rds_iam"


def assert_only_token_works(region, cluster, aws_region=""):
    host = cluster["ReaderEndpoint"]
    token = region.boto_client("rds", aws_region).generate_db_auth_token(host, cluster["Port"], "till")
    assert region.query(host, "SELECT current_user", user="till", password=token) == [("till",)]
    assert "must sign in with" in region.connection_error(host, user="till", password="till-password")


def test_aurora_read_replica_accepts_a_token(region):
    source = create_rds_instance(region)
    region.query(instance_host(region, source), CREATE_USER_SQL)
    name = unique_name("new")
    region.rds.create_db_cluster(
        DBClusterIdentifier=name,
        Engine="aurora-postgresql",
        ReplicationSourceIdentifier=describe_rds_instance(region, source)["DBInstanceArn"],
        EnableIAMDatabaseAuthentication=True,
    )
    region.add_instance(name, f"{name}-1")
    assert_only_token_works(region, region.describe_cluster(name))
    assert region.query(instance_host(region, source), "SELECT 1", user="till", password="till-password")
    region.rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True, DeleteDBInstances=True)
    eventually(lambda: name not in str(region.rds.describe_db_clusters()), "the replica is deleted")


def test_global_secondary_accepts_a_token():
    with start_local_region() as region:
        world = GlobalDatabase(region)
        region.query(world.writer, CREATE_USER_SQL)
        world.add_secondary()
        world.rds(OTHER_REGION).modify_db_cluster(
            DBClusterIdentifier=world.name, EnableIAMDatabaseAuthentication=True, ApplyImmediately=True
        )
        eventually(world.is_in_sync, "the secondary is available")
        assert_only_token_works(region, world.describe_cluster(OTHER_REGION), OTHER_REGION)
