"""OpenTofu and the AWS provider from conda-forge manage a cluster in a real region, from apply to destroy."""

import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from aurora_lab.course.iac.terraform import Terraform, ensure_terraform
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.commands import run_command
from support.live.region import PASSWORD, LocalRegion, start_local_region
from support.waiting import eventually

CONFIGURATION = Path(__file__).with_name("terraform_shop.tf")
PRODUCTION_CONFIGURATION = Path(__file__).parents[2] / "docs" / "learners" / "production" / "main.tf"
PRODUCTION_PAGE = PRODUCTION_CONFIGURATION.parents[1] / "before-production.md"
PRODUCTION_LOGIN = {"user": "postgres", "dbname": "app"}
CLUSTER = "shop"
PINNED_VERSION, NEW_VERSION = "17.5", "17.11"
"""The first is an older minor version, as real configurations have. The second needs other binaries."""


class Workspace:
    """A folder with the configuration, in which OpenTofu runs against one region."""

    def __init__(
        self, terraform: Terraform, region: LocalRegion, folder: Path, file: Path = CONFIGURATION
    ) -> None:
        self.terraform, self.region, self.folder = terraform, region, folder
        self.engine_version = PINNED_VERSION
        shutil.copy(file, folder)

    def run(self, *arguments: str) -> None:
        # The API's port can change when the region restarts.
        environment = self.terraform.environment(self.folder / "settings", self.region.environment())
        environment |= {"TF_VAR_engine_version": self.engine_version, "TF_VAR_password": PASSWORD}
        environment |= {"TF_INPUT": "0", "TF_CLI_ARGS": "-no-color"}
        environment |= dict.fromkeys(("TF_CLI_ARGS_apply", "TF_CLI_ARGS_destroy"), "-auto-approve")
        result = run_command(["tofu", *arguments], timeout=None, cwd=self.folder, env=environment)
        assert result.returncode == 0, result.stdout + result.stderr

    def assert_empty_plan(self) -> None:
        self.run("plan", "-detailed-exitcode")


@pytest.fixture
def terraform() -> Terraform:
    try:
        return ensure_terraform(use_own=False)
    except RuntimeUnavailableError as error:
        pytest.skip(str(error))


@pytest.mark.slow
@pytest.mark.timeout(1500)
def test_cluster_survives_failover_restart_and_upgrade_under_terraform(
    terraform: Terraform, tmp_path: Path
) -> None:
    with start_local_region() as region:
        workspace = Workspace(terraform, region, tmp_path)
        workspace.run("init")
        workspace.run("apply")
        workspace.assert_empty_plan()
        created = region.describe_cluster(CLUSTER)
        endpoint = created["Endpoint"]
        assert created["EngineVersion"] == PINNED_VERSION
        assert region.query(endpoint, "SHOW log_min_duration_statement") == [("2500ms",)]
        region.query(endpoint, "CREATE TABLE orders AS SELECT generate_series(1, 100) AS id")

        old_writer = region.writer_id(CLUSTER)
        region.rds.failover_db_cluster(DBClusterIdentifier=CLUSTER)
        eventually(lambda: region.writer_id(CLUSTER) != old_writer, "the reader is promoted")
        region.wait_available(CLUSTER)
        workspace.assert_empty_plan()

        client.stop_region(region.home)
        region.start()
        region.wait_available(CLUSTER)
        workspace.assert_empty_plan()

        workspace.engine_version = NEW_VERSION
        workspace.run("apply")
        workspace.assert_empty_plan()
        assert region.describe_cluster(CLUSTER)["DbClusterResourceId"] == created["DbClusterResourceId"]
        query = "SELECT count(*), split_part(current_setting('server_version'), ' ', 1) FROM orders"
        assert region.query_with_retry(endpoint, query) == [(100, NEW_VERSION)]

        workspace.run("destroy")
        assert region.rds.describe_db_clusters()["DBClusters"] == []
        assert region.boto_client("dsql").list_clusters()["clusters"] == []
        assert all(vpc["IsDefault"] for vpc in region.boto_client("ec2").describe_vpcs()["Vpcs"])


def edit_configuration(folder, old, new):
    file = folder / PRODUCTION_CONFIGURATION.name
    text = file.read_text(encoding="utf-8")
    assert old in text
    file.write_text(text.replace(old, new), encoding="utf-8")


def alarms_in_state(region, state):
    alarms = region.boto_client("cloudwatch").describe_alarms(StateValue=state)["MetricAlarms"]
    return {alarm["AlarmName"] for alarm in alarms}


@pytest.mark.slow
@pytest.mark.timeout(1500)
def test_production_configuration_reports_failures_and_leaves_a_snapshot_that_restores(terraform, tmp_path):
    with start_local_region() as region:
        workspace = Workspace(terraform, region, tmp_path, PRODUCTION_CONFIGURATION)
        workspace.run("init")
        workspace.run("apply")
        region.rds.failover_db_cluster(DBClusterIdentifier=CLUSTER)
        sqs = region.boto_client("sqs")
        queue = sqs.get_queue_url(QueueName="shop-on-call")["QueueUrl"]
        eventually(
            lambda: "Completed failover" in str(sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=1)),
            "the failover's event is in the queue",
        )
        region.wait_available(CLUSTER)
        eventually(lambda: len(alarms_in_state(region, "OK")) == 8, "every alarm has data")
        workspace.assert_empty_plan()
        assert region.describe_cluster(CLUSTER)["PreferredMaintenanceWindow"] == "sun:09:00-sun:09:30"

        (reader,) = region.describe_instances(CLUSTER).keys() - {region.writer_id(CLUSTER)}
        zone = {"kind": "az", "name": region.describe_instances(CLUSTER)[reader]["AvailabilityZone"]}
        client.call_lab_api(region.home, "fault", {**zone, "action": "kill"})
        eventually(lambda: alarms_in_state(region, "ALARM") == {"shop-reader-down"}, "the reader is missed")
        client.call_lab_api(region.home, "fault", {**zone, "action": "undo"})
        region.wait_available(CLUSTER)

        cluster = region.describe_cluster(CLUSTER)
        group = cluster["VpcSecurityGroups"][0]["VpcSecurityGroupId"]
        region.boto_client("ec2").authorize_security_group_ingress(
            GroupId=group, IpProtocol="-1", CidrIp="10.40.0.0/16"
        )
        secret = region.boto_client("secretsmanager").get_secret_value(
            SecretId=cluster["MasterUserSecret"]["SecretArn"]
        )
        password = json.loads(secret["SecretString"])["password"]
        orders = "CREATE TABLE orders AS SELECT generate_series(1, 100) AS id"
        region.query(cluster["Endpoint"], orders, password=password, **PRODUCTION_LOGIN)

        edit_configuration(tmp_path, "prevent_destroy = true\n    ignore_changes ", "ignore_changes")
        with pytest.raises(AssertionError, match=r"aws_kms_key\.main has\s+(lifecycle\.)?prevent_destroy"):
            workspace.run("plan", "-destroy")
        instructions = PRODUCTION_PAGE.read_text(encoding="utf-8").partition("### Destroy it")[2]
        for command in re.findall(r"^terraform (.*)", instructions, re.MULTILINE):
            workspace.run(*shlex.split(command.removesuffix("&&")))
        assert region.rds.describe_db_clusters()["DBClusters"] == []

        region.rds.restore_db_cluster_from_snapshot(
            DBClusterIdentifier="restored", SnapshotIdentifier="shop-final", Engine="aurora-postgresql"
        )
        region.finish_restore("restored")
        region.rds.modify_db_cluster(
            DBClusterIdentifier="restored", MasterUserPassword=PASSWORD, ApplyImmediately=True
        )
        region.wait_available("restored")
        endpoint = region.describe_cluster("restored")["Endpoint"]
        assert region.query(endpoint, "SELECT count(*) FROM orders", **PRODUCTION_LOGIN) == [(100,)]


@pytest.mark.slow
@pytest.mark.timeout(1500)
def test_production_configuration_keeps_its_zones_and_can_become_global(terraform, tmp_path):
    with start_local_region() as region:
        workspace = Workspace(terraform, region, tmp_path, PRODUCTION_CONFIGURATION)
        workspace.run("init")
        workspace.run("apply")
        zones = "data.aws_availability_zones.all.names"
        edit_configuration(tmp_path, zones, f'concat(["us-west-2-lax-1a"], {zones})')
        workspace.assert_empty_plan()

        created = region.describe_cluster(CLUSTER)
        edit_configuration(
            tmp_path, "manage_master_user_password     = true", f'master_password = "{PASSWORD}"'
        )
        workspace.run("apply")
        cluster = region.describe_cluster(CLUSTER)
        assert cluster["DbClusterResourceId"] == created["DbClusterResourceId"]
        assert "MasterUserSecret" not in cluster
        response = region.rds.create_global_cluster(
            GlobalClusterIdentifier="world", SourceDBClusterIdentifier=cluster["DBClusterArn"]
        )
        (member,) = response["GlobalCluster"]["GlobalClusterMembers"]
        assert member["DBClusterArn"] == cluster["DBClusterArn"]
