"""Tests lesson 20's shop: its dump, its cutover, a restart of the kernel, and the forgotten client."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.course.scenarios import lesson_20
from aurora_lab.course.scenarios.checkout import Checkout
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.lesson_20 import (
    ALARM,
    NEW_GROUPS,
    OLD_INSTANCE,
    TRIAL_CLUSTER,
    ShopMoveScenario,
)
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def own_region() -> Iterator[LocalRegion]:
    with start_local_region(scale=60.0) as region:
        yield region


@pytest.fixture
def shop(
    own_region: LocalRegion, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> Iterator[ShopMoveScenario]:
    """The shop with a short history. Only the lab's own PostgreSQL programs are on the PATH."""
    cluster = make_experiment_cluster(own_region, monkeypatch, own_region.scale)
    monkeypatch.setenv("PATH", str(client_bin_folder()))
    monkeypatch.chdir(tmp_path)
    history = f"generate_series({lesson_20.PAST_ORDERS - 99}, "
    monkeypatch.setattr(lesson_20, "SCHEMA_SQL", lesson_20.SCHEMA_SQL.replace("generate_series(1, ", history))
    scenario = ShopMoveScenario(cluster)
    scenario.set_up()
    yield scenario
    scenario.delete_everything()
    assert own_region.rds.describe_db_instances()["DBInstances"] == []
    assert [
        vpc for vpc in own_region.boto_client("ec2").describe_vpcs()["Vpcs"] if not vpc["IsDefault"]
    ] == []


def stored_orders(cluster: LabCluster) -> set[int]:
    return {number for (number,) in cluster.query("select id from orders") or ()}


def create_network(shop: ShopMoveScenario) -> None:
    old, ec2 = shop.describe_old_instance(), shop.cluster.client("ec2")
    subnets, port = old["DBSubnetGroup"], old["Endpoint"]["Port"]
    shop.cluster.rds.create_db_subnet_group(
        DBSubnetGroupName=NEW_GROUPS,
        DBSubnetGroupDescription="Aurora",
        SubnetIds=[subnet["SubnetIdentifier"] for subnet in subnets["Subnets"]],
    )
    group = ec2.create_security_group(GroupName=NEW_GROUPS, Description="Aurora", VpcId=subnets["VpcId"])
    ec2.authorize_security_group_ingress(
        GroupId=group["GroupId"], IpProtocol="tcp", FromPort=port, ToPort=port, CidrIp=lesson_20.VPC_RANGE
    )


def test_dump_restores_only_without_owners_and_lacks_later_orders(shop: ShopMoveScenario) -> None:
    trial = LabCluster(TRIAL_CLUSTER, None, shop.cluster.dns_ttl)
    trial.create()
    trial.add_instance()
    trial.query("create role agency")
    host = trial.describe()["Endpoint"]
    subprocess.run(["pg_dump", f"--host={shop.old_host}", "--format=custom", "--file=shop.dump"], check=True)
    restore = ["pg_restore", f"--host={host}", f"--dbname={os.environ['PGDATABASE']}", "-1", "shop.dump"]
    result = subprocess.run(restore, capture_output=True, text=True, check=False)
    assert 'must be able to SET ROLE "agency"' in result.stderr

    with shop.measure("dump"):
        shop.pause()
        before_dump = shop.confirmed_orders()
        shop.restore_dump(host)
        shop.resume(shop.old_host)
    assert shop.confirmed_orders() & stored_orders(trial) == before_dump < shop.confirmed_orders()
    assert shop.moves["dump"].downtime > 0


def test_cutover_loses_no_order_and_a_new_kernel_continues_on_the_cluster(
    shop: ShopMoveScenario, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    new = shop.cluster
    create_network(shop)
    groups = new.client("ec2").describe_security_groups()["SecurityGroups"]
    new.rds.create_db_cluster(
        DBClusterIdentifier=new.name,
        Engine="aurora-postgresql",
        ReplicationSourceIdentifier=shop.describe_old_instance()["DBInstanceArn"],
        DBSubnetGroupName=NEW_GROUPS,
        VpcSecurityGroupIds=[group["GroupId"] for group in groups if group["GroupName"] == NEW_GROUPS],
    )
    new.add_instance()
    host = new.describe()["Endpoint"]
    with shop.measure("too early"):
        shop.resume(host)
    assert f"The shop can't write to {new.name}" in capsys.readouterr().out
    assert shop.moves == {}

    with pytest.raises(RuntimeError, match="still taking orders"):
        shop.check_step_order()
    shop.pause()
    shop.check_step_order()
    new.rds.promote_read_replica_db_cluster(DBClusterIdentifier=new.name)
    with pytest.raises(RuntimeError, match="too late to wait"):
        shop.check_step_order()
    new.wait_until_available()
    shop.resume(host)
    shop.pause()
    before_restart = shop.confirmed_orders()
    monkeypatch.setattr(lesson_20, "_checkout", Checkout())
    ShopMoveScenario(new).set_up()
    shop.pause()
    assert before_restart < shop.confirmed_orders() <= stored_orders(new)


def test_forgotten_client_sets_off_an_alarm_on_connections(shop: ShopMoveScenario) -> None:
    cloudwatch = shop.cluster.cloudwatch

    def state() -> str:
        return str(cloudwatch.describe_alarms(AlarmNames=[ALARM])["MetricAlarms"][0]["StateValue"])

    shop.pause()
    cloudwatch.put_metric_alarm(
        AlarmName=ALARM,
        Namespace="AWS/RDS",
        MetricName="DatabaseConnections",
        Dimensions=[{"Name": "DBInstanceIdentifier", "Value": OLD_INSTANCE}],
        Statistic="Maximum",
        Period=60,
        EvaluationPeriods=1,
        ComparisonOperator="GreaterThanThreshold",
        Threshold=0,
    )
    eventually(lambda: state() == "OK", "the alarm is quiet")
    assert shop.start_forgotten_client() == lesson_20.FIRST_PHONE_ORDER
    eventually(lambda: state() == "ALARM", "the alarm goes off")


def test_only_the_lessons_dump_is_replaced_and_deleted(shop, tmp_path):
    (tmp_path / "shop.dump").write_text("mine")
    shop.set_up()
    subprocess.run(["pg_dump", f"--host={shop.old_host}", "--format=custom", "--file=shop.dump"], check=True)
    shop.set_up()
    shop.delete_everything()
    assert {file.name: file.read_text() for file in tmp_path.glob("shop*")} == {"shop.yours.dump": "mine"}
