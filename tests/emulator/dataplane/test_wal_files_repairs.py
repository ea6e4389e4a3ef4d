"""Truncating, rebuilding and comparing folders of WAL files that no server wrote."""

import os
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import wal_files
from aurora_lab.emulator.runtime.base import ToolError
from support.fakes.dataplane import fail_with, list_names, read_files, segment, write_files
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere

MB = 1 << 20
PARTIAL = ".partial"


def wal_folder(folder: Path, *names: str) -> Path:
    for name in names:
        write_files(folder, {name: ""})
        os.truncate(folder / name, MB)
    return folder


@pytest.mark.parametrize(
    ("before", "last_valid", "after", "changes"),
    [
        (
            [segment(1), segment(2), segment(3), segment(4, 1, PARTIAL)],
            None,
            [segment(1), segment(2, 1, PARTIAL)],
            3,
        ),
        ([segment(1), segment(2), "notes"], segment(1), [segment(1, 1, PARTIAL), "notes"], 2),
        ([segment(1)], None, [segment(1)], 0),
        ([segment(2, 1, PARTIAL)], None, [segment(2, 1, PARTIAL)], 0),
        ([segment(2), segment(9, 2)], None, [segment(2), segment(9, 2)], 0),
    ],
)
def test_copy_loses_the_wal_that_the_writers_timelines_lack(
    tmp_path: Path, before: list[str], last_valid: str | None, after: list[str], changes: int
) -> None:
    writer = write_files(tmp_path / "writer", {"00000002.history": "1\t0/300000\tno recovery target\n"})
    copy = write_files(wal_folder(tmp_path / "copy", *before), {segment(5, 1, PARTIAL): "just created"})
    assert wal_files.truncate_to_writer(copy, last_valid, writer) == changes + 1
    assert list_names(copy) == after


def test_rebuilt_copy_shares_no_file_with_its_peer_and_ends_in_a_partial_segment(tmp_path: Path) -> None:
    peer = write_files(
        tmp_path / "peer", dict.fromkeys([segment(1), segment(2), segment(3), "00000002.history"], "wal")
    )
    target = write_files(tmp_path / "target", {segment(9): "old"})
    wal_files.rebuild_copy(FakeRuntime(), peer, target, [segment(2), segment(3)])
    assert read_files(target) == dict.fromkeys(
        [segment(2), segment(3, 1, PARTIAL), "00000002.history"], "wal"
    )
    assert ({file.stat().st_nlink for file in target.iterdir()}, list_names(tmp_path)) == (
        {1},
        ["peer", "target"],
    )


def test_copy_is_kept_if_the_peer_removes_a_segment_during_the_rebuild(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_everywhere(monkeypatch, os, link=fail_with(FileNotFoundError("trimmed")))
    peer, target = wal_folder(tmp_path / "peer", segment(1)), wal_folder(tmp_path / "target", segment(9))
    with pytest.raises(ToolError, match="target could not be rebuilt from peer: trimmed"):
        wal_files.rebuild_copy(FakeRuntime(), peer, target)
    assert (list_names(tmp_path), list_names(target)) == (["peer", "target"], [segment(9)])


@pytest.mark.parametrize(("slowest_node", "copied"), [(58, range(58, 60)), (1, range(12, 60)), (60, ())])
def test_new_server_gets_what_the_slowest_node_needs_but_no_segment_that_may_be_recycled(
    tmp_path: Path, slowest_node: int, copied: range
) -> None:
    writer = write_files(tmp_path / "writer", {segment(number, 2): "" for number in range(1, 63)})
    target = write_files(tmp_path / "target", {segment(60, 2): "", segment(61, 2): ""})
    nodes = [
        write_files(tmp_path / "a1", {segment(slowest_node, 2, PARTIAL): "", "00000002.history": ""}),
        write_files(tmp_path / "a2", {segment(61, 2): "", "00000003.history": ""}),
    ]
    wal_files.copy_wal_for_lagging_nodes(FakeRuntime(), writer, target, iter(nodes))
    assert list_names(target) == ["00000002.history", *(segment(number, 2) for number in (*copied, 60, 61))]
    assert list_names(tmp_path) == ["a1", "a2", "target", "writer"]


@pytest.mark.parametrize(("count", "first"), [(2, 59), (100, 13)])
def test_recent_segments_exclude_preallocated_and_recyclable_ones(
    tmp_path: Path, count: int, first: int
) -> None:
    write_files(tmp_path, {segment(number): "" for number in range(1, 63)})
    assert wal_files.recent_segment_names(tmp_path, segment(60), count) == [
        segment(number) for number in range(first, 61)
    ]


@pytest.mark.parametrize(
    ("copy", "local", "replayed_lsn", "has_all"),
    [
        ({}, {}, 0, True),
        ({segment(2): "full"}, {segment(3): ""}, 3 * MB, True),
        ({segment(2): "full"}, {segment(3): ""}, 3 * MB - 1, False),
        ({segment(2): "full"}, {segment(1): "", segment(3, 2): ""}, 3 * MB, False),
        ({segment(2): "full"}, {segment(2): "full"}, 0, True),
        ({segment(2): "full"}, {segment(2): "error in WAL record at FF/0"}, 3 * MB, False),
        ({segment(2): "could not find a valid record"}, {segment(2): "full"}, 2 * MB, False),
        ({segment(2): "invalid WAL segment size"}, {segment(2): "full"}, 2 * MB + 1, True),
    ],
)
def test_standby_has_all_records_only_if_it_reaches_the_copys_last_one(
    tmp_path: Path, copy: dict[str, str], local: dict[str, str], replayed_lsn: int, has_all: bool
) -> None:
    def pg_waldump(_quiet: str, path: str, name: str) -> None:
        if (verdict := Path(path.removeprefix("--path="), name).read_text()) != "full":
            raise ToolError(verdict)

    runtime = FakeRuntime()
    runtime.tools["pg_waldump"] = pg_waldump
    pg_wal, durable = write_files(tmp_path / "pg_wal", local), write_files(tmp_path / "copy", copy)
    assert wal_files.has_all_records(runtime, tmp_path, pg_wal, replayed_lsn, durable) is has_all


def test_longest_copy_is_not_guessed_after_an_unknown_error(tmp_path: Path) -> None:
    runtime = FakeRuntime()
    runtime.tools["pg_waldump"] = fail_with(ToolError("out of memory"))
    copies = {name: write_files(tmp_path / name, {segment(1, 1, PARTIAL): name}) for name in ("a1", "a2")}
    with pytest.raises(ToolError, match="out of memory"):
        wal_files.find_longest_copy(runtime, tmp_path, copies)
    copies["b1"] = write_files(tmp_path / "b1", {segment(1): "complete"})
    assert wal_files.find_longest_copy(runtime, tmp_path, copies) == "b1"
