"""Copies of the log as files: which reaches furthest, and what is cut off."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.runtime.base import Runtime
from support.live.cluster import DataPlaneCluster
from support.live.cluster_actions import wait_for_storage_nodes


def copied(cluster: DataPlaneCluster, runtime: Runtime, folder: Path, *names: str) -> dict[str, Path]:
    found = {}
    for name in names:
        found[name] = folder / name
        runtime.copy_tree(cluster.plane.nodes.wal_dir("a1"), found[name])
    return found


def change(copy: Path, start: int, content: bytes) -> None:
    end = wal_files.newest_segment(copy)
    assert end is not None
    with end.file.open("r+b") as file:
        file.seek(start)
        file.write(content)


def filled(copy: Path) -> int:
    """How many bytes of the last segment have been written."""
    end = wal_files.newest_segment(copy)
    assert end is not None
    return len(end.file.read_bytes().rstrip(b"\0"))


def test_the_longest_copy_is_the_one_with_the_most_valid_log(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE t AS SELECT generate_series(1, 2000) AS i")
    wait_for_storage_nodes(cluster, cluster.one)
    runtime, folder = cluster.runtime, cluster.folder / "volume"
    copies = copied(cluster, runtime, folder, "whole", "shorter", "stale", "empty")
    size = filled(copies["whole"])
    change(copies["shorter"], size - 3000, bytes(3000))
    # A gap, and behind it more than anybody else has, of an older life.
    change(copies["stale"], size - 3000, bytes(1000))
    change(copies["stale"], size, b"\xaa" * 5000)
    change(copies["empty"], 0, bytes(1 << 20))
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
def test_what_is_beyond_the_end_is_cut(tmp_path: Path, before: list[str], end: str, after: list[str]) -> None:
    def name(short: str) -> str:
        timeline, _, rest = short.partition(".")
        if rest == "h":
            return f"{int(timeline):08X}.history"
        return f"{int(timeline):08X}{int(rest.rstrip('p')):016X}" + (".partial" if rest.endswith("p") else "")

    for short in before:
        (tmp_path / name(short)).touch()
    removed = wal_files.truncate_after_segment(tmp_path, name(end))
    assert sorted(file.name for file in tmp_path.iterdir()) == sorted(map(name, after))
    assert bool(removed) == (before != after)


@pytest.mark.parametrize("size", [0, 1, 8191, 8192, 8193, 1 << 20])
@pytest.mark.parametrize("zeros", [0, 1, 8192, 20000])
def test_what_a_segment_holds_ends_where_its_zeros_begin(tmp_path: Path, size: int, zeros: int) -> None:
    content = (bytes(size // 2) + b"\xd1" * size)[:size]
    file = tmp_path / "segment"
    file.write_bytes(content + bytes(zeros))
    assert wal_files.read_written_bytes(file) == content.rstrip(b"\0")


def test_a_new_reader_brings_the_log_that_no_storage_node_has_yet(cluster: DataPlaneCluster) -> None:
    cluster.start()
    folder = cluster.folder / "volume"
    writer, target, node = (folder / name for name in ("writer", "target", "node"))

    def put(place: Path, *numbers: int, ending: str = "") -> None:
        cluster.runtime.make_folder(place)
        for number in numbers:
            (place / f"00000002{number:016X}{ending}").write_bytes(b"log")

    # Behind the last, 9, lie the files that wait for new log: after a long replay there are many.
    put(writer, *range(1, 90))
    put(target, 7, 8, 9)
    put(node, 3)
    put(node, 4, ending=".partial")
    wal_files.copy_wal_for_lagging_nodes(cluster.runtime, writer, target, [node])
    assert [int(file.name[8:], 16) for file in wal_files.complete_segments(target)] == [4, 5, 6, 7, 8, 9]
