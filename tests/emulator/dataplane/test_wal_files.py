"""Comparing, truncating and copying folders of WAL files."""

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.runtime.base import Runtime
from support.live.cluster import DataPlaneCluster
from support.live.cluster_actions import wait_for_storage_nodes


def copy_node_wal(cluster: DataPlaneCluster, runtime: Runtime, folder: Path, *names: str) -> dict[str, Path]:
    """Return identical copies. The node is read once, because it may receive more WAL at any time."""
    copies = {name: folder / name for name in names}
    first, *others = copies.values()
    runtime.copy_tree(cluster.plane.nodes.wal_dir("a1"), first)
    for other in others:
        runtime.copy_tree(first, other)
    return copies


def overwrite_newest_segment(copy: Path, start: int, content: bytes) -> None:
    segment = wal_files.newest_segment(copy)
    assert segment is not None
    with segment.file.open("r+b") as file:
        file.seek(start)
        file.write(content)


def read_newest_segment(copy: Path) -> bytes:
    segment = wal_files.newest_segment(copy)
    assert segment is not None
    return segment.file.read_bytes().rstrip(b"\0")


@pytest.mark.extended
def test_find_longest_copy_picks_most_valid_wal_and_ignores_stale_bytes(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE t (label text)")
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        admin.execute("SELECT pg_switch_wal()")
    cluster.query(cluster.one, "INSERT INTO t SELECT 'known row' FROM generate_series(1, 200)")
    wait_for_storage_nodes(cluster, cluster.one)
    runtime, folder = cluster.runtime, cluster.folder / "volume"
    copies = copy_node_wal(cluster, runtime, folder, "whole", "shorter", "stale", "empty")
    content = read_newest_segment(copies["whole"])
    # Damage a known record. The last bytes may belong to a background record that is incomplete or mostly zeros.
    size, row = len(content), content.rindex(b"known row")
    overwrite_newest_segment(copies["shorter"], row, bytes(size - row))
    # A gap, followed by stale bytes that reach further than any other copy.
    overwrite_newest_segment(copies["stale"], row, bytes(8))
    overwrite_newest_segment(copies["stale"], size, b"\xaa" * 5000)
    overwrite_newest_segment(copies["empty"], 0, bytes(1 << 20))
    assert wal_files.end_lsn(copies["stale"]) > wal_files.end_lsn(copies["whole"])

    def longest(*names: str) -> str | None:
        return wal_files.find_longest_copy(runtime, cluster.folder, {name: copies[name] for name in names})

    assert longest(*copies) == "whole"
    assert longest("empty", "shorter") == "shorter"
    assert longest("empty") == "empty"
    assert wal_files.find_longest_copy(runtime, cluster.folder, {"none": folder / "nothing"}) is None
    assert [file.name for file in folder.glob("check-*")] == []


@pytest.mark.parametrize(
    ("before", "end", "after"),
    [
        (["1.01", "1.02", "1.03p"], "1.05", ["1.01", "1.02", "1.03p"]),
        (["1.01", "1.02", "1.03p"], "1.03", ["1.01", "1.02", "1.03p"]),
        (["1.01", "1.02", "1.03", "1.04p"], "1.02", ["1.01", "1.02p"]),
        (["1.01", "1.02", "1.03", "1.04p"], "2.02", ["1.01", "1.02p"]),
        (["1.01", "1.02p", "2.02", "2.03p", "2.h"], "1.02", ["1.01", "1.02p"]),
        (["1.01", "1.02p", "2.02", "2.03p", "2.h"], "2.03", ["1.01", "1.02p", "2.02", "2.03p", "2.h"]),
    ],
)
def test_truncate_after_segment_removes_later_segments_and_timelines(
    tmp_path: Path, before: list[str], end: str, after: list[str]
) -> None:
    def file_name(short: str) -> str:
        timeline, _, rest = short.partition(".")
        if rest == "h":
            return f"{int(timeline):08X}.history"
        return f"{int(timeline):08X}{int(rest.rstrip('p')):016X}" + (".partial" if rest.endswith("p") else "")

    for short in before:
        (tmp_path / file_name(short)).touch()
    removed = wal_files.truncate_after_segment(tmp_path, file_name(end))
    assert sorted(file.name for file in tmp_path.iterdir()) == sorted(map(file_name, after))
    assert bool(removed) == (before != after)


@pytest.mark.parametrize("size", [0, 1, 8191, 8192, 8193, 1 << 20])
@pytest.mark.parametrize("zeros", [0, 1, 8192, 20000])
def test_read_written_bytes_strips_trailing_zeros(tmp_path: Path, size: int, zeros: int) -> None:
    content = (bytes(size // 2) + b"\xd1" * size)[:size]
    file = tmp_path / "segment"
    file.write_bytes(content + bytes(zeros))
    assert wal_files.read_written_bytes(file) == content.rstrip(b"\0")
