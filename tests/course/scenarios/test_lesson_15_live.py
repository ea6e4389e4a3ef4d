"""Tests lesson 15's parcel depot scenario: writes during upgrades and blue/green deployments."""

import os
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_15
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.lesson_15 import ParcelDepotScenario
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion

pytestmark = pytest.mark.slow
WINDOWS = ("PreferredMaintenanceWindow", "PreferredBackupWindow")


@pytest.fixture
def depot(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster of the oldest engine version, with the parcel depot scenario set up."""
    cluster = make_experiment_cluster(region, monkeypatch, region.scale)
    cluster.create(EngineVersion=engine_versions(cluster)[0])
    cluster.add_instance()
    ParcelDepotScenario(cluster).set_up()
    ParcelDepotScenario(cluster).set_up()  # idempotent
    yield cluster
    ParcelDepotScenario(cluster).tear_down()


@pytest.fixture
def scenario(depot: LabCluster) -> ParcelDepotScenario:
    return ParcelDepotScenario(depot)


def engine_versions(cluster: LabCluster) -> list[str]:
    versions = cluster.rds.describe_db_engine_versions(Engine="aurora-postgresql")["DBEngineVersions"]
    return [item["EngineVersion"] for item in versions]


def request_upgrade(cluster: LabCluster, version: str, **params: Any) -> None:
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, EngineVersion=version, AllowMajorVersionUpgrade=True, **params
    )


def enable_logical_replication(cluster: LabCluster) -> None:
    group: Any = {"DBClusterParameterGroupName": f"{cluster.name}-logical"}
    family = f"aurora-postgresql{cluster.describe()['EngineVersion'].partition('.')[0]}"
    cluster.rds.create_db_cluster_parameter_group(
        **group, DBParameterGroupFamily=family, Description="Logical"
    )
    parameter = {
        "ParameterName": "rds.logical_replication",
        "ParameterValue": "1",
        "ApplyMethod": "pending-reboot",
    }
    cluster.rds.modify_db_cluster_parameter_group(**group, Parameters=[parameter])
    cluster.rds.modify_db_cluster(DBClusterIdentifier=cluster.name, **group)
    cluster.wait_until_available()
    cluster.rds.reboot_db_instance(DBInstanceIdentifier=cluster.writer())


def test_scans_record_downtime_of_minor_and_major_upgrades(
    depot: LabCluster, scenario: ParcelDepotScenario, capsys: pytest.CaptureFixture[str]
) -> None:
    old, minor, *_, major = engine_versions(depot)
    original_windows = {name: depot.describe()[name] for name in WINDOWS}
    request_upgrade(depot, minor)
    with scenario.measure("tonight") as tonight:
        scenario.run_maintenance_window()
    assert f"Downtime: {tonight.gap:.1f} s." in capsys.readouterr().out
    assert depot.describe()["EngineVersion"] == minor
    assert {name: depot.describe()[name] for name in WINDOWS} == original_windows
    assert any(error for _, error in tonight)
    assert tonight[-1][1] == ""
    versions_sql = "select version, count(*) > 0 from scans where belt = %s group by 1 order by min(at)"
    assert depot.query(versions_sql, "tonight") == [(old, True), (minor, True)]

    with scenario.measure("refused") as refused:
        request_upgrade(depot, major, ApplyImmediately=True)
    assert (depot.describe()["EngineVersion"], str(refused)) == (minor, "no errors"), (
        "the upgrade is refused because of the type of the column nightly.call"
    )
    has_statistics_sql = "select count(*) > 0 from pg_statistic where starelid = 'parcels'::regclass"
    assert depot.query(has_statistics_sql) == [(True,)]
    depot.query("alter table nightly alter call type text")
    with scenario.measure("rehearsal") as rehearsed:
        request_upgrade(depot, major, ApplyImmediately=True)
    assert depot.describe()["EngineVersion"] == major
    assert rehearsed.gap > tonight.gap
    assert depot.query(has_statistics_sql) == [(False,)]
    outdated_sql = "select name from pg_available_extensions where installed_version <> default_version"
    assert ("citext",) in (depot.query(outdated_sql) or [])
    for database in (os.environ["PGDATABASE"], "customs"):
        with psycopg.connect(host=depot.describe()["Endpoint"], dbname=database, autocommit=True) as session:
            # VACUUM must accept the upgraded rows, whose transaction IDs come from the old cluster.
            session.execute("vacuum")

    with pytest.raises(KeyError), scenario.measure("aborted"):
        raise KeyError  # the scanner has to stop, or this would hang


def test_deployment_is_awaited_switched_over_and_removed_by_tear_down(
    depot: LabCluster,
    scenario: ParcelDepotScenario,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    assert scenario.describe_deployment() == {}
    with scenario.measure("reboot") as rebooted:
        enable_logical_replication(depot)
    assert rebooted.gap > 0
    description = depot.describe()
    depot.rds.create_blue_green_deployment(
        BlueGreenDeploymentName=depot.name, Source=description["DBClusterArn"]
    )
    with monkeypatch.context() as patch:
        patch.setattr(lesson_15, "CHANGE_SECONDS", 0.0)
        scenario.describe_deployment("AVAILABLE")
    assert 'To wait longer: deployment = scanners.wait_for_deployment("AVAILABLE")' in capsys.readouterr().out
    with pytest.raises(ValueError, match="has no status 'ready'"):
        scenario.wait_for_deployment("ready")
    deployment = scenario.wait_for_deployment("AVAILABLE")
    assert deployment["Status"] == "AVAILABLE"
    assert "CREATING_READ_REPLICA_OF_SOURCE" in capsys.readouterr().out
    green = LabCluster(deployment["Target"].split(":")[-1], None, lambda: 0.1, lambda *_: None)
    assert green.query("show transaction_read_only") == [("on",)], "query() also works on a read-only cluster"
    identifier = {"BlueGreenDeploymentIdentifier": deployment["BlueGreenDeploymentIdentifier"]}
    with scenario.measure("switchover") as switched:
        depot.rds.switchover_blue_green_deployment(**identifier)
    assert scenario.describe_deployment("AVAILABLE")["Status"] == "SWITCHOVER_COMPLETED"
    assert "The deployment isn't AVAILABLE." in capsys.readouterr().out
    assert any(error for _, error in switched)
    assert {name: depot.describe()[name] for name in WINDOWS} == {name: description[name] for name in WINDOWS}
    assert depot.query("select count(*) from scans where belt = 'switchover'") == [
        (sum(not error for _, error in switched),)
    ]
    scenario.tear_down()
    cluster_names = [item["DBClusterIdentifier"] for item in depot.rds.describe_db_clusters()["DBClusters"]]
    assert not [name for name in cluster_names if name.startswith(depot.name)]
    groups = depot.rds.describe_db_cluster_parameter_groups()["DBClusterParameterGroups"]
    assert f"{depot.name}-logical" not in {item["DBClusterParameterGroupName"] for item in groups}
