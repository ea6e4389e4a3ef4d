"""Tests the instructor's view of a class, which is read from the learners' homes."""

import csv
import json
import os
import re
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.cli.main import main
from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import TEACHER_USER, TYPED_NAME_FILE, record_typed_name
from aurora_lab.course.places import find_places, read_catalog
from aurora_lab.course.records.checkpoint_record import record_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.workshop.progress import (
    MAX_SHIFT_AGE_SECONDS,
    STUCK_SECONDS,
    NoClassError,
    count_predictions,
    learner_homes,
    projector_view_json,
    read_class_status,
    select_lesson,
    teacher_view_json,
)


def record_attempts(folder, name, minutes_ago, lesson="03"):
    """Give a learner a passed exercise at each of these times."""
    path = LessonRecord(Home(folder / name / "region"), lesson).path
    path.parent.mkdir(parents=True, exist_ok=True)
    times = [datetime.now(UTC) - timedelta(minutes=minutes) for minutes in minutes_ago]
    path.write_text(json.dumps({f"{lesson}.{n}": {"passed": at.isoformat()} for n, at in enumerate(times)}))
    os.utime(path, (max(times).timestamp(),) * 2)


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


def test_class_status_reports_attempts_predictions_and_stuck_learners(learners: Path) -> None:
    record_attempts(learners, "ann", [8, 4])
    ann, bo, cy = read_class_status(learners, "05")
    assert (ann.attempts["05.1"].passed, ann.is_stuck) == (True, False)
    assert (bo.attempts["05.1"].failures, bo.attempts["05.1"].last_mistake, bo.is_stuck) == (
        3,
        "no-database",
        True,
    )
    assert (cy.attempts, cy.idle_seconds, cy.is_stuck) == ({}, None, False)
    assert count_predictions([ann, bo, cy], "05.1") == {"a": 1, "c": 1}


@pytest.mark.parametrize(
    ("attempts", "stuck"),
    [
        pytest.param([[20, 14], [21, 15], [19, 13], [18, 12]], [], id="break"),
        pytest.param([[20, 14], [21, 15], [19, 13], [12, 8, 4, 0]], [], id="one works through the break"),
        pytest.param([[20, 16], [21, 15, 1], [19, 13, 0], [18, 14, 1]], [], id="just after the break"),
        pytest.param([[30, 25], [24, 8, 1], [23, 7, 0], [22, 2]], ["0"], id="the class has moved on"),
        pytest.param([[11]], ["0"], id="alone"),
    ],
)
def test_inactive_learner_is_stuck_only_if_the_class_kept_working(tmp_path, attempts, stuck):
    for number, minutes_ago in enumerate(attempts):
        record_attempts(tmp_path, str(number), minutes_ago)
    assert [learner.name for learner in read_class_status(tmp_path, "05") if learner.is_stuck] == stuck


def test_ten_failures_count_as_stuck_but_idle_after_finishing_does_not(learners: Path) -> None:
    ann, cy = (LessonRecord(Home(learners / name / "region"), "05") for name in ("ann", "cy"))
    entry = select_lesson("5", [], read_catalog(find_places().lessons))
    for exercise in entry.unsolved_required([]):
        ann.record_pass(exercise)
    long_ago = time.time() - STUCK_SECONDS - 100
    os.utime(ann.path, (long_ago, long_ago))
    for _ in range(10):
        cy.record_failure("05.2", "no-instance")
    statuses = {item.name: item for item in read_class_status(learners, "05")}
    assert (statuses["ann"].is_done, statuses["ann"].is_stuck) == (True, False)
    assert (statuses["cy"].is_done, statuses["cy"].is_stuck, statuses["cy"].current_exercise) == (
        False,
        True,
        "05.2",
    )
    cy.record_pass("05.2")
    cy.record_failure("05.3", "no-table")
    assert not read_class_status(learners, "05")[2].is_stuck


def test_class_status_reads_migrated_record(learners: Path) -> None:
    path = LessonRecord(Home(learners / "cy" / "region"), "05").path
    path.parent.mkdir()
    path.write_text(
        '{"05.1": {"tries": 3, "mistakes": {"a": 1, "b": 2}}, "05.2": {"passed": "2026-01-01T00:00:00Z"}}'
    )
    cy = read_class_status(learners, "05")[2]
    assert (cy.attempts["05.1"].last_mistake, cy.attempts["05.2"].passed, cy.is_stuck) == ("b", True, False)


def test_checkpoint_evidence_is_neither_activity_nor_pass(learners: Path) -> None:
    """A checkpoint runs the solution, which leaves its values in the record."""
    for name in ("bo", "cy"):
        LessonRecord(Home(learners / name / "region"), "05").record_evidence("05.5", {"refusal": ["25006"]})
    statuses = {item.name: item for item in read_class_status(learners, "05")}
    assert statuses["cy"].idle_seconds is None
    assert statuses["bo"].idle_seconds is not None
    assert not any(statuses[name].attempts["05.5"].passed for name in ("bo", "cy"))


def test_hints_count_toward_being_stuck_and_teacher_sees_what_the_check_saw(learners: Path) -> None:
    record = LessonRecord(Home(learners / "cy" / "region"), "05")
    for _ in range(3):
        record.record_failure("05.2", "other-class", "Its class is db.t4g.medium.")
        record.advance_hint("05.2", 3)
    entry = select_lesson("05", [], read_catalog(find_places().lessons))
    cy = json.loads(teacher_view_json(read_class_status(learners, "05"), entry))["learners"][2]
    assert cy["stuck"]
    assert (cy["tries"]["05.2"]["hints"], cy["tries"]["05.2"]["seen"]) == (3, "Its class is db.t4g.medium.")


def test_projector_view_has_counts_but_no_names_or_mistakes(learners: Path) -> None:
    entry = select_lesson("05", [], read_catalog(find_places().lessons))
    text = projector_view_json(read_class_status(learners, "05"), entry)
    view = json.loads(text)
    assert (view["learners"], view["solved"]["05.1"], view["solved"]["05.2"]) == (3, 1, 0)
    assert view["predictions"] == {"05.1": {"a": 1, "c": 1}}
    assert set(view["about"]["05.1"]["options"]) == {"a", "b", "c"}
    assert not re.search(r"\bann\b", text)
    assert "no-database" not in text


def test_select_lesson_accepts_loose_numbers_and_rejects_unknown(learners: Path) -> None:
    entries = read_catalog(find_places().lessons)
    selected = {
        typed: select_lesson(typed, learner_homes(learners).values(), entries).number
        for typed in ("5", "05", " 7 ", "")
    }
    assert selected == {"5": "05", "05": "05", " 7 ": "07", "": "05"}
    with pytest.raises(NoClassError, match=r"no lesson 99\. The lessons are 00 to"):
        select_lesson("99", [], entries)


def test_teacher_view_lists_learners_exercises_and_predictions(learners: Path) -> None:
    entry = next(item for item in read_catalog(find_places().lessons) if item.number == "05")
    view = json.loads(teacher_view_json(read_class_status(learners, "05"), entry))
    assert view["exercises"] == list(entry.exercises)
    assert [row["name"] for row in view["learners"]] == ["ann", "bo", "cy"]
    assert view["predictions"] == {"05.1": {"a": 1, "c": 1}}


def test_class_command_prints_current_lesson_and_prediction_bars(learners: Path) -> None:
    result = CliRunner().invoke(main, ["class", str(learners)])
    assert result.exit_code == 0, result.output
    assert "05 Hands-on with psql" in result.output
    assert "✗3 no-database" in result.output
    assert "not started" in result.output
    bars = CliRunner().invoke(main, ["class", str(learners), "--predictions", "05.1"]).output
    assert "█" in bars


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--checkpoint", "05"], "Run it with --yes"),
        (["nowhere"], "There is no learner's region in nowhere"),
        (["--predictions", "05.99"], "no exercise 05.99"),
    ],
)
def test_class_command_rejects_invalid_arguments(learners: Path, arguments: list[str], message: str) -> None:
    where = [] if arguments[0] == "nowhere" else [str(learners)]
    result = CliRunner().invoke(main, ["class", *where, *arguments])
    assert result.exit_code == 1
    assert message in result.output.replace("\n", " ")


def test_teacher_is_not_listed(learners: Path) -> None:
    (learners / TEACHER_USER / "region").mkdir(parents=True)
    assert [item.name for item in read_class_status(learners, "05")] == ["ann", "bo", "cy"]


def test_views_show_shift_income_unless_record_is_old_or_corrupt(learners: Path) -> None:
    entry = select_lesson("05", [], read_catalog(find_places().lessons))
    assert json.loads(projector_view_json(read_class_status(learners, "05"), entry))["income"] == []
    for name, income in {"ann": [[100, 100], [0, 100]], "bo": [[50, 100]]}.items():
        earned = sum(amount for amount, _ in income)
        save_shift(
            Home(learners / name / "region"), ShiftRecord(7, 45, "2027-01-02", 5, [], earned, 200, income)
        )
    statuses = read_class_status(learners, "05")
    rows = {row["name"]: row["night"] for row in json.loads(teacher_view_json(statuses, entry))["learners"]}
    assert rows["ann"] == {"income": [[100, 100], [0, 100]], "earned": 100, "fixed": 0, "of": 5}
    assert rows["cy"] is None
    assert json.loads(projector_view_json(statuses, entry))["income"] == [[150, 200], [0, 100]]
    for command in (["class"], ["progress", "--class"]):
        assert "█·" in CliRunner().invoke(main, [*command, str(learners)]).output
    (learners / "bo" / "region" / "course" / "night.json").write_text('{"income": [["x"]], "outcomes": []}')
    assert read_class_status(learners, "05")[1].shift is None
    yesterday = time.time() - MAX_SHIFT_AGE_SECONDS - 100
    os.utime(learners / "ann" / "region" / "course" / "night.json", (yesterday, yesterday))
    assert read_class_status(learners, "05")[0].shift is None


def test_csv_lists_solved_exercises_per_learner_and_lesson(learners: Path) -> None:
    def csv_rows(*options: str) -> list[list[str]]:
        result = CliRunner().invoke(
            main, ["class", str(learners), "--csv", str(learners / "all.csv"), *options]
        )
        assert result.exit_code == 0, result.output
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
    first_count, fifth_count = str(len(first.exercises)), str(len(fifth.unsolved_required(())))
    rows = csv_rows()
    assert [row[:6] for row in rows] == [
        ["'=1+1", "", "0", "", "no", ""],
        ["ann", f"00 {first.title}", first_count, first_count, "yes", " ".join(first.exercises)],
        ["ann", f"05 {fifth.title}", "1", fifth_count, "no", "05.1"],
        ["ann", "A night on call", "1", "5", "no", ""],
        ["bo", f"05 {fifth.title}", "0", fifth_count, "no", ""],
        ["cy", "", "0", "", "no", ""],
    ]
    assert abs(time.mktime(time.strptime(rows[2][7], "%Y-%m-%d %H:%M")) - time.time()) < 600
    assert [row[1][:2] for row in csv_rows("--lesson", "5")] == ["", "05", "05", ""]


def test_csv_option_rejects_unwritable_path_and_checkpoint_option(learners: Path) -> None:
    command = ["class", str(learners), "--csv", str(learners / "nowhere" / "all.csv")]
    assert "cannot be written (No such file" in CliRunner().invoke(main, command).output
    assert "by itself" in CliRunner().invoke(main, [*command, "--checkpoint", "05"]).output


@pytest.mark.parametrize(("minutes", "is_stuck"), [(3, False), (55, True)])
def test_learner_who_signed_in_long_ago_without_a_check_is_stuck(learners, minutes, is_stuck):
    record_attempts(learners, "ann", [8, 4])
    info_file = Home(learners / "cy" / "region").info_file
    info_file.touch()
    os.utime(info_file, (time.time() - 60 * minutes - 1,) * 2)
    cy = read_class_status(learners, "05")[2]
    assert (cy.is_stuck, cy.activity) == (is_stuck, f"no check in {minutes} min")


def test_names_are_shown_as_typed_but_nobody_can_take_another_name(learners):
    record_typed_name(learners, "Ann")
    (learners / "bo" / TYPED_NAME_FILE).write_text("Ann")
    assert [learner.label for learner in read_class_status(learners, "05")] == ["Ann", "bo", "cy"]


def test_class_command_reads_workshop_folder_and_follows_a_checkpoint(tmp_path, monkeypatch):
    monkeypatch.setenv("WORKSHOP_FOLDER", str(tmp_path))
    assert "WORKSHOP_FOLDER" in CliRunner().invoke(main, ["class"]).output
    record_attempts(tmp_path / "learners", "ann", [30], lesson="00")
    record_checkpoint(Home(tmp_path / "learners" / "ann" / "region"), "03.2")
    output = " ".join(CliRunner().invoke(main, ["class"]).output.split())
    assert "03 Cluster and endpoints" in output
    assert read_class_status(tmp_path / "learners", "03")[0].activity == "moved to 03.2"
