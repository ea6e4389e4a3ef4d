"""Tests `TwoShopsScenario` on a fake cluster. Lesson 02's wrong answers run it on a real region."""

import pytest

from aurora_lab.course.scenarios.lesson_02 import TwoShopsScenario

pytestmark = pytest.mark.extended


@pytest.mark.parametrize("source", [{}, {"ReadReplicaSourceDBInstanceIdentifier": "rds-shop"}])
def test_set_up_ends_outages_moves_the_writer_and_recreates_only_a_promoted_replica(fakes, source):
    fakes.db.expect("select 1", "orders")
    fakes.add_instance("rds-shop", None, AvailabilityZone="us-west-2b")
    replica = fakes.add_instance("rds-copy", None, **source)
    fakes.aws.answers["create_db_instance_read_replica"] = lambda **_: {
        "DBInstance": fakes.add_instance("rds-copy", None)
    }
    assert TwoShopsScenario(fakes.cluster).set_up() == "us-west-2b"
    assert ("fault", "az", "us-west-2a", "undo") in fakes.changes
    assert fakes.cluster.writer() == "shop-2"
    assert (fakes.instances["rds-copy"] is replica) is bool(source)


def test_set_up_names_the_az_that_lacks_an_aurora_instance(fakes):
    fakes.db.expect("select 1")
    fakes.add_instance("rds-shop", None, AvailabilityZone="us-west-2c")
    fakes.add_instance("rds-copy", None, ReadReplicaSourceDBInstanceIdentifier="rds-shop")
    with pytest.raises(LookupError, match="no instance in us-west-2c"):
        TwoShopsScenario(fakes.cluster).set_up()


def test_only_the_reader_in_the_replicas_az_is_kept(fakes):
    fakes.add_instance("shop-3", AvailabilityZone="us-west-2c")
    TwoShopsScenario(fakes.cluster).delete_spare_reader()
    assert list(fakes.cluster.readers()) == ["shop-3"]
