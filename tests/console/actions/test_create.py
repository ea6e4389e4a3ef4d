"""Tests of Create database, and of where it differs from the API."""

import json
import re

import pytest

from support.console_client import CONFIRMED, LOGIN, PASSWORD, ConsoleClient
from support.fakes.region import FakeRegion
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended

EASY, EXPRESS, FULL = (f"create-database?method={method}" for method in ("easy", "express", "full"))
uses_ec2 = pytest.mark.extended


def test_easy_create_also_creates_a_writer_named_after_the_cluster(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    result = console_client.act(EASY, {"Dev/Test": True, **LOGIN})
    fake_lab.wait_for_status("database-1")
    cluster = fake_lab.describe_cluster("database-1")
    assert [member["DBInstanceIdentifier"] for member in cluster["DBClusterMembers"]] == [
        "database-1-instance-1"
    ]
    assert fake_lab.describe_instance("database-1-instance-1")["DBInstanceClass"] == "db.t4g.large"
    assert (cluster["DeletionProtection"], cluster["BackupRetentionPeriod"]) == (False, 7)
    assert cluster["EngineLifecycleSupport"] == "open-source-rds-extended-support-disabled"
    assert PASSWORD not in result.html
    assert console_client.get(f"actions/{EASY}").control("DB cluster identifier")["value"] == "database-2"


def test_production_has_protection_a_second_zone_and_one_monitoring_role(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    first, second = (console_client.act(EASY, LOGIN) for _ in range(2))
    cluster = fake_lab.describe_cluster("database-1")
    assert cluster["DeletionProtection"]
    assert cluster["MonitoringRoleArn"].endswith(":role/rds-monitoring-role")
    assert (
        len(
            {
                fake_lab.describe_instance(f"database-1-instance-{number}")["AvailabilityZone"]
                for number in (1, 2)
            }
        )
        == 2
    )
    assert ["aws iam create-role" in page.code() for page in (first, second)] == [True, False]


def test_generated_password_is_shown_once_and_is_not_in_the_code(console_client: ConsoleClient) -> None:
    result = console_client.act(EASY, {"Dev/Test": True, "Auto generate a password": True})
    password = result.text("[data-credential=password]")
    assert len(password) == 20
    assert result.html.count(password) == 1
    assert password not in result.next_page().html


def test_api_error_appears_at_the_form_which_keeps_the_input(console_client: ConsoleClient) -> None:
    page = (
        console_client.get(f"actions/{EASY}")
        .fill({"Dev/Test": True, "DB cluster identifier": '<b>"a', **LOGIN})
        .press()
    )
    assert page.error.startswith("CreateDBCluster failed: InvalidParameterValue")
    control = page.control("DB cluster identifier")
    assert (control["value"], control["aria-invalid"]) == ('<b>"a', "true")
    assert PASSWORD not in page.html


def test_different_passwords_create_nothing(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    page = (
        console_client.get(f"actions/{EASY}")
        .fill({**LOGIN, "Confirm master password": "another-one"})
        .press()
    )
    assert page.error == "Confirm master password: The two passwords differ."
    assert fake_lab.rds("DescribeDBClusters")["DBClusters"] == []


def test_express_configuration_is_one_call_without_a_password(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    result = console_client.act(EXPRESS, {"Maximum capacity (ACUs)": 4})
    assert re.findall(r"^aws rds (\S+)", result.code(), re.MULTILINE) == ["create-db-cluster", "wait"]
    assert "PASSWORD" not in result.code()
    assert fake_lab.describe_cluster("database-1")["ServerlessV2ScalingConfiguration"]["MaxCapacity"] == 4
    assert "generate-db-auth-token" in console_client.get("clusters/database-1").text("#connect-command")


def test_mysql_has_its_own_user_and_password_variable(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    result = console_client.act(EASY, {"Aurora (MySQL Compatible)": True, "Dev/Test": True, **LOGIN})
    assert fake_lab.describe_cluster("database-1")["MasterUsername"] == "admin"
    assert 'os.environ["MYSQL_PWD"]' in result.code("boto3")
    assert console_client.get("clusters/database-1").text("#connect-command").startswith("mysql -h ")


def test_postgresql_is_one_multi_az_instance(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    console_client.act(EASY, {"PostgreSQL": True, **LOGIN})
    instance = fake_lab.wait_for_instance("database-1")
    assert (instance["Engine"], instance["MultiAZ"], instance["DeletionProtection"]) == (
        "postgres",
        True,
        True,
    )


def test_estimate_follows_the_choices(console_client: ConsoleClient) -> None:
    page = console_client.get(f"actions/{EASY}").fill({"Dev/Test": True})
    assert page.text("tfoot") == "Total$108.58"  # 730 hours at $0.146, and 20 GB at $0.10
    page = page.fill({"Express configuration": True, "Maximum capacity (ACUs)": 2})
    assert page.text("tfoot") == "Total$2.00$177.20"  # paused, and 730 hours of 2 ACUs at $0.12


@uses_ec2
def test_full_configuration_applies_its_fields(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    page = console_client.get(f"actions/{FULL}").fill({"Dev/Test": True, "DB instance class": "db.r7i.large"})
    assert "no price for db.r7i.large" in page.text()
    page.submit(
        {
            "Serverless v2": True,
            "Minimum capacity (ACUs)": 1,
            "Managed in AWS Secrets Manager": True,
            "Enable RDS Extended Support": True,
            "Initial database name": "orders",
            "Key 1": "team",
            "Value 1": "web",
            "postgresql": True,
        }
    )
    cluster = fake_lab.describe_cluster("database-1")
    assert cluster["ServerlessV2ScalingConfiguration"]["MinCapacity"] == 1
    assert "MasterUserSecret" in cluster
    assert cluster["EngineLifecycleSupport"] == "open-source-rds-extended-support"
    assert (cluster["DatabaseName"], cluster["EnabledCloudwatchLogsExports"]) == ("orders", ["postgresql"])
    assert cluster["TagList"] == [{"Key": "team", "Value": "web"}]
    assert fake_lab.describe_instance("database-1-instance-1")["DBInstanceClass"] == "db.serverless"


@uses_ec2
def test_proxy_comes_with_its_role_and_secret(
    console_client: ConsoleClient, console_region: ServedRegion
) -> None:
    result = console_client.act(FULL, {"Dev/Test": True, "Create an RDS Proxy": True, **LOGIN})
    (proxy,) = console_region.rds.describe_db_proxies()["DBProxies"]
    secret = console_region.boto_client("secretsmanager").get_secret_value(
        SecretId=proxy["Auth"][0]["SecretArn"]
    )
    assert json.loads(secret["SecretString"]) == {"username": "postgres", "password": PASSWORD}
    assert (
        console_region.boto_client("iam").get_role(RoleName="database-1-proxy-role")["Role"]["Arn"]
        == proxy["RoleArn"]
    )
    assert console_region.rds.describe_db_proxy_targets(DBProxyName="database-1-proxy")["Targets"]
    assert PASSWORD not in result.html
    console_client.get("proxies").follow("Delete database-1-proxy").submit(CONFIRMED)
    eventually(lambda: not console_region.rds.describe_db_proxies()["DBProxies"], "the proxy is gone")
