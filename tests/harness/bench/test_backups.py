"""Tests the baseline of snapshots, restores and clones."""

import pytest

from aurora_lab.emulator.runtime.files import ServerFiles
from aurora_lab.harness.bench.backups import time_plain_copy
from aurora_lab.harness.bench.region import BenchRegion

pytestmark = pytest.mark.extended


def test_plain_copy_skips_the_wal_and_a_file_that_has_disappeared(scripted, monkeypatch):
    scripted.aws.answers["describe_db_clusters"] = {"DBClusters": [{"DbClusterResourceId": "cluster-A"}]}
    folder = scripted.home.data / "clusters/cluster-a/instances"
    (folder / "pg_wal").mkdir(parents=True)
    (folder / "kept").touch()
    (folder / "removed").symlink_to(folder / "missing")
    flushed = []
    monkeypatch.setattr(ServerFiles, "flush", lambda _, copy: flushed.extend(copy.iterdir()))
    time_plain_copy(BenchRegion(scripted.home).new_cluster_handle())
    assert [(path.name, path.exists()) for path in flushed] == [("kept", False)]
