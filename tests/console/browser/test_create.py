"""Creates databases by clicking. The shown code must lead to the same state in a fresh region."""

import pytest
from playwright.sync_api import expect

from support.console.page import ConsolePage
from support.console.replay import Recorder
from support.console.state import describe_state
from support.live.region import PASSWORD

pytestmark = [pytest.mark.browser, pytest.mark.slow]


def test_express_configuration_creates_a_serverless_cluster_with_one_call(recorder: Recorder) -> None:
    with recorder.record_and_replay() as console:
        console.follow("Create with express configuration")
        console.fill({"DB cluster identifier": "quick", "Maximum capacity (ACUs)": "4"})
        state = console.perform("create-database", "Create database")
        assert state["DBClusters"]["quick"]["InternetAccessGatewayEnabled"]
        assert console.steps[0].code.scripts["cli"].count("aws rds create-") == 1
        console.expect_row("quick-instance-1", "Available", "Writer instance", "Serverless v2 (0–4 ACUs)")

        console.open_database("quick")
        console.follow("Get token")
        assert console.submit("Get token") is None
        expect(console.banner).to_contain_text("Action=connect&DBUser=postgres")


def test_easy_create_makes_a_mysql_cluster_and_its_writer(recorder: Recorder) -> None:
    with recorder.record_and_replay() as console:
        console.follow("Create database")
        console.fill({"Easy create": True, "Aurora (MySQL Compatible)": True, "Dev/Test": True})
        console.fill_password()
        state = console.perform("create-database", "Create database")
        assert state["DBClusters"]["database-1"]["MasterUsername"] == "admin"
        assert list(state["DBInstances"]) == ["database-1-instance-1"]
        assert all("MYSQL_PWD" in script for script in console.steps[0].code.scripts.values())
        console.expect_row(
            "database-1-instance-1", "Available", "Writer instance", "Aurora MySQL", "db.t4g.large"
        )


def test_untouched_full_configuration_adds_a_reader_a_role_and_deletion_protection(
    recorder: Recorder,
) -> None:
    with recorder.record_and_replay() as console:
        console.follow("Create database")
        console.fill({"Auto generate a password": True})
        state = console.perform("create-database", "Create database")
        cluster = state["DBClusters"]["database-1"]
        assert cluster["DeletionProtection"]
        assert cluster["EngineLifecycleSupport"].endswith("-disabled")
        assert len({instance["AvailabilityZone"] for instance in state["DBInstances"].values()}) == 2
        assert list(state["Roles"]) == ["rds-monitoring-role"]
        console.expect_row("database-1-instance-2", "Available", "Reader instance")

        console.banner.get_by_text("View credential details").click()
        password = console.banner.get_by_role("definition").last.inner_text().strip()
        assert len(password) >= 8
        console.navigate("Code history")
        assert password not in console.page.content()
        assert password not in console.page.evaluate(
            "JSON.stringify([{...sessionStorage}, {...localStorage}])"
        )


def test_full_configuration_creates_a_network_and_a_proxy_which_can_be_deleted(recorder: Recorder) -> None:
    with recorder.record_and_replay() as console:
        console.follow("Create database")
        console.fill({"Dev/Test": True, "Serverless v2": True, "DB cluster identifier": "shop"})
        console.fill_password()
        console.fill(
            {"Virtual private cloud (VPC)": "Create new VPC", "New VPC security group name": "shop-clients"}
        )
        console.fill({"Create an RDS Proxy": True})
        state = console.perform("create-database", "Create database")
        cluster = state["DBClusters"]["shop"]
        assert cluster["DBSubnetGroup"] == "shop-subnets"
        assert [group["VpcSecurityGroupId"] for group in cluster["VpcSecurityGroups"]] == ["shop-clients"]
        assert "shop" in state["DBProxies"]["shop-proxy"]["Targets"]
        assert state["SecretList"]["shop-proxy-login"]["Value"] == {
            "username": "postgres",
            "password": PASSWORD,
        }

        console.navigate("Proxies")
        console.follow("Delete shop-proxy")
        console.fill({"To confirm, type delete me": "delete me"})
        assert console.perform("delete-proxy", "Delete")["DBProxies"] == {}
        expect(console.row("shop-proxy")).to_have_count(0)


@pytest.mark.extended
def test_refused_form_shows_the_api_error_and_keeps_the_input(console: ConsolePage) -> None:
    before = describe_state(console.home)
    console.follow("Create database")
    console.fill(
        {"DB cluster identifier": "two--hyphens", "Create new": True, "New VPC security group name": "mine"}
    )
    console.fill_password()
    console.press("Create database")
    expect(console.error).to_contain_text("CreateDBCluster failed: InvalidParameterValue")
    expect(console.field("DB cluster identifier")).to_have_value("two--hyphens")
    expect(console.field("Master password")).to_have_value(PASSWORD)
    assert describe_state(console.home) == before

    console.fill({"DB cluster identifier": "one-hyphen"})
    console.submit("Create database")
    console.expect_row("one-hyphen", "Available", "2 instances")
