"""Questions that come back, and the page to come home to."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from random import Random

import pytest
from click.testing import CliRunner

from aurora_lab.cli.learning.reset import reset_lesson
from aurora_lab.cli.learning.review import review_command
from aurora_lab.cli.learning.workspace import Workspace, find_lesson
from aurora_lab.course import home_page, notebooks
from aurora_lab.course.cards import Card
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import HOME_PAGE, WORKSPACE_ENV_VAR, find_places, read_catalog
from aurora_lab.course.progress import ProgressLog
from aurora_lab.course.review import (
    MAX_QUESTIONS_PER_REVIEW,
    Question,
    ReviewSchedule,
    format_due_count,
    load_question,
)
from aurora_lab.course.review_prompt import ask_due_questions, review_in_notebook
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.emulator.controlplane.home import Home

PLACES = find_places()
LESSONS = read_catalog(PLACES.lessons)
PREDICTED = [exercise for lesson in LESSONS for exercise in lesson.prediction_exercises]
BEGIN = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)

TEA = Question("20.1", "Which?", {"a": "tea", "b": "cake", "c": "soup"}, "b", "It's a cake, e.g. `b`'s.")


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return Home(tmp_path / "home")


def solved(home: Home, *exercises: str, at: datetime = BEGIN) -> ReviewSchedule:
    """The questions of somebody who has solved these."""
    home.folder.mkdir(exist_ok=True)
    lines = "".join(f"{exercise} passed {at:%Y-%m-%dT%H:%M:%S}.000Z\n" for exercise in exercises)
    ProgressLog(home).path.write_text(lines)
    return ReviewSchedule(home, LESSONS)


def letter_of(asked: Question, posed: str) -> str:
    """The letter in front of the right option, as it is shown."""
    (letter,) = re.findall(rf"^- \*\*(.)\*\* {re.escape(asked.options[asked.right])}$", posed, re.MULTILINE)
    return str(letter)


def test_they_come_back_after_days_then_weeks_then_months(home: Home) -> None:
    reviews, now = solved(home, "08.1"), BEGIN
    gaps = []
    for _ in range(4):
        assert not reviews.due_exercises(now + timedelta(hours=12))
        (at,) = reviews.due_dates().values()
        assert reviews.due_exercises(at) == ["08.1"]
        gaps.append((at - now).days)
        now = at
        reviews.record_answer("08.1", is_correct=True, now=now)
    assert 1 < gaps[0] < 7 < gaps[1] < 31 < gaps[2] < 92 < gaps[3]


def test_after_a_slip_it_comes_back_soon_and_the_exercise_stays_solved(home: Home) -> None:
    reviews = solved(home, "08.1")
    later = BEGIN + timedelta(weeks=6)
    assert reviews.record_answer("08.1", is_correct=False, now=later) <= 2
    assert ProgressLog(home).solved_exercises() == {"08.1": "2026-03-04T05:06:07.000Z"}


def test_a_question_for_tomorrow_is_due_in_the_morning(home: Home) -> None:
    reviews = solved(home, "08.1")
    evening = datetime(2026, 4, 15, 21).astimezone()
    assert reviews.record_answer("08.1", is_correct=False, now=evening) == 1
    assert reviews.due_exercises(evening + timedelta(hours=2)) == []
    assert reviews.due_exercises(evening + timedelta(hours=11)) == ["08.1"]


def test_a_question_that_two_notebooks_ask_counts_once(home: Home) -> None:
    reviews = solved(home, "08.1")
    later = BEGIN + timedelta(weeks=6)
    days = reviews.record_answer("08.1", is_correct=True, now=later)
    noted = ProgressLog(home).path.read_text()
    assert reviews.record_answer("08.1", is_correct=False, now=later + timedelta(minutes=1)) == days
    assert ProgressLog(home).path.read_text() == noted


def test_who_was_away_for_weeks_is_asked_a_few_the_oldest_first(home: Home) -> None:
    solved(home, *PREDICTED[3:20])
    shown: list[Card | str] = []
    answers = iter(["x", *("a" for _ in range(MAX_QUESTIONS_PER_REVIEW))])
    ask_due_questions(PLACES, home, shown.append, lambda _prompt: next(answers))
    posed = [text for text in shown if isinstance(text, str)]
    assert len(posed) == MAX_QUESTIONS_PER_REVIEW
    assert f"({PREDICTED[3]})" in posed[0]
    asked = [load_question(PLACES, exercise) for exercise in PREDICTED[3 : 3 + MAX_QUESTIONS_PER_REVIEW]]
    right = [letter_of(each, text) == "a" for each, text in zip(asked, posed, strict=True)]
    *cards, left = [str(card) for card in shown if isinstance(card, Card)]
    assert [card.startswith("✓ Right") for card in cards] == right
    assert all(
        ("opens the experiment" in card) is not known for card, known in zip(cards, right, strict=True)
    )
    assert f"Still due: {17 - MAX_QUESTIONS_PER_REVIEW}" in left


def test_the_right_option_moves_and_is_judged_and_named_where_it_is(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked, letters = replace(TEA, exercise="08.1"), set()
    monkeypatch.setattr("aurora_lab.course.review_prompt.load_question", lambda _places, _exercise: asked)
    for seed in range(12):
        solved(home, "08.1")
        shown: list[Card | str] = []
        ask_due_questions(PLACES, home, shown.append, lambda _prompt: "a", Random(seed))
        posed, card = map(str, shown)
        letter = letter_of(asked, posed)
        letters.add(letter)
        assert ("Right, it's a." if letter == "a" else f"It's {letter}: ") in card
        assert ProgressLog(home).history()["08.1"][-1][0] == ("known" if letter == "a" else "slipped")
    assert letters == set(asked.options)


def orders(asked: Question) -> set[tuple[str, ...]]:
    return {tuple(asked.shuffled(Random(seed)).options.values()) for seed in range(50)}


def test_an_option_that_sums_up_stays_last() -> None:
    assert len(orders(TEA)) == 6
    found = orders(replace(TEA, options={**TEA.options, "c": "neither"}))
    assert found == {("tea", "cake", "neither"), ("cake", "tea", "neither")}


@pytest.mark.parametrize(
    "why", ["Why it's b.", "Most say **a**", "Not a, since tea is a drink.", "As (c) says"]
)
def test_options_stay_where_an_explanation_names_their_letters(why: str) -> None:
    assert orders(replace(TEA, why=why)) == {("tea", "cake", "soup")}


def test_an_empty_line_stops_and_notes_nothing(home: Home) -> None:
    solved(home, "08.1")
    before = ProgressLog(home).path.read_text()
    ask_due_questions(PLACES, home, lambda _shown: None, lambda _prompt: "")
    assert ProgressLog(home).path.read_text() == before


def test_the_stop_button_stops_as_an_empty_line_does(home: Home, monkeypatch: pytest.MonkeyPatch) -> None:
    def pressed(_prompt: str) -> str:
        raise KeyboardInterrupt

    solved(home, "08.1")
    monkeypatch.setattr("builtins.input", pressed)
    review_in_notebook(home)


def test_in_a_terminal_an_answer_may_be_written_in_many_ways_and_ctrl_d_ends(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    solved(home, "08.1", "08.2")
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    monkeypatch.setattr(Question, "shuffled", lambda asked, _chance: asked)
    # Nothing follows, as after Ctrl-D.
    found = CliRunner().invoke(review_command, input=f" {load_question(PLACES, '08.1').right.upper()}.\n")
    assert found.exit_code == 0
    assert "✓ Right" in found.output
    assert "(08.2)" in found.output
    assert found.output.endswith("\n")


def test_who_has_solved_nothing_is_told_where_questions_come_from(home: Home) -> None:
    shown: list[Card | str] = []
    ask_due_questions(PLACES, home, shown.append, lambda _prompt: pytest.fail("nothing to ask"))
    assert "exercises that you've solved" in str(shown[0])


@pytest.mark.parametrize("exercise", PREDICTED)
def test_each_question_has_its_options_and_no_marks_of_the_lesson(exercise: str) -> None:
    found = load_question(PLACES, exercise)
    prediction = load_lesson(PLACES.checks_path(exercise.partition(".")[0]))[exercise].prediction
    assert prediction is not None
    assert "".join(found.options) == prediction.letters
    assert found.right in found.options
    assert found.text.rstrip().endswith(("?", ".", ":", "|", "`"))
    assert "Predict." not in found.text + found.why


def test_how_long_it_takes_is_said() -> None:
    assert format_due_count(0) == ""
    assert format_due_count(1) == "1 question is due, 1 minute"
    assert format_due_count(40) == "40 questions are due, 2 minutes"


def lines(text: str) -> Iterator[str]:
    return (line for line in text.splitlines() if line)


def test_the_page_says_what_is_next_due_and_done(home: Home, tmp_path: Path) -> None:
    solved(home, *LESSONS[0].exercises, "05.1", "05.2")
    assert home_page.write_home_page(home, PLACES, tmp_path).endswith("questions are due, 2 minutes")
    title, following, due, _, _, first, *_ = lines((tmp_path / HOME_PAGE).read_text())
    assert title == "# Your lessons"
    assert following.startswith(
        "**Next:** [05.3 A table with rows](05_hands_on_psql.ipynb#05.3-A-table-with-rows)"
    )
    assert "questions are due" in due
    assert first.startswith("| ✓ [00 Start here](00_start_here.ipynb) |")


def test_it_is_written_again_after_a_solved_exercise(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(WORKSPACE_ENV_VAR, str(tmp_path))
    home_page.record_solved(home, "05.1")
    assert not (tmp_path / HOME_PAGE).exists(), "nobody has opened the lab there"
    home_page.write_home_page(home, PLACES, tmp_path)
    home_page.record_solved(home, "05.2")
    assert "[05.3 " in (tmp_path / HOME_PAGE).read_text()


def test_it_is_written_again_after_an_answer_and_after_a_reset(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    solved(home, "05.1", "05.2", "08.1")
    home_page.write_home_page(home, PLACES, tmp_path)
    monkeypatch.setenv(WORKSPACE_ENV_VAR, str(tmp_path))
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    answers = iter(["a", ""])
    ask_due_questions(PLACES, home, lambda _shown: None, lambda _prompt: next(answers))
    assert "**2 questions are due" in (tmp_path / HOME_PAGE).read_text()
    reset_lesson(find_lesson(PLACES.lessons, "05"), Workspace(tmp_path))
    assert "**1 question is due" in (tmp_path / HOME_PAGE).read_text()


def test_answers_of_last_time_are_hidden_but_a_learners_notebook_stays(home: Home, tmp_path: Path) -> None:
    solved(home, "05.1")
    home_page.write_home_page(home, PLACES, tmp_path)
    path = tmp_path / home_page.QUESTIONS_NOTEBOOK
    new = path.read_text()
    used = notebooks.read(path)
    used.cells[-1].outputs = [notebooks.new_output({"text/plain": "It's b"})]
    path.write_text(notebooks.dumps(used))
    home_page.clear_review_outputs(tmp_path)
    assert path.read_text() == new
    used.cells.append(notebooks.new_code_cell("1 + 1", "mine"))
    path.write_text(notebooks.dumps(used))
    home_page.clear_review_outputs(tmp_path)
    assert path.read_text() == notebooks.dumps(used)


def test_when_all_is_solved_it_says_so() -> None:
    done = {exercise: "" for lesson in LESSONS for exercise in lesson.exercises}
    assert "You've solved everything." in home_page.render_home_page(LESSONS, done, "")


def test_the_page_invites_to_a_night_and_says_how_the_last_one_went(home: Home, tmp_path: Path) -> None:
    def written() -> str:
        home_page.write_home_page(home, PLACES, tmp_path)
        return (tmp_path / HOME_PAGE).read_text()

    needed = [
        name
        for each in LESSONS
        if each.number in ("08", "14", "15", "16", "17")
        for name in each.unsolved_required([])
    ]
    solved(home, *needed[1:])
    assert "aurora-lab shift" not in written()
    solved(home, *needed)
    assert "You're ready for a night on call" in written()
    well = Outcome("no index", "vouchers", 61.0, 75.0, True, ["vouchers", "index"])
    save_shift(home, ShiftRecord(7, 45, "2027-01-02", 2, [well, replace(well, name="read only")]))
    assert "1 of 2 went well. In a terminal, `aurora-lab shift --missed`" in written()
    save_shift(home, ShiftRecord(7, 45, "2027-01-02", 1, [well]))
    assert "1 of 1 went well. In a terminal, `aurora-lab shift` plays another one" in written()
