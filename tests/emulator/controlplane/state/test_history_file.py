"""Tests that a history file gives back exactly the logs that were last saved."""

import tempfile
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aurora_lab.emulator.controlplane.state.history_file import Codec, HistoryFile

CODECS = {"numbers": Codec(list, tuple)}
STEP = st.tuples(st.integers(0, 4), st.integers(0, 3), st.integers(0, 9), st.booleans())


@given(st.lists(STEP, max_size=8))
def test_file_follows_appends_evictions_and_undos(steps):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "history")
        file, entries = HistoryFile(path, CODECS), []
        for number, (added, evicted, undone, restarts) in enumerate(steps):
            entries = [*entries[evicted:], *((number, index) for index in range(added))]
            del entries[undone : undone + 1]
            file.save({"numbers a": entries})
            reopened = HistoryFile(path, CODECS)
            loaded = reopened.load().get("numbers a", [])
            assert loaded == entries
            if restarts:
                file, entries = reopened, loaded


def test_file_stops_growing_once_its_log_is_full(tmp_path):
    file, entries, sizes = HistoryFile(tmp_path / "history", CODECS), [], []
    for number in range(100):
        entries = [*entries, *((number, hash((number, index))) for index in range(200))][-1000:]
        file.save({"numbers": entries})
        sizes.append((tmp_path / "history").stat().st_size)
    assert sizes[-1] <= 1.5 * sizes[10]


def test_damaged_file_starts_empty_and_says_since_when(tmp_path):
    path = tmp_path / "history"
    first = HistoryFile(path, CODECS)
    first.created = "2020-01-01T00:00:00.000Z"
    first.save({"numbers": [(1,)]})
    intact = HistoryFile(path, CODECS)
    assert (intact.load(), intact.created) == ({"numbers": [(1,)]}, first.created)
    path.write_bytes(b"not a database" * 100)
    damaged = HistoryFile(path, CODECS)
    assert (damaged.load(), damaged.created > first.created) == ({}, True)
    damaged.save({"numbers": [(2,)]})
    assert HistoryFile(path, CODECS).load() == {"numbers": [(2,)]}


@pytest.mark.parametrize("page", [0, 1, 2, 3, None], ids=["header", "file", "batch", "index", "deleted"])
def test_next_save_restores_everything_after_damage(tmp_path, page):
    path = tmp_path / "history"
    file, entries = HistoryFile(path, CODECS), [(1,)]
    file.save({"numbers": entries, "numbers unchanged": [(7,)]})
    if page is None:
        path.unlink()
    else:
        with path.open("r+b") as stream:
            stream.seek(page * 4096)
            stream.write(bytes(4096))
    logs = {"numbers": [*entries, (2,)], "numbers unchanged": [(7,)]}
    file.save(logs)
    reopened = HistoryFile(path, CODECS)
    assert (reopened.load(), reopened.created) == (logs, file.created)


@pytest.mark.parametrize("codecs", [{}, {"words": Codec(str, int)}], ids=["renamed", "other format"])
def test_unreadable_log_costs_no_other_and_is_reported(tmp_path, codecs):
    path = tmp_path / "history"
    first = HistoryFile(path, {**CODECS, "words": Codec(str, str)})
    first.created = "2020-01-01T00:00:00.000Z"
    first.save({"words": ["one"], "numbers": [(1,)]})
    second, third = HistoryFile(path, CODECS | codecs), HistoryFile(path, CODECS | codecs)
    assert second.load() == third.load() == {"numbers": [(1,)]}
    assert first.created < second.created == third.created
