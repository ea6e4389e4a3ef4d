"""Tests undoing what cells have done to the lesson's files."""

import pytest

from aurora_lab.common.changes import Change, Verb
from aurora_lab.course.kernel.rerun import lesson_files


@pytest.fixture
def folder(tmp_path):
    (tmp_path / "infra").mkdir()
    return tmp_path / "infra"


def run(folder, **contents):
    """Write or delete files as a cell, and return its changes."""
    before = lesson_files.read_files(folder.parent, [folder.name])
    for name, text in contents.items():
        (folder / name).unlink() if text is None else (folder / name).write_text(text)
    return lesson_files.compare_files(before, lesson_files.read_files(folder.parent, [folder.name]))


def test_changed_files_are_restored_unless_one_version_was_too_large(folder, monkeypatch):
    monkeypatch.setattr(lesson_files, "MAX_FILE_BYTES", 3)
    run(folder, changed="old", deleted="old", grown="old", shrunk="large", untouched="old")
    changes = run(folder, changed="new", deleted=None, created="new", grown="large", shrunk="new", gone="new")
    run(folder, untouched="new", gone=None)
    lesson_files.restore_files(folder.parent, changes)
    assert {path.name: path.read_text() for path in folder.iterdir()} == {
        "changed": "old",
        "deleted": "old",
        "grown": "large",
        "shrunk": "new",
        "untouched": "new",
    }


def test_edit_between_or_after_the_runs_is_somebody_elses(folder):
    run(folder, twice="0")
    first = run(folder, between="1", after="1", twice="1", removed="1")
    run(folder, between="mine", unrelated="mine")
    second = run(folder, between="2", twice="2")
    run(folder, after="mine", removed=None)
    assert lesson_files.find_outside_edits(folder.parent, [first, second]) == [
        Change(Verb.CHANGED, "file", f"infra/{name}") for name in ("after", "between")
    ]
