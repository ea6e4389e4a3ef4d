"""Tests the append-only progress log, the progress card, and the catalog of lessons."""

import json
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.places import find_places, first_unfinished_lesson, read_catalog
from aurora_lab.course.records.progress import ProgressLog


@pytest.fixture
def progress(tmp_path: Path) -> ProgressLog:
    return ProgressLog(Home(tmp_path / "home"))


def write_lessons(folder: Path, extra: int = 0, **exercises: int) -> Path:
    """Write notebooks with the given numbers of checks. The last `extra` exercises of each are optional."""
    for name, count in exercises.items():
        number = name[1:3]
        names = [f"{number}.{index}" for index in range(1, count + 1)]
        marks = [{"role": "check", "exercise": name} for name in names]
        cells = [{"metadata": {"aurora_lab": mark}} for mark in [{"role": "given"}, *marks]]
        metadata = {"title": f"Lesson {number}", "minutes": 30, "extras": names[count - extra :]}
        (folder / f"{name[1:]}.ipynb").write_text(
            json.dumps({"metadata": {"aurora_lab": metadata}, "cells": cells})
        )
    return folder


def test_record_pass_writes_each_exercise_once(progress: ProgressLog) -> None:
    for exercise in ("05.1", "05.10", "05.1"):
        progress.record_pass(exercise)
    assert list(progress.solved_exercises()) == ["05.1", "05.10"]
    lines = progress.path.read_text().splitlines()
    assert lines[0].startswith("#")
    assert len(lines) == 3


def test_reset_lesson_discards_only_earlier_passes_of_that_lesson(progress: ProgressLog) -> None:
    for exercise in ("05.1", "06.1"):
        progress.record_pass(exercise)
    progress.reset_lesson("05")
    assert list(progress.solved_exercises()) == ["06.1"]
    progress.reset_lesson("05")
    progress.record_pass("05.1")
    assert sorted(progress.solved_exercises()) == ["05.1", "06.1"]
    assert progress.path.read_text().count("05 begun anew") == 1


@pytest.mark.parametrize(
    "partial_line",
    ["00.2 pas", "00", "00.2 passed 2026-12-22T04:2", "\0" * 20, "00 begun an", "00.2 passed\r\n"],
)
def test_record_pass_works_after_truncated_last_line(progress: ProgressLog, partial_line: str) -> None:
    head = "# What you have solved\n00.1 passed 2026-12-22T04:28:12.935Z\n"
    progress.path.parent.mkdir()
    progress.path.write_text(head + partial_line, newline="")
    progress.record_pass("00.3")
    assert {"00.1", "00.3"} <= set(progress.solved_exercises())
    assert progress.path.read_text().startswith(head + partial_line.rstrip("\r\n"))
    # Text follows the truncated line directly.
    progress.path.write_text(f"{head}{partial_line}00.3 passed 2026-12-22T05:00:00.000Z\n", newline="")
    assert {"00.1", "00.3"} <= set(progress.solved_exercises())


def test_foreign_lines_in_log_are_ignored_and_preserved(progress: ProgressLog) -> None:
    progress.path.parent.mkdir()
    progress.path.write_bytes(
        b"a note of mine \xff\nI think 05.6 passed\n  05.2   passed\n5.3 passed\n05.4 failed\n"
    )
    progress.record_pass("05.1")
    assert list(progress.solved_exercises()) == ["05.2", "05.1"]
    assert progress.path.read_bytes().startswith(b"a note of mine \xff\n")


def test_first_unfinished_lesson_advances_and_stays_at_last_lesson(
    progress: ProgressLog, tmp_path: Path
) -> None:
    entries = read_catalog(write_lessons(tmp_path, _05_one=2, _06_two=1))
    opened = []
    for exercise in ("05.1", "05.2", "06.1"):
        progress.record_pass(exercise)
        entry = first_unfinished_lesson(entries, progress.solved_exercises().keys())
        opened.append(entry.number if entry else None)
    assert opened == ["05", "06", "06"]
    assert first_unfinished_lesson(entries, {"05.2"}).number == "06", "05.1 was skipped"
    assert first_unfinished_lesson([], set()) is None


def test_catalog_lists_unreadable_notebook_without_exercises(tmp_path: Path) -> None:
    write_lessons(tmp_path, _05_one=2)
    (tmp_path / "06_broken.ipynb").write_text("{")
    (tmp_path / "07_strange.ipynb").write_text('{"metadata": {}, "cells": [3]}')
    (tmp_path / "notes.ipynb").write_text("{}")
    entries = [(entry.number, entry.title, len(entry.exercises)) for entry in read_catalog(tmp_path)]
    assert entries == [("05", "Lesson 05", 2), ("06", "broken", 0), ("07", "strange", 0)]


def test_catalog_has_title_minutes_and_exercises_of_real_lesson() -> None:
    entry = next(entry for entry in read_catalog(find_places().lessons) if entry.number == "05")
    assert (entry.title, entry.minutes) == ("Hands-on with psql", 70)
    assert entry.exercises == tuple(f"05.{number}" for number in (*range(1, 10), 11, 10, *range(12, 17)))
