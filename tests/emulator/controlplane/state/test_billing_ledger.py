"""The billing ledger records when instances, clusters and snapshots exist."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.state.billing_ledger import BillingLedger
from aurora_lab.emulator.controlplane.store import Document, Store


@pytest.fixture
def store(tmp_path: Path) -> Iterator[Store]:
    with closing(Store(tmp_path / "state")) as store:
        yield store


def cluster_document(name: str = "shop", **overrides: Any) -> Document:
    return {
        "DBClusterIdentifier": name,
        "DbClusterResourceId": "cluster-1",
        "BackupRetentionPeriod": 1,
        "EngineVersion": "17.10",
        "EngineLifecycleSupport": "open-source-rds-extended-support",
        **overrides,
    }


def instance_document(status: str, instance_class: str = "db.r6g.large", **overrides: Any) -> Document:
    return {
        "DBInstanceIdentifier": "shop-1",
        "DbiResourceId": "db-1",
        "DBClusterIdentifier": "shop",
        "DBInstanceStatus": status,
        "DBInstanceClass": instance_class,
        **overrides,
    }


def instance_spans(billing_ledger: BillingLedger) -> list[tuple[str, bool]]:
    """Return the class of each span of the only instance, and whether the span is open."""
    (entry,) = billing_ledger.export()["instances"]
    return [(item["class"], item["end"] is None) for item in entry["spans"]]


def test_instance_spans_cover_available_time_and_split_on_class_change(store: Store) -> None:
    billing_ledger = BillingLedger(store)
    store.put("DBCluster", "shop", cluster_document())
    store.put("DBInstance", "shop-1", instance_document("creating"))
    assert instance_spans(billing_ledger) == []
    store.put("DBInstance", "shop-1", instance_document("available"))
    store.put("DBInstance", "shop-1", instance_document("rebooting"))
    assert instance_spans(billing_ledger) == [("db.r6g.large", True)]
    store.put("DBInstance", "shop-1", instance_document("available", "db.r6g.xlarge"))
    store.put("DBInstance", "shop-1", instance_document("stopped", "db.r6g.xlarge"))
    store.put("DBInstance", "shop-1", instance_document("available", "db.r6g.xlarge"))
    store.delete("DBInstance", "shop-1")
    store.delete("DBCluster", "shop")
    assert instance_spans(billing_ledger) == [
        ("db.r6g.large", False),
        ("db.r6g.xlarge", False),
        ("db.r6g.xlarge", False),
    ]
    assert billing_ledger.export()["clusters"][0]["end"] is not None


def test_renaming_instance_or_cluster_keeps_its_entry_open(store: Store) -> None:
    billing_ledger = BillingLedger(store)
    store.put("DBCluster", "shop", cluster_document())
    store.put("DBInstance", "shop-1", instance_document("available"))
    store.put("DBInstance", "store-1", instance_document("available", DBInstanceIdentifier="store-1"))
    store.delete("DBInstance", "shop-1")
    store.put("DBCluster", "store", cluster_document("store"))
    store.delete("DBCluster", "shop")
    assert instance_spans(billing_ledger) == [("db.r6g.large", True)]
    (entry,) = billing_ledger.export()["clusters"]
    assert (entry["cluster"], entry["end"]) == ("store", None)


def test_rolled_back_transaction_is_not_recorded(store: Store) -> None:
    billing_ledger = BillingLedger(store)
    store.put("DBCluster", "shop", cluster_document())
    with pytest.raises(RuntimeError), store.transaction():
        store.put("DBInstance", "shop-1", instance_document("available"))
        raise RuntimeError
    assert billing_ledger.export()["instances"] == []


def test_manual_snapshot_is_recorded_until_deleted(store: Store) -> None:
    billing_ledger = BillingLedger(store)
    for status in ("creating", "available"):
        document = {"SnapshotType": "manual", "Status": status, "DbClusterResourceId": "cluster-1"}
        store.put("DBClusterSnapshot", "snap", document)
    store.put("DBClusterSnapshot", "auto", {**document, "SnapshotType": "automated"})
    assert [item["end"] for item in billing_ledger.export()["snapshots"]] == [None]
    store.delete("DBClusterSnapshot", "snap")
    store.put("DBClusterSnapshot", "snap", document)
    assert [item["end"] is None for item in billing_ledger.export()["snapshots"]].count(True) == 1
    assert len(billing_ledger.export()["snapshots"]) == 2


def test_each_change_of_database_insights_and_of_a_clusters_proxies_is_recorded(store: Store) -> None:
    billing_ledger = BillingLedger(store)
    for mode in ("standard", "advanced", "advanced", "standard"):
        store.put("DBCluster", "shop", cluster_document(DatabaseInsightsMode=mode))
    for target in (None, "cluster-1", "cluster-2", "cluster-1"):
        store.put("DBProxy", "pool", {"_lab": {"target": target}})
    store.delete("DBProxy", "pool")
    (entry,) = billing_ledger.export()["clusters"]
    assert [is_on for _, is_on in entry["insights"]] == [True, False]
    assert [count for _, count in entry["proxies"]] == [1, 0, 1, 0]
