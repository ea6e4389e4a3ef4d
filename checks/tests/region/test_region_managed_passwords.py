"""A master password that RDS manages: it is in Secrets Manager, rotates, and nobody else changes it."""

from __future__ import annotations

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

COMBINATION = "InvalidParameterCombination"


def login(region: LocalRegion, name: str) -> dict[str, Any]:
    """What Secrets Manager has for a cluster."""
    arn = region.describe_cluster(name)["MasterUserSecret"]["SecretArn"]
    found: dict[str, Any] = json.loads(
        region.boto_client("secretsmanager").get_secret_value(SecretId=arn)["SecretString"]
    )
    return found


def test_the_password_is_in_secrets_manager_and_rotates(region: LocalRegion) -> None:
    rds, secrets = region.rds, region.boto_client("secretsmanager")
    name = unique_name("managed")
    made = {"DBClusterIdentifier": name, "Engine": "aurora-postgresql", "MasterUsername": MASTER_USERNAME}
    expect_aws_error(
        rds.create_db_cluster,
        COMBINATION,
        **made,
        MasterUserPassword="chosen-1",
        ManageMasterUserPassword=True,
    )
    shown = rds.create_db_cluster(**made, ManageMasterUserPassword=True)["DBCluster"]
    arn = shown["MasterUserSecret"]["SecretArn"]
    rds.create_db_instance(
        DBInstanceIdentifier=f"{name}-1",
        DBInstanceClass="db.t4g.medium",
        Engine="aurora-postgresql",
        DBClusterIdentifier=name,
    )
    region.wait_available(name)
    first = login(region, name)
    host = region.describe_cluster(name)["Endpoint"]

    def sign_in(password: str) -> None:
        region.connect(host, user=first["username"], password=password).close()

    sign_in(first["password"])
    about = secrets.describe_secret(SecretId=arn)
    assert (about["OwningService"], about["RotationRules"]) == ("rds", {"AutomaticallyAfterDays": 7})
    for change in (
        lambda: secrets.put_secret_value(SecretId=arn, SecretString="mine"),
        lambda: secrets.delete_secret(SecretId=arn),
    ):
        expect_aws_error(change, "InvalidRequestException")

    secrets.rotate_secret(SecretId=arn)
    eventually(lambda: login(region, name) != first, "the secret is another one")
    second = login(region, name)
    sign_in(second["password"])
    with pytest.raises(psycopg.OperationalError, match="password authentication failed"):
        sign_in(first["password"])
    region.wait_available(name)

    expect_aws_error(
        rds.modify_db_cluster, COMBINATION, DBClusterIdentifier=name, RotateMasterUserPassword=True
    )
    rds.modify_db_cluster(DBClusterIdentifier=name, RotateMasterUserPassword=True, ApplyImmediately=True)
    eventually(lambda: login(region, name) != second, "RDS has rotated it, too")
    region.wait_available(name)
    events = rds.describe_events(SourceIdentifier=name, SourceType="db-cluster")["Events"]
    assert [event["Message"] for event in events].count("Reset master credentials.") == 2

    # Terraform's `aws_secretsmanager_secret_rotation`, and what is left when it is destroyed.
    for rules in ({"AutomaticallyAfterDays": 1001}, {"ScheduleExpression": "rate(10 days)"}):
        expect_aws_error(
            secrets.rotate_secret, "InvalidParameterException", SecretId=arn, RotationRules=rules
        )
    secrets.rotate_secret(SecretId=arn, RotationRules={"AutomaticallyAfterDays": 30}, RotateImmediately=False)
    about = secrets.describe_secret(SecretId=arn)
    assert (about["RotationEnabled"], about["RotationRules"]) == (True, {"AutomaticallyAfterDays": 30})
    secrets.cancel_rotate_secret(SecretId=arn)
    about = secrets.describe_secret(SecretId=arn)
    assert (about["RotationEnabled"], "NextRotationDate" in about) == (False, False)

    expect_aws_error(
        rds.modify_db_cluster, COMBINATION, DBClusterIdentifier=name, MasterUserPassword="chosen-22"
    )
    rds.modify_db_cluster(
        DBClusterIdentifier=name, ManageMasterUserPassword=False, MasterUserPassword="chosen-22"
    )
    region.wait_available(name)
    assert "MasterUserSecret" not in region.describe_cluster(name)
    expect_aws_error(secrets.describe_secret, "ResourceNotFoundException", SecretId=arn)
    sign_in("chosen-22")


@pytest.mark.ci("long scenes")
def test_it_rotates_when_its_days_are_over() -> None:
    """Here they are over while the region is not running."""
    with start_local_region() as region:
        name = region.create_cluster()
        region.rds.modify_db_cluster(DBClusterIdentifier=name, ManageMasterUserPassword=True)
        region.wait_available(name)
        first = login(region, name)
        client.stop_region(region.home)
        with closing(Store(region.home.state)) as store:
            cluster = store.get("DBCluster", name)
            assert cluster is not None
            cluster["_lab"]["rotated_at"] = "2026-01-02T03:04:05.000Z"
            store.put("DBCluster", name, cluster)
        region.start()
        region.wait_available(name)
        eventually(lambda: login(region, name) != first, "it has another password")
        host, second = region.describe_cluster(name)["Endpoint"], login(region, name)
        region.wait_available(name)
        assert region.query(host, "SELECT 1", password=second["password"]) == [(1,)]
