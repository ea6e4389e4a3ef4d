"""What an instructor sees of a class, from what learners' regions have noted."""

from __future__ import annotations

import csv
import json
import os
import subprocess
import time
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.course.classroom import (
    MAX_SHIFT_AGE_SECONDS,
    STUCK_SECONDS,
    TEACHER_USER,
    NoClassError,
    count_predictions,
    learner_homes,
    projector_view_json,
    read_class_status,
    select_lesson,
    stop_regions,
    teacher_view_json,
)
from aurora_lab.course.lesson_record import LessonRecord
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.progress import ProgressLog
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.emulator.controlplane.home import Home


@pytest.fixture
def learners(tmp_path: Path) -> Path:
    """Ann has solved something, Bo is stuck, and Cy has not begun."""
    for name in ("ann", "bo", "cy"):
        (tmp_path / name / "region").mkdir(parents=True)
    ann, bo = (LessonRecord(Home(tmp_path / name / "region"), "05") for name in ("ann", "bo"))
    ann.record_prediction("05.1", "a")
    ann.record_pass("05.1")
    bo.record_prediction("05.1", "c")
    for mistake in ("other-user", "other-user", "no-database"):
        bo.record_failure("05.1", mistake)
    long_ago = time.time() - STUCK_SECONDS - 100
    os.utime(bo.path, (long_ago, long_ago))
    return tmp_path


def test_each_learners_tries_and_who_is_stuck(learners: Path) -> None:
    ann, bo, cy = read_class_status(learners, "05")
    assert (ann.attempts["05.1"].passed, ann.is_stuck) == (True, False)
    assert (bo.attempts["05.1"].failures, bo.attempts["05.1"].last_mistake, bo.is_stuck) == (
        3,
        "no-database",
        True,
    )
    assert (cy.attempts, cy.idle_seconds, cy.is_stuck) == ({}, None, False)
    assert count_predictions([ann, bo, cy], "05.1") == {"a": 1, "c": 1}


def test_whoever_has_finished_is_not_stuck_and_ten_wrong_tries_are(learners: Path) -> None:
    ann, cy = (LessonRecord(Home(learners / name / "region"), "05") for name in ("ann", "cy"))
    entry = select_lesson("5", [], read_catalog(find_places().lessons))
    for exercise in entry.unsolved_required([]):
        ann.record_pass(exercise)
    long_ago = time.time() - STUCK_SECONDS - 100
    os.utime(ann.path, (long_ago, long_ago))
    for _ in range(10):
        cy.record_failure("05.2", "no-instance")
    seen = {each.name: each for each in read_class_status(learners, "05")}
    assert (seen["ann"].is_done, seen["ann"].is_stuck) == (True, False)
    assert (seen["cy"].is_done, seen["cy"].is_stuck, seen["cy"].current_exercise) == (False, True, "05.2")
    cy.record_pass("05.2")
    cy.record_failure("05.3", "no-table")
    assert not read_class_status(learners, "05")[2].is_stuck


def test_what_an_earlier_release_has_noted_is_shown(learners: Path) -> None:
    path = LessonRecord(Home(learners / "cy" / "region"), "05").path
    path.parent.mkdir()
    path.write_text(
        '{"05.1": {"tries": 3, "mistakes": {"a": 1, "b": 2}}, "05.2": {"passed": "2026-01-01T00:00:00Z"}}'
    )
    cy = read_class_status(learners, "05")[2]
    assert (cy.attempts["05.1"].last_mistake, cy.attempts["05.2"].passed, cy.is_stuck) == ("b", True, False)


def test_whoever_was_only_brought_to_an_exercise_has_not_begun(learners: Path) -> None:
    """A checkpoint runs the solution, which leaves its values in the record."""
    for name in ("bo", "cy"):
        LessonRecord(Home(learners / name / "region"), "05").record_evidence("05.5", {"refusal": ["25006"]})
    seen = {each.name: each for each in read_class_status(learners, "05")}
    assert seen["cy"].idle_seconds is None
    assert seen["bo"].idle_seconds is not None
    assert not any(seen[name].attempts["05.5"].passed for name in ("bo", "cy"))


def test_the_room_sees_no_names(learners: Path) -> None:
    entry = select_lesson("05", [], read_catalog(find_places().lessons))
    text = projector_view_json(read_class_status(learners, "05"), entry)
    found = json.loads(text)
    assert (found["learners"], found["solved"]["05.1"], found["solved"]["05.2"]) == (3, 1, 0)
    assert found["predictions"] == {"05.1": {"a": 1, "c": 1}}
    assert "ann" not in text
    assert "no-database" not in text


def test_a_lesson_is_chosen_as_people_type_it(learners: Path) -> None:
    entries = read_catalog(find_places().lessons)
    asked = {
        typed: select_lesson(typed, learner_homes(learners).values(), entries).number
        for typed in ("5", "05", " 7 ", "")
    }
    assert asked == {"5": "05", "05": "05", " 7 ": "07", "": "05"}
    with pytest.raises(NoClassError, match=r"no lesson 99\. There are 00 to"):
        select_lesson("99", [], entries)


def test_a_page_gets_a_row_for_each_learner_and_a_column_for_each_exercise(learners: Path) -> None:
    entry = next(each for each in read_catalog(find_places().lessons) if each.number == "05")
    found = json.loads(teacher_view_json(read_class_status(learners, "05"), entry))
    assert found["exercises"] == list(entry.exercises)
    assert [row["name"] for row in found["learners"]] == ["ann", "bo", "cy"]
    assert found["predictions"] == {"05.1": {"a": 1, "c": 1}}


def test_the_command_shows_the_lesson_that_is_on(learners: Path) -> None:
    said = CliRunner().invoke(main, ["class", str(learners)])
    assert said.exit_code == 0, said.output
    assert "05 Hands-on with psql" in said.output
    assert "✗3 no-database" in said.output
    assert "not begun" in said.output
    bars = CliRunner().invoke(main, ["class", str(learners), "--predictions", "05.1"]).output
    assert "█" in bars


@pytest.mark.parametrize(
    ("arguments", "why"),
    [
        (["--checkpoint", "05"], "Run it with --yes"),
        (["nowhere"], "There is no learner's region in nowhere"),
        (["--predictions", "05.99"], "no exercise 05.99"),
    ],
)
def test_what_is_not_there_is_one_sentence(learners: Path, arguments: list[str], why: str) -> None:
    where = [] if arguments[0] == "nowhere" else [str(learners)]
    done = CliRunner().invoke(main, ["class", *where, *arguments])
    assert done.exit_code == 1
    assert why in done.output.replace("\n", " ")


def test_a_checkpoint_of_the_class_is_in_each_learners_own_folder(
    learners: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A terminal in the teacher's JupyterLab has the teacher's folder of notebooks in its environment."""
    asked: list[dict[str, str]] = []

    def run(command: list[str], *, env: dict[str, str], **_more: object) -> subprocess.CompletedProcess[str]:
        asked.append(env)
        return subprocess.CompletedProcess(command, 0, "", "")

    monkeypatch.setenv("AURORA_LAB_WORKSPACE", str(learners / "teacher" / "notebooks"))
    monkeypatch.setattr("aurora_lab.cli.teaching.classroom.subprocess.run", run)
    done = CliRunner().invoke(main, ["class", str(learners), "--checkpoint", "05.4", "--yes"])
    assert done.exit_code == 0, done.output
    assert {env["HOME"] for env in asked} == {str(learners / name) for name in ("ann", "bo", "cy")}
    assert not any("AURORA_LAB_WORKSPACE" in env for env in asked)


def test_the_teacher_is_no_learner_but_everybodys_region_ends(
    learners: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (learners / TEACHER_USER / "region").mkdir(parents=True)
    assert [each.name for each in read_class_status(learners, "05")] == ["ann", "bo", "cy"]
    ended: list[Home] = []
    monkeypatch.setattr("aurora_lab.course.classroom.stop_region", ended.append)
    stop_regions(learners)
    assert {home.folder.parent.name for home in ended} == {"ann", "bo", "cy", TEACHER_USER}


def test_a_night_on_call_is_shown_by_the_minute(learners: Path) -> None:
    entry = select_lesson("05", [], read_catalog(find_places().lessons))
    assert json.loads(projector_view_json(read_class_status(learners, "05"), entry))["income"] == []
    for name, income in {"ann": [[100, 100], [0, 100]], "bo": [[50, 100]]}.items():
        earned = sum(came for came, _ in income)
        save_shift(
            Home(learners / name / "region"), ShiftRecord(7, 45, "2027-01-02", 5, [], earned, 200, income)
        )
    seen = read_class_status(learners, "05")
    rows = {row["name"]: row["night"] for row in json.loads(teacher_view_json(seen, entry))["learners"]}
    assert rows["ann"] == {"income": [[100, 100], [0, 100]], "earned": 100, "fixed": 0, "of": 5}
    assert rows["cy"] is None
    assert json.loads(projector_view_json(seen, entry))["income"] == [[150, 200], [0, 100]]
    for command in (["class"], ["progress", "--class"]):
        assert "█·" in CliRunner().invoke(main, [*command, str(learners)]).output
    (learners / "bo" / "region" / "course" / "night.json").write_text('{"income": [["x"]], "outcomes": []}')
    assert read_class_status(learners, "05")[1].shift is None
    yesterday = time.time() - MAX_SHIFT_AGE_SECONDS - 100
    os.utime(learners / "ann" / "region" / "course" / "night.json", (yesterday, yesterday))
    assert read_class_status(learners, "05")[0].shift is None


def test_who_took_part_and_what_they_solved_is_written_for_a_spreadsheet(learners: Path) -> None:
    def written(*options: str) -> list[list[str]]:
        done = CliRunner().invoke(
            main, ["class", str(learners), "--csv", str(learners / "all.csv"), *options]
        )
        assert done.exit_code == 0, done.output
        return list(csv.reader((learners / "all.csv").read_text(encoding="utf-8-sig").splitlines()))[1:]

    entries = read_catalog(find_places().lessons)
    first, fifth = (select_lesson(number, [], entries) for number in ("0", "5"))
    ann = Home(learners / "ann" / "region")
    for exercise in (*first.exercises, "05.1"):
        ProgressLog(ann).record_pass(exercise)
    save_shift(
        ann,
        ShiftRecord(
            7, 45, "2027-01-02", 5, [Outcome("no index", "vouchers", 1, 1, True, ["vouchers", "index"])]
        ),
    )
    LessonRecord(Home(learners / "cy" / "region"), "05").record_evidence("05.5", {"by": "a checkpoint"})
    for name in ("=1+1", TEACHER_USER):
        (learners / name / "region").mkdir(parents=True)
    all_of, many = str(len(first.exercises)), str(len(fifth.exercises))
    rows = written()
    assert [row[:6] for row in rows] == [
        ["'=1+1", "", "0", "", "no", ""],
        ["ann", f"00 {first.title}", all_of, all_of, "yes", " ".join(first.exercises)],
        ["ann", f"05 {fifth.title}", "1", many, "no", "05.1"],
        ["ann", "A night on call", "1", "5", "no", ""],
        ["bo", f"05 {fifth.title}", "0", many, "no", ""],
        ["cy", "", "0", "", "no", ""],
    ]
    assert abs(time.mktime(time.strptime(rows[2][7], "%Y-%m-%d %H:%M")) - time.time()) < 600
    assert [row[1][:2] for row in written("--lesson", "5")] == ["", "05", "05", ""]


def test_a_list_that_cannot_be_written_is_one_clear_error(learners: Path) -> None:
    command = ["class", str(learners), "--csv", str(learners / "nowhere" / "all.csv")]
    assert "cannot be written (No such file" in CliRunner().invoke(main, command).output
    assert "by itself" in CliRunner().invoke(main, [*command, "--checkpoint", "05"]).output
