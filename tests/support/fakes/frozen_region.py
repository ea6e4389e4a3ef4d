"""A fake Region that has a few databases and doesn't reconcile, so that a test can put them in any state."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.schema import documents
from aurora_lab.emulator.controlplane.simple_resources.subnets import EC2_SECURITY_GROUP
from aurora_lab.emulator.controlplane.state.global_databases import GLOBAL_DATABASE
from aurora_lab.emulator.controlplane.store import Kind
from support.fakes.rds_instances import FakeRdsRegion, start_fake_rds_region
from support.waiting import eventually

ARN = "arn:aws:rds:us-west-2:123456789012:"
KINDS = [
    *(value for value in vars(documents).values() if isinstance(value, Kind)),
    EC2_SECURITY_GROUP,
    GLOBAL_DATABASE,
]


def change_document(region: FakeRdsRegion, kind: Kind[Any], name: str, **fields: Any) -> None:
    """Set fields of a stored document. Those in `_lab` are added to the existing ones."""
    document = region.store.get(kind, name)
    assert document is not None
    private = document["_lab"] | fields.pop("_lab", {})
    region.store.put(kind, name, {**document, **fields, "_lab": private})


@pytest.fixture(scope="module")
def shared_frozen_region(tmp_path_factory: pytest.TempPathFactory) -> Iterator[FakeRdsRegion]:
    with start_fake_rds_region(tmp_path_factory.mktemp("frozen")) as region:
        region.create_cluster("shop", instances=2, DatabaseName="orders")
        region.create_cluster("empty", instances=0)
        region.create_rds_instance("pg", DBName="sales")
        region.create_rds_instance("solo", MultiAZ=True)
        region.rds("CreateDBInstanceReadReplica", DBInstanceIdentifier="ro", SourceDBInstanceIdentifier="pg")
        region.wait_for_instance("ro")
        region.wait_for_instance("pg")
        region.rds("CreateDBSnapshot", DBSnapshotIdentifier="daily", DBInstanceIdentifier="pg")
        region.wait_for_snapshot("daily")
        eventually(lambda: "LatestRestorableTime" in region.describe_instance("pg"), "pg has a backup")
        region.stop_controllers()
        yield region


@pytest.fixture
def frozen(shared_frozen_region: FakeRdsRegion) -> Iterator[FakeRdsRegion]:
    """A Region whose documents are put back after the test.

    It has the clusters `shop` (with `shop-1` and `shop-2`) and `empty`, the RDS instance `pg` with its replica `ro`
    and its snapshot `daily`, and the Multi-AZ instance `solo`.
    """
    store = shared_frozen_region.store
    before = {kind: {name: store.get(kind, name) for name in store.view(kind)} for kind in KINDS}
    yield shared_frozen_region
    with store.transaction():
        for kind, saved in before.items():
            for name in store.view(kind).keys() - saved.keys():
                store.delete(kind, name)
            for name, document in saved.items():
                if store.get(kind, name) != document:
                    store.put(kind, name, document)
    shared_frozen_region.publish_changes()
