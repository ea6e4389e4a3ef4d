"""What `lab.cluster(NAME)` does for lesson 15: belts that run while their cluster is upgraded, and blue/green
deployments.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from aurora_lab.course.scenarios import lesson_15
from aurora_lab.course.scenarios.cluster import LabCluster
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion

pytestmark = pytest.mark.ci(
    "what lessons do to clusters",
    unless=("aurora_lab/course/lab_", "aurora_lab/emulator/controlplane/blue_green/"),
)
WINDOWS = ("PreferredMaintenanceWindow", "PreferredBackupWindow")


@pytest.fixture
def depot(region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabCluster]:
    """A cluster of the oldest version, with a depot."""
    made = make_experiment_cluster(region, monkeypatch, region.scale)
    made.create(EngineVersion=versions(made)[0])
    made.add()
    made.open_depot()
    made.open_depot()  # it stays as it is
    yield made
    made.close_depot()


def versions(cluster: LabCluster) -> list[str]:
    found = cluster.rds.describe_db_engine_versions(Engine="aurora-postgresql")["DBEngineVersions"]
    return [item["EngineVersion"] for item in found]


def asked(cluster: LabCluster, version: str, **more: Any) -> None:
    cluster.rds.modify_db_cluster(
        DBClusterIdentifier=cluster.name, EngineVersion=version, AllowMajorVersionUpgrade=True, **more
    )


def test_a_belt_stands_still_while_its_cluster_is_upgraded(
    depot: LabCluster, capsys: pytest.CaptureFixture[str]
) -> None:
    old, minor, *_, major = versions(depot)
    was = {name: depot.about()[name] for name in WINDOWS}
    asked(depot, minor)
    tonight = depot.scan("tonight", depot.open_window)
    assert depot.about()["EngineVersion"] == minor
    assert {name: depot.about()[name] for name in WINDOWS} == was
    assert any(error for _, error in tonight)
    assert tonight[-1][1] == ""
    seen = "select version, count(*) > 0 from scans where belt = %s group by 1 order by min(at)"
    assert depot.ask(seen, "tonight") == [(old, True), (minor, True)]

    refused = depot.scan("refused", lambda: asked(depot, major, ApplyImmediately=True))
    assert (depot.about()["EngineVersion"], str(refused)) == (minor, "no errors"), (
        "nightly.call is in the way"
    )
    known = "select count(*) > 0 from pg_statistic where starelid = 'parcels'::regclass"
    assert depot.ask(known) == [(True,)]
    depot.ask("alter table nightly alter call type text")
    rehearsed = depot.scan("rehearsal", lambda: asked(depot, major, ApplyImmediately=True))
    assert depot.about()["EngineVersion"] == major
    assert rehearsed.gap > tonight.gap
    assert depot.ask(known) == [(False,)]
    for database in (os.environ["PGDATABASE"], "customs"):
        with psycopg.connect(host=depot.about()["Endpoint"], dbname=database, autocommit=True) as session:
            session.execute("vacuum")  # It finds rows whose transactions are another cluster's.

    assert depot.scan("nothing", None) == []
    assert "must be a function" in capsys.readouterr().out


def test_a_deployment_is_waited_for_and_nothing_is_left_behind(
    depot: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert depot.deployment() == {}
    assert depot.scan("reboot", depot.allow_logical_replication).gap > 0
    about = depot.about()
    depot.rds.create_blue_green_deployment(BlueGreenDeploymentName=depot.name, Source=about["DBClusterArn"])
    with monkeypatch.context() as patch:
        patch.setattr(lesson_15, "CHANGE_SECONDS", 0.0)
        depot.deployment("AVAILABLE")
    assert f'To wait longer: deployment = {depot.name}.deployment("AVAILABLE")' in capsys.readouterr().out
    deployment = depot.deployment("AVAILABLE")
    assert deployment["Status"] == "AVAILABLE"
    assert "CREATING_READ_REPLICA_OF_SOURCE" in capsys.readouterr().out
    green = LabCluster(deployment["Target"].split(":")[-1], None, lambda: 0.1, lambda *_: None)
    assert green.ask("show transaction_read_only") == [("on",)], "it is asked all the same"
    identifier = {"BlueGreenDeploymentIdentifier": deployment["BlueGreenDeploymentIdentifier"]}
    switched = depot.scan("switchover", lambda: depot.rds.switchover_blue_green_deployment(**identifier))
    assert depot.deployment("AVAILABLE")["Status"] == "SWITCHOVER_COMPLETED"
    assert "It isn't AVAILABLE." in capsys.readouterr().out
    assert any(error for _, error in switched)
    assert {name: depot.about()[name] for name in WINDOWS} == {name: about[name] for name in WINDOWS}
    assert depot.ask("select count(*) from scans where belt = 'switchover'") == [
        (sum(not error for _, error in switched),)
    ]
    depot.close_depot()
    left = [item["DBClusterIdentifier"] for item in depot.rds.describe_db_clusters()["DBClusters"]]
    assert not [name for name in left if name.startswith(depot.name)]
    groups = depot.rds.describe_db_cluster_parameter_groups()["DBClusterParameterGroups"]
    assert f"{depot.name}-logical" not in {item["DBClusterParameterGroupName"] for item in groups}
