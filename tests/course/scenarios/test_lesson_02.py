"""Tests `TwoShopsScenario` on a fake cluster. Lesson 02's wrong answers run it on a real region."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from aurora_lab.course.scenarios import lesson_02
from aurora_lab.course.scenarios.lesson_02 import TwoShopsScenario


@pytest.fixture(autouse=True)
def no_servers(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lesson_02, "query_with_retry", Mock())
    monkeypatch.setattr(lesson_02, "wait_until_available", Mock())


def fake_cluster(primary_zone: str, *, is_promoted: bool = False) -> Mock:
    instance = {"AvailabilityZone": primary_zone, "Endpoint": {"Address": "host"}}
    if not is_promoted:
        instance["ReadReplicaSourceDBInstanceIdentifier"] = "rds-shop"
    cluster = Mock()
    cluster.rds.describe_db_instances.return_value = {"DBInstances": [instance]}
    cluster.instances.return_value = {
        "aurora-1": {"AvailabilityZone": "us-west-2a"},
        "aurora-2": {"AvailabilityZone": "us-west-2b"},
    }
    return cluster


@pytest.mark.parametrize("is_promoted", [False, True])
def test_set_up_moves_writer_to_primarys_az_and_recreates_only_a_promoted_replica(is_promoted: bool) -> None:
    cluster = fake_cluster("us-west-2b", is_promoted=is_promoted)
    assert TwoShopsScenario(cluster).set_up() == "us-west-2b"
    cluster.fail_over.assert_called_once_with("aurora-2")
    assert cluster.rds.create_db_instance_read_replica.called is is_promoted


def test_set_up_names_the_az_that_lacks_an_aurora_instance() -> None:
    with pytest.raises(LookupError, match="no instance in us-west-2c"):
        TwoShopsScenario(fake_cluster("us-west-2c")).set_up()


def test_only_the_reader_in_the_replicas_az_is_kept() -> None:
    cluster = Mock()
    cluster.readers.return_value = {
        "aurora-1": {"AvailabilityZone": "us-west-2a"},
        "aurora-3": {"AvailabilityZone": "us-west-2c"},
    }
    TwoShopsScenario(cluster).delete_spare_reader()
    cluster.delete_instances.assert_called_once_with("aurora-1")


def test_promoted_replica_is_replaced_after_all_outages_have_ended(fakes):
    fakes.add_instance("rds-shop", None)
    replica = fakes.add_instance("rds-copy", None)
    fakes.rds.answers["create_db_instance_read_replica"] = lambda **_: fakes.instances.update(
        {"rds-copy": replica}
    )
    TwoShopsScenario(fakes.cluster).set_up()
    copy = {"DBInstanceIdentifier": "rds-copy"}
    assert fakes.changes == [
        *(("fault", "az", f"us-west-2{zone}", "undo") for zone in "abc"),
        ("delete_db_instance", copy | {"SkipFinalSnapshot": True}),
        (
            "create_db_instance_read_replica",
            copy | {"SourceDBInstanceIdentifier": "rds-shop", "AvailabilityZone": "us-west-2c"},
        ),
    ]
    assert fakes.printed() == ["Both writers are in us-west-2a."]
