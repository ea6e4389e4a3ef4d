"""Disks of cameras and many network drives have no hard links."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.hard_links import link_or_copy
from support.live.cluster import ClusterFactory, DataPlaneCluster
from support.live.cluster_actions import wait_for_storage_nodes

CODES = (errno.EPERM, errno.ENOTSUP, errno.ENOSYS, errno.EMLINK, errno.EXDEV, errno.EACCES)
"""What Linux's and macOS's file systems answer that have none, or no more of them."""


def without_links(patch: pytest.MonkeyPatch, code: int) -> None:
    """As on such a disk."""

    def refuse(*_arguments: object, **_options: object) -> None:
        raise OSError(code, os.strerror(code))

    patch.setattr(os, "link", refuse)


@pytest.mark.parametrize("code", CODES, ids=errno.errorcode.get)
def test_a_file_is_copied_where_it_cannot_be_linked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    without_links(monkeypatch, code)
    source, target = tmp_path / "source", tmp_path / "target"
    source.write_bytes(b"log")
    link_or_copy(source, target)
    assert target.read_bytes() == b"log"
    assert sorted(tmp_path.iterdir()) == [source, target]


def test_a_cluster_fails_over_and_is_restored_without_hard_links(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
    export_folder: Path,
) -> None:
    without_links(monkeypatch, errno.EPERM)
    cluster.start(readers=1)
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 1000) AS i")
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.query(cluster.two, "INSERT INTO t VALUES (0)")
    cluster.plane.nodes.inject_fault("a1", "destroy")
    cluster.plane.volume_monitor.reconcile(0.0)
    wait_for_storage_nodes(cluster, cluster.two)
    cluster.plane.export_image(export_folder)
    with embedded_cluster_factory.restored_cluster(cluster, export_folder) as other:
        assert other.query_value(other.one, "SELECT count(*) FROM t") == 1001
