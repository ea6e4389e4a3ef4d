"""A cluster with express configuration on real servers: who can sign in, and how, over its whole life."""

import json
import sys
from typing import Any

import pytest

from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.cluster import LabCluster
from support.commands import run_command
from support.live.region import PASSWORD, LocalRegion, eventually, unique_name

ENGINE = {"Engine": "aurora-postgresql"}


@pytest.mark.slow
def test_express_cluster_accepts_only_tokens_until_it_moves_into_a_vpc(
    embedded_region: LocalRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    region, rds, name = embedded_region, embedded_region.rds, unique_name("express")
    for variable, value in (region.environment() | {"PGUSER": "teacher", "PGDATABASE": "school"}).items():
        monkeypatch.setenv(variable, value)
    monkeypatch.setenv("AURORA_LAB_HOME", str(region.home.folder))
    created = rds.create_db_cluster(DBClusterIdentifier=name, WithExpressConfiguration=True, **ENGINE)[
        "DBCluster"
    ]
    host, shop = created["Endpoint"], LabCluster(name, region.info.region, lambda: 0.1)
    shop.wait_until_available()

    def token_error(user: str) -> str:
        token = rds.generate_db_auth_token(host, created["Port"], user)
        return region.connection_error(host, user=user, password=token)

    def modify(**params: Any) -> None:
        rds.modify_db_cluster(DBClusterIdentifier=name, ApplyImmediately=True, **params)
        region.wait_available(name)

    # The lab's tools generate their own tokens.
    assert shop.query("SELECT current_user::text, current_database()::text") == [("postgres", "postgres")]
    psql = run_command([sys.executable, "-m", "aurora_lab.cli", "psql", name, "--", "-Atc", "SELECT user"])
    assert psql.stdout == "postgres\n", psql.stderr
    view = RegionView.from_home(region.home)
    assert view.query(host, "SELECT 1", view.token_login(host)) == [(1,)]

    # Another user's password works only through the Data API.
    shop.query(f"CREATE USER app PASSWORD '{PASSWORD}'")
    assert "not with a password" in region.connection_error(host, user="app")
    assert "only members of rds_iam" in token_error("app")
    rds.enable_http_endpoint(ResourceArn=created["DBClusterArn"])
    credentials = json.dumps({"username": "app", "password": PASSWORD})
    secret = region.boto_client("secretsmanager").create_secret(Name=name, SecretString=credentials)
    result = region.boto_client("rds-data").execute_statement(
        resourceArn=created["DBClusterArn"], secretArn=secret["ARN"], sql="SELECT user::text"
    )
    assert result["records"] == [[{"stringValue": "app"}]]

    # The master user can lock itself out, and ModifyDBCluster lets it in again.
    shop.query("REVOKE rds_iam FROM postgres")
    assert "only members of rds_iam" in token_error("postgres")
    modify(MasterUserAuthenticationType="iam-db-auth")
    assert token_error("postgres") == ""

    shop.query("CREATE TABLE item AS SELECT 7 AS id")
    shop.add_instance(f"{name}-2", size="db.serverless")
    shop.fail_over(f"{name}-2")
    assert shop.query("UPDATE item SET id = 8 RETURNING id") == [(8,)]

    # A restore is in a VPC, and its master user still has no password.
    restored = LabCluster(unique_name("restored"), region.info.region, lambda: 0.1)
    rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=restored.name,
        SnapshotIdentifier=region.create_snapshot(name),
        EnableIAMDatabaseAuthentication=True,
        **ENGINE,
    )
    region.finish_restore(restored.name)
    assert restored.query("SELECT id FROM item") == [(8,)]

    modify(
        EnableVPCNetworking=True,
        EnableInternetAccessGateway=False,
        MasterUserAuthenticationType="password",
        MasterUserPassword=PASSWORD,
    )
    assert region.query(host, "SELECT id FROM item", user="postgres") == [(8,)]
    assert region.connection_error(host, user="app") == ""


@pytest.mark.slow
def test_available_express_cluster_has_its_writer_and_its_restore_explains_the_lockout(region):
    name, copy = unique_name("quick"), unique_name("copy")
    region.rds.create_db_cluster(
        DBClusterIdentifier=name, Engine="aurora-postgresql", WithExpressConfiguration=True
    )
    eventually(lambda: region.describe_cluster(name)["Status"] == "available", "the cluster is available")
    assert [item["DBInstanceStatus"] for item in region.describe_instances(name).values()] == ["available"]
    region.rds.restore_db_cluster_to_point_in_time(
        DBClusterIdentifier=copy, SourceDBClusterIdentifier=name, UseLatestRestorableTime=True
    )
    region.finish_restore(copy)
    result = run_command([sys.executable, "-m", "aurora_lab.cli", "psql", "--home", region.home.folder, copy])
    for text in (result.stderr, *region.event_messages(copy)[:1]):
        assert "--enable-iam-database-authentication" in text


@pytest.mark.extended
def test_lab_helper_creates_the_database_that_express_configuration_refuses(region, monkeypatch):
    login = {"PGUSER": "teacher", "PGDATABASE": "school", "AURORA_LAB_HOME": str(region.home.folder)}
    for variable, value in (region.environment() | login).items():
        monkeypatch.setenv(variable, value)
    cluster = LabCluster(unique_name("quick"), region.info.region, lambda: 0.1)
    cluster.create(WithExpressConfiguration=True)
    assert cluster.query("SELECT current_database()::text") == [("school",)]
