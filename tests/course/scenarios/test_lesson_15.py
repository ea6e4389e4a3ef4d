"""Tests what lesson 15's downtime plot shows, and what its cleanup deletes."""

from __future__ import annotations

from contextlib import nullcontext
from unittest.mock import MagicMock

import pytest
from matplotlib import pyplot

from aurora_lab.course.scenarios.attempts import Attempts
from aurora_lab.course.scenarios.lesson_15 import ParcelDepotScenario


def test_plot_keeps_outage_when_second_run_has_no_downtime(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pyplot, "show", lambda: None)
    outage, quiet = Attempts([(0.0, ""), (1.0, "gone"), (8.0, "")]), Attempts([(0.0, ""), (0.1, "")])
    scenario = ParcelDepotScenario(MagicMock())
    for label, attempts in (("first attempt", quiet), ("rehearsal", outage), ("rehearsal", quiet)):
        monkeypatch.setattr(scenario, "_scan_parcels", MagicMock(return_value=nullcontext(attempts)))
        with scenario.measure(label):
            pass
    scenario.plot_downtime()
    figure = pyplot.gcf()
    pyplot.close(figure)
    (axes,) = figure.axes
    assert [label.get_text() for label in axes.get_yticklabels()] == ["rehearsal"]
    assert [text.get_text() for text in axes.texts] == ["downtime: 8.0 s, 1 failed attempt"]
    assert axes.get_xlabel() == "time since the request (seconds)"


def test_cleanup_keeps_what_only_starts_like_the_lessons_names(monkeypatch):
    cluster = MagicMock()
    cluster.name = "depot"
    rds = cluster.rds
    names = ["depot", "depot-old1", "depot-green-a1b2c3", "depot-old-orders", "depot-green", "depot-eu"]
    rds.describe_db_clusters.return_value = {"DBClusters": [{"DBClusterIdentifier": name} for name in names]}
    snapshots = {"preupgrade-depot-16": "depot", "preupgrade-depot-eu-16": "depot-eu", "mine": "depot"}
    rds.describe_db_cluster_snapshots.return_value = {
        "DBClusterSnapshots": [
            {"DBClusterSnapshotIdentifier": name, "DBClusterIdentifier": source}
            for name, source in snapshots.items()
        ]
    }
    groups = ["depot-logical", "depot-logical-18", "depot-logical-mine"]
    rds.describe_db_cluster_parameter_groups.return_value = {
        "DBClusterParameterGroups": [{"DBClusterParameterGroupName": name} for name in groups]
    }
    other_cluster = MagicMock()
    monkeypatch.setattr("aurora_lab.course.scenarios.lesson_15.LabCluster", other_cluster)
    monkeypatch.setattr(ParcelDepotScenario, "_find_deployment", lambda _: None)
    ParcelDepotScenario(cluster).tear_down()
    cluster.delete.assert_called_once()
    assert [call.args[0] for call in other_cluster.call_args_list] == ["depot-old1", "depot-green-a1b2c3"]
    rds.delete_db_cluster_snapshot.assert_called_once_with(DBClusterSnapshotIdentifier="preupgrade-depot-16")
    deleted_groups = rds.delete_db_cluster_parameter_group.call_args_list
    assert [call.kwargs["DBClusterParameterGroupName"] for call in deleted_groups] == groups[:2]
