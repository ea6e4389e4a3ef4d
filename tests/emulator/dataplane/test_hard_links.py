"""The fallback for file systems without hard links, such as exFAT and many network drives."""

import errno
import os
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.hard_links import copy_atomically, copy_owner, link_or_copy
from support.fakes.script import patch_everywhere
from support.live.cluster import ClusterFactory, DataPlaneCluster
from support.live.cluster_actions import wait_for_storage_nodes

LINK_ERRNOS = (errno.EPERM, errno.ENOTSUP, errno.ENOSYS, errno.EMLINK, errno.EXDEV, errno.EACCES)
"""The errors on Linux and macOS if a file system has no hard links, or has reached its limit."""


def disable_hard_links(patch: pytest.MonkeyPatch, code: int) -> None:

    def refuse(*_arguments: object, **_options: object) -> None:
        raise OSError(code, os.strerror(code))

    patch_everywhere(patch, os, link=refuse)


@pytest.mark.parametrize("code", LINK_ERRNOS, ids=errno.errorcode.get)
def test_link_or_copy_copies_file_when_link_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    disable_hard_links(monkeypatch, code)
    source, target = tmp_path / "source", tmp_path / "target"
    source.write_bytes(b"log")
    link_or_copy(source, target)
    assert target.read_bytes() == b"log"
    assert sorted(tmp_path.iterdir()) == [source, target]


@pytest.mark.extended
def test_failover_node_rebuild_and_restore_work_without_hard_links(
    cluster: DataPlaneCluster,
    embedded_cluster_factory: ClusterFactory,
    monkeypatch: pytest.MonkeyPatch,
    export_folder: Path,
) -> None:
    disable_hard_links(monkeypatch, errno.EPERM)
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


def test_existing_target_is_never_replaced_and_a_failed_copy_leaves_nothing(tmp_path: Path) -> None:
    source, target = tmp_path / "source", tmp_path / "target"
    source.write_text("new")
    target.write_text("old")
    with pytest.raises(FileExistsError):
        link_or_copy(source, target)
    with pytest.raises(IsADirectoryError):
        copy_atomically(tmp_path, target)
    assert (target.read_text(), sorted(tmp_path.iterdir())) == ("old", [source, target])


@pytest.mark.parametrize(
    ("user", "other_owner", "changes"), [(0, (1, 0), 1), (0, (0, 1), 1), (0, (0, 0), 0), (1000, (1, 1), 0)]
)
def test_only_root_gives_a_copy_its_sources_owner(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, user: int, other_owner: tuple[int, int], changes: int
) -> None:
    owner = (tmp_path.stat().st_uid + other_owner[0], tmp_path.stat().st_gid + other_owner[1])
    calls: list[tuple[object, ...]] = []
    patch_everywhere(monkeypatch, os, geteuid=lambda: user)
    patch_everywhere(monkeypatch, os, chown=lambda *arguments: calls.append(arguments))
    copy_owner(tmp_path, os.stat_result((0, 0, 0, 0, *owner, 0, 0, 0, 0)))
    assert calls == [(tmp_path, *owner)] * changes
