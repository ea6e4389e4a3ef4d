"""Tests copying lessons to the learner's workspace, and updating them without losing work."""

import json
import tempfile
from datetime import UTC, datetime
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from aurora_lab.course.places import CourseError, read_catalog
from aurora_lab.course.workspace import Workspace, default_workspace, find_lesson
from support import marks

pytestmark = marks.isolated_cli

LESSON = "05_hands_on_psql.ipynb"
NOW = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)


@pytest.fixture
def populated(workspace: Path, course: Path) -> Workspace:
    """A workspace with the course's first version."""
    instance = Workspace(workspace)
    instance.refresh(course)
    return instance


def test_refresh_copies_lessons_and_pictures_but_not_checkpoints(workspace: Path, course: Path) -> None:
    (course / "pictures").mkdir()
    (course / "pictures" / "volume.svg").write_text("<svg/>")
    (course / ".ipynb_checkpoints").mkdir()
    (course / ".ipynb_checkpoints" / LESSON).write_text("old")
    assert Workspace(workspace).refresh(course) == {}
    assert {path.name for path in workspace.glob("[!.]*")} == {LESSON, "07_auto_scaling.ipynb", "pictures"}
    assert (workspace / "pictures" / "volume.svg").read_text() == "<svg/>"
    assert (workspace / LESSON).read_bytes() == (course / LESSON).read_bytes()
    assert not (workspace / ".ipynb_checkpoints").exists()


def test_refresh_writes_nothing_if_course_is_unchanged(populated: Workspace, course: Path) -> None:
    before = (populated.folder / LESSON).stat().st_mtime_ns
    assert populated.refresh(course) == {}
    assert (populated.folder / LESSON).stat().st_mtime_ns == before


def test_refresh_updates_unmodified_lesson(populated: Workspace, course: Path) -> None:
    (course / LESSON).write_text("second version")
    assert populated.refresh(course) == {}
    assert (populated.folder / LESSON).read_text() == "second version"


def test_refresh_ignores_metadata_changes_but_keeps_cell_outputs(populated: Workspace, course: Path) -> None:
    opened = json.loads((populated.folder / LESSON).read_text())
    opened["metadata"] = {"kernelspec": {"name": "python3"}, "language_info": {"name": "python"}}
    opened["cells"][0]["source"] = [opened["cells"][0]["source"]]
    (populated.folder / LESSON).write_text(json.dumps(opened, indent=1))
    populated.refresh(course)
    assert json.loads((populated.folder / LESSON).read_text()) == opened
    later = json.loads((course / LESSON).read_text())
    later["cells"][0]["source"] = "# Second version"
    (course / LESSON).write_text(json.dumps(later))
    populated.refresh(course)
    assert (populated.folder / LESSON).read_bytes() == (course / LESSON).read_bytes()
    ran = {**later, "cells": [{**later["cells"][0], "outputs": [{"text": "42"}]}]}
    (populated.folder / LESSON).write_text(json.dumps(ran))
    (course / LESSON).write_text(json.dumps({**later, "cells": []}))
    populated.refresh(course)
    assert json.loads((populated.folder / LESSON).read_text()) == ran, (
        "a cell's output counts as the learner's work, so the notebook is not overwritten"
    )


def test_refresh_saves_each_update_once_next_to_modified_lesson(populated: Workspace, course: Path) -> None:
    (populated.folder / LESSON).write_text("my work")
    assert populated.refresh(course) == {}
    (course / LESSON).write_text("second version")
    assert populated.refresh(course) == {LESSON: "05_hands_on_psql.updated.ipynb"}
    assert populated.refresh(course) == {}
    (course / LESSON).write_text("third version")
    assert populated.refresh(course) == {LESSON: "05_hands_on_psql.updated-2.ipynb"}
    assert (populated.folder / LESSON).read_text() == "my work"
    assert (populated.folder / "05_hands_on_psql.updated.ipynb").read_text() == "second version"


def test_refresh_keeps_preexisting_file_with_lesson_name(workspace: Path, course: Path) -> None:
    workspace.mkdir()
    (workspace / LESSON).write_text("mine from the start")
    conflicts = Workspace(workspace).refresh(course)
    assert (workspace / LESSON).read_text() == "mine from the start"
    assert conflicts == {LESSON: "05_hands_on_psql.updated.ipynb"}


@pytest.mark.parametrize("damage", ["", "\0" * 40, "{", "[]", '{"files": 3}', '{"files": {"a": 1}}'])
def test_refresh_with_corrupt_manifest_keeps_learners_work(
    populated: Workspace, course: Path, damage: str
) -> None:
    (populated.folder / LESSON).write_text("my work")
    populated.manifest_path.write_text(damage)
    (course / LESSON).write_text("second version")
    populated.refresh(course)
    assert (populated.folder / LESSON).read_text() == "my work"
    assert json.loads(populated.manifest_path.read_text())["files"]


def test_refresh_keeps_symlink_or_folder_with_lesson_name(populated: Workspace, course: Path) -> None:
    elsewhere = populated.folder / "elsewhere.ipynb"
    elsewhere.write_bytes((populated.folder / LESSON).read_bytes())
    (populated.folder / LESSON).unlink()
    (populated.folder / LESSON).symlink_to(elsewhere)
    (populated.folder / "07_auto_scaling.ipynb").unlink()
    (populated.folder / "07_auto_scaling.ipynb").mkdir()
    for path in course.iterdir():
        path.write_text("second version")
    populated.refresh(course)
    assert (populated.folder / LESSON).is_symlink()
    assert elsewhere.read_text() != "second version"
    assert (populated.folder / "07_auto_scaling.ipynb").is_dir()


def test_reset_lesson_restores_original_and_keeps_dated_backup(populated: Workspace, course: Path) -> None:
    lesson = find_lesson("05")
    (populated.folder / LESSON).write_text("my work")
    first = populated.reset_lesson(lesson, NOW)
    (populated.folder / LESSON).write_text("my second try")
    second = populated.reset_lesson(lesson, NOW)
    assert first == populated.folder / "backups" / "05_hands_on_psql.2026-03-04-050607.ipynb"
    assert first.read_text() == "my work"
    assert second is not None
    assert second != first
    assert second.read_text() == "my second try"
    assert (populated.folder / LESSON).read_bytes() == (course / LESSON).read_bytes()
    (course / LESSON).write_text("second version")
    populated.refresh(course)
    assert (populated.folder / LESSON).read_bytes() == (course / LESSON).read_bytes()


@pytest.mark.usefixtures("course")
def test_reset_lesson_creates_missing_notebook_without_backup(workspace: Path) -> None:
    assert Workspace(workspace).reset_lesson(find_lesson("7"), NOW) is None
    assert (workspace / "07_auto_scaling.ipynb").exists()


@pytest.mark.parametrize(
    "name", ["05", "5", "hands_on_psql", "hands-on-psql", LESSON, f"lessons/{LESSON}", "05_HANDS_ON_psql"]
)
@pytest.mark.usefixtures("course")
def test_find_lesson_accepts_number_name_or_path(name: str) -> None:
    assert find_lesson(name).path.name == LESSON


@pytest.mark.usefixtures("course")
def test_find_lesson_error_lists_available_lessons() -> None:
    with pytest.raises(CourseError, match="05_hands_on_psql, 07_auto_scaling"):
        find_lesson("42")


def test_default_workspace_avoids_project_checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("AURORA_LAB_WORKSPACE")
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    assert default_workspace() == tmp_path / "aurora-lab"
    (tmp_path / "aurora-lab").mkdir()
    (tmp_path / "aurora-lab" / "pyproject.toml").touch()
    assert default_workspace() == tmp_path / "aurora-lab-work"


versions = st.sampled_from(["version 1", "version 2", "version 3"])
steps = st.lists(
    st.one_of(
        st.tuples(st.just("course"), versions),
        st.tuples(st.just("learner"), st.sampled_from(["my a", "my b", "version 1", "version 2"])),
        st.tuples(st.sampled_from(["refresh", "reset", "forget", "delete"]), st.just("")),
    ),
    max_size=14,
)


@pytest.mark.extended
@settings(max_examples=150, deadline=None)
@given(steps)
def test_no_sequence_of_updates_and_resets_loses_learners_work(actions: list[tuple[str, str]]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        course = Path(folder) / "course"
        course.mkdir()
        (course / LESSON).write_text("version 1")
        populated = Workspace(Path(folder) / "work")
        populated.refresh(course)
        target = populated.folder / LESSON
        for action, text in actions:
            # Only the learner's own texts ("my ...") must survive. A "version N" text may have come from the course,
            # so it may be overwritten.
            written = target.read_text() if target.exists() else ""
            if action == "course":
                (course / LESSON).write_text(text)
            elif action == "learner":
                target.write_text(text)
                continue
            elif action == "delete":
                target.unlink(missing_ok=True)
                continue
            elif action == "forget":
                populated.manifest_path.unlink(missing_ok=True)
            elif action == "refresh":
                populated.refresh(course)
                assert target.exists()
            else:
                populated.reset_lesson(read_catalog(course)[0], NOW)
                assert target.read_text() == (course / LESSON).read_text()
            if action in ("course", "refresh", "forget") and written.startswith("my"):
                assert target.read_text() == written
            if action == "reset" and written.startswith("my"):
                backups = {path.read_text() for path in (populated.folder / "backups").iterdir()}
                assert written in backups
