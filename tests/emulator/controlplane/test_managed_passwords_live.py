"""Master passwords that RDS manages and rotates in Secrets Manager."""

import json
from contextlib import closing
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.store import Store
from support.live.region import (
    MASTER_USERNAME,
    LocalRegion,
    eventually,
    expect_aws_error,
    start_local_region,
    unique_name,
)

pytestmark = pytest.mark.extended

INVALID_COMBINATION = "InvalidParameterCombination"


def read_secret(region: LocalRegion, name: str) -> dict[str, Any]:
    """Return the user name and password in a cluster's managed secret."""
    arn = region.describe_cluster(name)["MasterUserSecret"]["SecretArn"]
    secret: dict[str, Any] = json.loads(
        region.boto_client("secretsmanager").get_secret_value(SecretId=arn)["SecretString"]
    )
    return secret


def test_managed_password_rotates_on_request_and_cannot_be_changed_directly(region: LocalRegion) -> None:
    rds, secrets = region.rds, region.boto_client("secretsmanager")
    name = unique_name("managed")
    params = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql", "MasterUsername": MASTER_USERNAME}
    expect_aws_error(
        rds.create_db_cluster,
        INVALID_COMBINATION,
        **params,
        MasterUserPassword="chosen-1",
        ManageMasterUserPassword=True,
    )
    cluster = rds.create_db_cluster(**params, ManageMasterUserPassword=True)["DBCluster"]
    arn = cluster["MasterUserSecret"]["SecretArn"]
    rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1",
        DBInstanceClass="db.t4g.medium",
        Engine="aurora-postgresql",
        DBClusterIdentifier=name,
    )
    region.wait_available(name)
    first = read_secret(region, name)
    host = region.describe_cluster(name)["Endpoint"]

    def log_in(password: str) -> None:
        region.connect(host, user=first["username"], password=password).close()

    log_in(first["password"])
    description = secrets.describe_secret(SecretId=arn)
    assert (description["OwningService"], description["RotationRules"]) == (
        "rds",
        {"AutomaticallyAfterDays": 7},
    )
    for change in (
        lambda: secrets.put_secret_value(SecretId=arn, SecretString="mine"),
        lambda: secrets.delete_secret(SecretId=arn),
    ):
        expect_aws_error(change, "InvalidRequestException")

    secrets.rotate_secret(SecretId=arn)
    eventually(lambda: read_secret(region, name) != first, "the secret has changed")
    second = read_secret(region, name)
    log_in(second["password"])
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        log_in(first["password"])
    region.wait_available(name)

    expect_aws_error(
        rds.modify_db_cluster, INVALID_COMBINATION, DBClusterIdentifier=name, RotateMasterUserPassword=True
    )
    rds.modify_db_cluster(DBClusterIdentifier=name, RotateMasterUserPassword=True, ApplyImmediately=True)
    eventually(lambda: read_secret(region, name) != second, "ModifyDBCluster has rotated the password again")
    region.wait_available(name)
    events = rds.describe_events(SourceIdentifier=name, SourceType="db-cluster")["Events"]
    assert [event["Message"] for event in events].count("Reset master credentials.") == 2

    # The calls with which Terraform creates and destroys an `aws_secretsmanager_secret_rotation`.
    for rules in ({"AutomaticallyAfterDays": 1001}, {"ScheduleExpression": "rate(3 hours)"}):
        expect_aws_error(
            secrets.rotate_secret, "InvalidParameterException", SecretId=arn, RotationRules=rules
        )
    rate = {"ScheduleExpression": "rate(15 days)", "Duration": "3h"}
    rotated = secrets.rotate_secret(SecretId=arn, RotationRules=rate)
    assert (rotated["ARN"], rotated["Name"]) == (arn, secrets.describe_secret(SecretId=arn)["Name"])
    eventually(
        lambda: secrets.get_secret_value(SecretId=arn)["VersionId"] == rotated["VersionId"],
        "the version that RotateSecret returned is the current one",
    )
    region.wait_available(name)
    assert secrets.describe_secret(SecretId=arn)["RotationRules"] == rate
    secrets.rotate_secret(SecretId=arn, RotationRules={"AutomaticallyAfterDays": 30}, RotateImmediately=False)
    description = secrets.describe_secret(SecretId=arn)
    assert (description["RotationEnabled"], description["RotationRules"]) == (
        True,
        {"AutomaticallyAfterDays": 30},
    )
    secrets.cancel_rotate_secret(SecretId=arn)
    description = secrets.describe_secret(SecretId=arn)
    assert (description["RotationEnabled"], "NextRotationDate" in description) == (False, False)

    expect_aws_error(
        rds.modify_db_cluster, INVALID_COMBINATION, DBClusterIdentifier=name, MasterUserPassword="chosen-22"
    )
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ManageMasterUserPassword=False, MasterUserPassword="chosen-22"
    )
    region.wait_available(name)
    assert "MasterUserSecret" not in region.describe_cluster(name)
    expect_aws_error(secrets.describe_secret, "ResourceNotFoundException", SecretId=arn)
    log_in("chosen-22")


@pytest.mark.slow
def test_rotation_that_became_due_while_region_was_stopped_runs_at_start() -> None:
    with start_local_region() as region:
        name = region.create_cluster()
        region.rds.modify_db_cluster(DBClusterIdentifier=name, ManageMasterUserPassword=True)
        region.wait_available(name)
        first = read_secret(region, name)
        client.stop_region(region.home)
        with closing(Store(region.home.state)) as store:
            cluster = store.get("DBCluster", name)
            assert cluster is not None
            cluster["_lab"]["rotated_at"] = "2026-01-02T03:04:05.000Z"
            store.put("DBCluster", name, cluster)
        region.start()
        region.wait_available(name)
        eventually(
            lambda: read_secret(region, name) != first, "the overdue rotation has changed the password"
        )
        host, second = region.describe_cluster(name)["Endpoint"], read_secret(region, name)
        region.wait_available(name)
        assert region.query(host, "SELECT 1", password=second["password"]) == [(1,)]
