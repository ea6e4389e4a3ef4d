"""Tests which cells lead to an exercise."""

from dataclasses import replace

import pytest

from aurora_lab.course.checkpoints.replay import DEFINITIONS, Stop, plan_replay
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.editions import list_editions, read_solution
from aurora_lab.course.places import CourseError, find_places, read_catalog

PLACES = find_places()


def load(number, changes=None):
    """Load a lesson whose exercises need all earlier ones, unless `changes` has other arguments for them."""
    lesson = load_lesson(PLACES.checks_path(number))
    exercises = {
        name: replace(exercise, **{"needs": None, **(changes or {}).get(name, {})})
        for name, exercise in lesson.exercises.items()
    }
    return replace(lesson, exercises=exercises)


def plan(exercise, stop=Stop.ANSWER, changes=None, paths=PLACES, **options):
    return plan_replay(paths, load(exercise[:2], changes), exercise, stop, **options)


def code(replay):
    return "\n".join(cell.source for cell in replay.cells)


def full_sections(replay):
    return list(dict.fromkeys(cell.section for cell in replay.cells if cell.role != DEFINITIONS))


@pytest.mark.parametrize(
    ("stop", "last_cell"),
    [
        (Stop.PREVIOUS_CHECK, "create index concurrently"),
        (Stop.HEADING, "# before and after"),
        (Stop.PREDICTION, "# before and after"),
        (Stop.ANSWER, "SESSIONS = "),
    ],
)
def test_replay_ends_at_its_stop(stop, last_cell):
    replay = plan("16.2", stop)
    assert "pizza.create()" in replay.cells[0].source
    assert last_cell in replay.cells[-1].source
    assert replay.answers == {"16.1": read_solution(PLACES, "16.1")}


def test_given_cells_of_the_exercises_own_section_are_replayed_up_to_the_stop():
    assert "%%drill" in code(plan("05.11", Stop.ANSWER))
    assert "%%drill" not in code(plan("05.11", Stop.HEADING))


def test_given_cell_between_answer_and_check_belongs_to_the_previous_exercise():
    assert "app.rebalance(renew)" in plan("07.6", Stop.PREVIOUS_CHECK).cells[-1].source


@pytest.mark.extended
@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_replay_records_nothing_and_omits_the_exercises_solution(number):
    lesson = load_lesson(PLACES.checks_path(number))
    *earlier, last = next(entry.exercises for entry in read_catalog(PLACES.lessons) if entry.number == number)
    replay = plan_replay(PLACES, lesson, last, Stop.ANSWER)
    for text in ("lab.predict(", "lab.reveal(", "lab.check(", "%%real_aws", read_solution(PLACES, last)):
        assert text not in code(replay)
    assert list(replay.answers) == earlier


def test_needs_includes_what_the_needed_exercises_need():
    changes = {"08.9": {"needs": ["08.6"]}, "08.6": {"needs": ["08.2"]}}
    replay = plan("08.9", Stop.HEADING, changes, only_needed=True)
    assert full_sections(replay) == ["", "08.1", "08.2", "08.6"]


def test_section_that_is_not_needed_contributes_only_definitions():
    replayed = code(plan("08.6", changes={"08.6": {"needs": ()}}, only_needed=True))
    for text in ("toll.create()", "def messages(", "bridge.interrupt_commits()"):
        assert text in replayed
    assert "kill_writer(" not in replayed


@pytest.mark.parametrize(
    "options",
    [{}, {"only_needed": True, "paths": list_editions(PLACES, "08")[1]}],
    ids=["whole", "old edition"],
)
def test_needs_applies_only_on_request_and_to_the_current_edition(options):
    replay = plan("08.3", Stop.HEADING, {"08.3": {"needs": ()}}, **options)
    assert full_sections(replay)[:3] == ["", "08.1", "08.2"]


@pytest.mark.parametrize("name", ["08.3", "8.1"])
def test_needs_refuses_anything_but_earlier_exercises(name):
    with pytest.raises(CourseError, match=f"08.3 needs {name}, but"):
        plan("08.3", changes={"08.3": {"needs": [name]}}, only_needed=True)


def test_learners_answers_replace_the_solutions_without_their_checks():
    notebook = notebooks.read(PLACES.notebook_path("16"))
    answer = next(cell for cell in notebook.cells if cell.id == "answer-16-1")
    answer.source = 'cause_1 = "mine"\nlab.check("16.1")  # again\nlab.set_up("16.1", delete_clusters=True)'
    replay = plan("16.2", Stop.PREVIOUS_CHECK, learner_notebook=notebook)
    assert replay.cells[-1].source.strip() == 'cause_1 = "mine"'
    assert replay.hidden_variables == []


def test_variant_applies_to_given_cells_and_solutions():
    replayed = code(plan("05.3", personalize=lambda source: source.replace("library", "archive")))
    assert "archive-1" in replayed
    assert "library" not in replayed


@pytest.mark.parametrize(
    ("exercise", "hidden"),
    [
        ("10.6", ["visits", "lost"]),  # the check of 10.5 also reads `receipts`, but a given cell sets that
        ("11.4", ["trial"]),
        ("16.4", ["cause_1", "cause_2", "cause_3"]),
    ],
)
def test_variables_that_only_hold_a_solution_are_hidden(exercise, hidden):
    assert plan(exercise, Stop.PREVIOUS_CHECK).hidden_variables == hidden


def test_variable_that_a_later_check_reads_is_not_hidden():
    changes = {"16.5": {"variables": ["cause_1"]}}
    assert plan("16.3", changes=changes).hidden_variables == ["cause_2"]


def test_unknown_exercise_is_refused():
    with pytest.raises(CourseError, match=r"Lesson 08 has no exercise 08\.99\."):
        plan("08.99")


def test_solved_exercises_are_those_whose_solutions_leave_something_behind():
    assert plan("00.6").solved == ("00.2", "00.3", "00.4", "00.5")
    assert plan("03.7", learner_notebook=notebooks.read(PLACES.notebook_path("03"))).solved == ()
    assert plan("05.3", changes={"05.3": {"needs": ("05.1",)}}, only_needed=True).solved == ("05.1",)
