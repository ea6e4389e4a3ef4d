"""Tests the spaced review of predictions, and the home page that shows what is due and next."""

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
from aurora_lab.common.home import Home
from aurora_lab.course.display.cards import Card
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.overview import home_page, review_prompt
from aurora_lab.course.overview.review import (
    MAX_QUESTIONS_PER_REVIEW,
    Question,
    ReviewSchedule,
    format_due_count,
    load_question,
)
from aurora_lab.course.overview.review_prompt import ask_due_questions, review_in_notebook
from aurora_lab.course.places import HOME_PAGE, WORKSPACE_ENV_VAR, find_places, read_catalog
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.record import Outcome, ShiftRecord, save_shift
from aurora_lab.course.workspace import Workspace, find_lesson
from support.fakes.script import patch_imports

PLACES = find_places()
LESSONS = read_catalog(PLACES.lessons)
PREDICTION_EXERCISES = [exercise for lesson in LESSONS for exercise in lesson.prediction_exercises]
START = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)

TEA_QUESTION = Question(
    "20.1", "Which?", {"a": "tea", "b": "cake", "c": "soup"}, "b", "It's a cake, e.g. `b`'s."
)


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return Home(tmp_path / "home")


def record_solved(home: Home, *exercises: str, at: datetime = START) -> ReviewSchedule:
    """Record these exercises as solved, and return the review schedule."""
    home.folder.mkdir(exist_ok=True)
    lines = "".join(f"{exercise} passed {at:%Y-%m-%dT%H:%M:%S}.000Z\n" for exercise in exercises)
    ProgressLog(home).path.write_text(lines)
    return ReviewSchedule(home, LESSONS)


def right_letter(question: Question, text: str) -> str:
    """Return the letter of the right option in the displayed `text`."""
    (letter,) = re.findall(
        rf"^- \*\*(.)\*\* {re.escape(question.options[question.right])}$", text, re.MULTILINE
    )
    return str(letter)


def test_review_intervals_grow_from_days_to_weeks_to_months(home: Home) -> None:
    schedule, now = record_solved(home, "08.1"), START
    intervals = []
    for _ in range(4):
        assert not schedule.due_exercises(now + timedelta(hours=12))
        (at,) = schedule.due_dates().values()
        assert schedule.due_exercises(at) == ["08.1"]
        intervals.append((at - now).days)
        now = at
        schedule.record_answer("08.1", is_correct=True, now=now)
    assert 1 < intervals[0] < 7 < intervals[1] < 31 < intervals[2] < 92 < intervals[3]


def test_wrong_answer_is_due_within_two_days_and_exercise_stays_solved(home: Home) -> None:
    schedule = record_solved(home, "08.1")
    later = START + timedelta(weeks=6)
    assert schedule.record_answer("08.1", is_correct=False, now=later) <= 2
    assert ProgressLog(home).solved_exercises() == {"08.1": "2026-03-04T05:06:07.000Z"}


def test_question_for_tomorrow_is_due_in_the_morning(home: Home) -> None:
    schedule = record_solved(home, "08.1")
    evening = datetime(2026, 4, 15, 21).astimezone()
    assert schedule.record_answer("08.1", is_correct=False, now=evening) == 1
    assert schedule.due_exercises(evening + timedelta(hours=2)) == []
    assert schedule.due_exercises(evening + timedelta(hours=11)) == ["08.1"]


def test_second_answer_to_same_question_is_not_recorded(home: Home) -> None:
    schedule = record_solved(home, "08.1")
    later = START + timedelta(weeks=6)
    days = schedule.record_answer("08.1", is_correct=True, now=later)
    log_before = ProgressLog(home).path.read_text()
    assert schedule.record_answer("08.1", is_correct=False, now=later + timedelta(minutes=1)) == days
    assert ProgressLog(home).path.read_text() == log_before


def test_review_asks_limited_number_of_questions_oldest_first(home: Home) -> None:
    record_solved(home, *PREDICTION_EXERCISES[3:20])
    displayed: list[Card | str] = []
    answers = iter(["x", *("a" for _ in range(MAX_QUESTIONS_PER_REVIEW))])
    ask_due_questions(PLACES, home, displayed.append, lambda _prompt: next(answers))
    texts = [text for text in displayed if isinstance(text, str)]
    assert len(texts) == MAX_QUESTIONS_PER_REVIEW
    assert f"({PREDICTION_EXERCISES[3]})" in texts[0]
    questions = [
        load_question(PLACES, exercise) for exercise in PREDICTION_EXERCISES[3 : 3 + MAX_QUESTIONS_PER_REVIEW]
    ]
    right = [right_letter(each, text) == "a" for each, text in zip(questions, texts, strict=True)]
    *cards, summary = [str(card) for card in displayed if isinstance(card, Card)]
    assert [card.startswith("✓ Right") for card in cards] == right
    assert all(
        ("opens the experiment" in card) is not is_right for card, is_right in zip(cards, right, strict=True)
    )
    assert f"Still due: {17 - MAX_QUESTIONS_PER_REVIEW}" in summary


def test_options_are_shuffled_and_answer_is_judged_by_displayed_letter(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    question, letters = replace(TEA_QUESTION, exercise="08.1"), set()
    patch_imports(monkeypatch, review_prompt, load_question=lambda _places, _exercise: question)
    for seed in range(12):
        record_solved(home, "08.1")
        displayed: list[Card | str] = []
        ask_due_questions(PLACES, home, displayed.append, lambda _prompt: "a", Random(seed))
        text, card = map(str, displayed)
        letter = right_letter(question, text)
        letters.add(letter)
        assert ("Right, it's a." if letter == "a" else f"It's {letter}: ") in card
        assert ProgressLog(home).history()["08.1"][-1][0] == ("known" if letter == "a" else "slipped")
    assert letters == set(question.options)


def option_orders(question: Question) -> set[tuple[str, ...]]:
    return {tuple(question.shuffled(Random(seed)).options.values()) for seed in range(50)}


def test_shuffle_keeps_neither_option_last() -> None:
    assert len(option_orders(TEA_QUESTION)) == 6
    orders = option_orders(replace(TEA_QUESTION, options={**TEA_QUESTION.options, "c": "neither"}))
    assert orders == {("tea", "cake", "neither"), ("cake", "tea", "neither")}


@pytest.mark.parametrize(
    "why", ["Why it's b.", "Most say **a**", "Not a, since tea is a drink.", "As (c) says"]
)
def test_options_are_not_shuffled_if_explanation_names_letters(why: str) -> None:
    assert option_orders(replace(TEA_QUESTION, why=why)) == {("tea", "cake", "soup")}


def test_empty_input_ends_review_without_recording(home: Home) -> None:
    record_solved(home, "08.1")
    before = ProgressLog(home).path.read_text()
    ask_due_questions(PLACES, home, lambda _displayed: None, lambda _prompt: "")
    assert ProgressLog(home).path.read_text() == before


def test_keyboard_interrupt_ends_notebook_review_without_error(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    def interrupt(_prompt: str) -> str:
        raise KeyboardInterrupt

    record_solved(home, "08.1")
    monkeypatch.setattr("builtins.input", interrupt)
    review_in_notebook(home)


def test_review_command_normalizes_answer_and_exits_on_eof(
    home: Home, monkeypatch: pytest.MonkeyPatch
) -> None:
    record_solved(home, "08.1", "08.2")
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    monkeypatch.setattr(Question, "shuffled", lambda question, _random: question)
    # The input ends after one answer, as with Ctrl-D.
    result = CliRunner().invoke(review_command, input=f" {load_question(PLACES, '08.1').right.upper()}.\n")
    assert result.exit_code == 0
    assert "✓ Right" in result.output
    assert "(08.2)" in result.output
    assert result.output.endswith("\n")


def test_review_without_solved_exercises_explains_where_questions_come_from(home: Home) -> None:
    displayed: list[Card | str] = []
    ask_due_questions(PLACES, home, displayed.append, lambda _prompt: pytest.fail("nothing to ask"))
    assert "after you solve it" in str(displayed[0])


@pytest.mark.extended
@pytest.mark.parametrize("exercise", PREDICTION_EXERCISES)
def test_every_prediction_loads_as_question_with_its_options(exercise: str) -> None:
    question = load_question(PLACES, exercise)
    prediction = load_lesson(PLACES.checks_path(exercise.partition(".")[0]))[exercise].prediction
    assert prediction is not None
    assert "".join(question.options) == prediction.letters
    assert question.right in question.options
    assert question.text.rstrip().endswith(("?", ".", ":", "|", "`"))
    assert "Predict." not in question.text + question.why


def test_format_due_count_shows_count_and_minutes() -> None:
    assert format_due_count(0) == ""
    assert format_due_count(1) == "1 question is due, 1 minute"
    assert format_due_count(40) == "40 questions are due, 2 minutes"


def nonempty_lines(text: str) -> Iterator[str]:
    return (line for line in text.splitlines() if line)


def test_home_page_shows_next_exercise_due_questions_and_done_lessons(home: Home, tmp_path: Path) -> None:
    record_solved(home, *LESSONS[0].exercises, "05.1", "05.2")
    assert home_page.write_home_page(home, PLACES, tmp_path)[1].endswith("questions are due, 2 minutes")
    title, next_line, due, _, _, _, _, first, *_ = nonempty_lines((tmp_path / HOME_PAGE).read_text())
    assert title == "# Your lessons"
    assert next_line.startswith("**Next:** [Create a table and insert rows](05_hands_on_psql.ipynb)")
    assert "questions are due" in due
    assert first.startswith("| ✓ [00 Start here](00_start_here.ipynb) |")


def test_existing_home_page_is_updated_after_solved_exercise(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(WORKSPACE_ENV_VAR, str(tmp_path))
    home_page.record_solved(home, "05.1")
    assert not (tmp_path / HOME_PAGE).exists(), "solving an exercise doesn't create the home page"
    home_page.write_home_page(home, PLACES, tmp_path)
    home_page.record_solved(home, "05.2")
    assert "[Create a table" in (tmp_path / HOME_PAGE).read_text()


def test_home_page_is_updated_after_review_answer_and_lesson_reset(
    home: Home, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    record_solved(home, "05.1", "05.2", "08.1")
    home_page.write_home_page(home, PLACES, tmp_path)
    monkeypatch.setenv(WORKSPACE_ENV_VAR, str(tmp_path))
    monkeypatch.setenv("AURORA_LAB_HOME", str(home.folder))
    answers = iter(["a", ""])
    ask_due_questions(PLACES, home, lambda _displayed: None, lambda _prompt: next(answers))
    assert "**2 questions are due" in (tmp_path / HOME_PAGE).read_text()
    reset_lesson(find_lesson("05"), Workspace(tmp_path))
    assert "**1 question is due" in (tmp_path / HOME_PAGE).read_text()


def test_review_notebook_outputs_are_cleared_unless_learner_added_cells(home: Home, tmp_path: Path) -> None:
    record_solved(home, "05.1")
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


def test_home_page_says_when_everything_is_solved() -> None:
    done = {exercise: "" for lesson in LESSONS for exercise in lesson.exercises}
    assert "You've solved everything." in home_page.render_home_page(LESSONS, done, "")


def test_home_page_offers_shift_when_ready_and_shows_last_result(home: Home, tmp_path: Path) -> None:
    def render_page() -> str:
        home_page.write_home_page(home, PLACES, tmp_path)
        return (tmp_path / HOME_PAGE).read_text()

    required = [
        name
        for each in LESSONS
        if each.number in ("08", "14", "15", "16", "17")
        for name in each.unsolved_required([])
    ]
    record_solved(home, *required[:-1])
    assert "aurora-lab shift" not in render_page()
    record_solved(home, *required)
    assert "You're ready for a night on call" in render_page()
    outcome = Outcome("no index", "vouchers", 61.0, 75.0, True, ["vouchers", "index"])
    save_shift(home, ShiftRecord(7, 45, "2027-01-02", 2, [outcome, replace(outcome, name="read only")]))
    assert "1 of 2 went well. In a terminal, `aurora-lab shift --missed`" in render_page()
    save_shift(home, ShiftRecord(7, 45, "2027-01-02", 1, [outcome]))
    assert "1 of 1 went well. In a terminal, `aurora-lab shift` starts a new night" in render_page()
