"""Tests the cards of `aurora-lab points`, on results that the test supplies."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.learning import points_cards
from aurora_lab.cli.learning.points_cards import (
    CELL_CHANGED_MESSAGE,
    NOT_IN_NOTEBOOK_MESSAGE,
    PASSED_ONLY_LOCALLY_MESSAGE,
    grade_to_cards,
    print_points,
)
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.own_words import (
    VARIANT_METADATA_KEY,
    derive_learner_key,
    derive_numbered_key,
    submission_file_name,
)
from aurora_lab.course.places import find_places
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.shift.submission import build_submission_notebook
from aurora_lab.grader.forked import SharedResources
from aurora_lab.grader.grade import GradeOptions, Result
from aurora_lab.grader.report import Submission
from support.fakes.script import patch_imports
from support.grader.counting_lesson import FILE_NAME, SOLUTIONS, build_lesson, write_course

FIRST_ANSWER = {"answer-93-1": "answer_1 = 7"}
SEEN = (("Seen", "It is 7."), ("Expected", "It is 1."))
BUT = ("Note", PASSED_ONLY_LOCALLY_MESSAGE)


def failed(number: int, **fields) -> Result:
    names = ("copy", f"93.{number} Count", "93", "exercise", f"93.{number}")
    return replace(
        Result(*names, False, "miscounted", "It is 7.", "It is 1.", "Count again.", 0, 2, ()), **fields
    )


def passed(number: int, **fields) -> Result:
    return failed(number, passed=True, points=2, **fields)


@pytest.fixture(autouse=True)
def grader(monkeypatch, home):
    """Returns `submission` for any notebook, and keeps what it was asked to grade."""
    fake = SimpleNamespace(submission=Submission("copy"), requests=[], retries=False)

    def create_templates(folder, runtime, copy_from):
        assert (folder.is_dir(), runtime, copy_from) == (True, "embedded", home.data / "template")
        return Path("templates")

    def grade_notebooks(paths, options, jobs, on_retry):
        (copy,) = paths
        assert (jobs, copy.stat().st_mode & 0o777) == (1, 0o600)
        fake.requests.append((copy.name, copy.read_text(encoding="utf-8"), options))
        if fake.retries:
            on_retry(paths)
        return [fake.submission]

    patch_imports(monkeypatch, points_cards, clean_up_orphans=lambda: None)
    patch_imports(monkeypatch, points_cards, resolve_auto_runtime={"auto": "embedded"}.get)
    patch_imports(monkeypatch, points_cards, create_shared_templates=create_templates)
    patch_imports(monkeypatch, points_cards, grade_notebooks=grade_notebooks)
    return fake


@pytest.fixture
def save(course, tmp_path, grader):
    """Save a notebook with changed cells, which will get `results`, and return its path."""

    def save(changed, *results, extras=(), name=FILE_NAME):
        write_course(course.parent, extras=extras)
        grader.submission = Submission("copy", results=results)
        (tmp_path / name).write_text(build_lesson(changed, extras), encoding="utf-8")
        return tmp_path / name

    return save


def test_copy_is_graded_up_to_the_last_answer_without_solutions(save, grader, capsys):
    path = save({"answer-93-2": "answer_2 = 2", **FIRST_ANSWER}, passed(1), passed(2), name="mine.ipynb")
    grader.retries = True
    print_points(path, find_places(), Path("socket"), html=False)
    shared = SharedResources(Path("templates"), Path("socket"))
    options = GradeOptions(
        "93", "embedded", sandbox="limits", until="93.2", use_solutions=False, shared=shared
    )
    assert grader.requests == [(submission_file_name("93", ""), path.read_text(encoding="utf-8"), options)]
    output = capsys.readouterr()
    assert output.out.splitlines() == [
        "✓ 93.1 Count: 2 of 2 points",
        "✓ 93.2 Count: 2 of 2 points",
        "○ 93.3 Count: no answer in the notebook",
        "• mine.ipynb would get 4 of 6 points.",
    ]
    assert output.err.splitlines() == [
        f"Running {path} in a new region. That can take a few minutes.",
        "Something timed out. Trying again with more time.",
    ]


@pytest.mark.parametrize(
    ("result", "solved", "rows"),
    [
        (failed(1), [], (*SEEN, ("Why", "Count again."))),
        (failed(1, expected="", explanation=""), [], SEEN[:1]),
        (
            failed(1, cells=("the answer cell: CalledProcessError: exit status 2.",) * 2),
            [],
            (("Error", "In the answer cell: a shell command failed with exit code 2."), *SEEN),
        ),
        (failed(1), ["93.1"], (*SEEN, BUT)),
        (failed(1, name="by-checkpoint"), ["93.1"], SEEN),
    ],
)
def test_failure_is_explained_only_by_what_can_be_true(save, result, solved, rows):
    cards = grade_to_cards(save(FIRST_ANSWER, result), find_places(), solved)
    assert cards[0] == Card(Status.FAIL, "93.1 Count: 0 of 2 points", rows)


def test_exercise_that_passed_only_locally_says_why_and_names_a_changed_test(save, course):
    path = save(FIRST_ANSWER, failed(1))
    for file, source in ((course / FILE_NAME, "trials = 100"), (path, "trials = 1")):
        notebook = notebooks.read(file)
        cells = {cell.id: cell for cell in notebook.cells}
        notebook.cells.insert(
            notebook.cells.index(cells["check-93-1"]), notebooks.new_code_cell(source, "test")
        )
        cells["check-93-2"].outputs = [notebooks.new_output({"text/plain": "✓ 93.2 Count: passed"})]
        file.write_text(notebooks.dumps(notebook), encoding="utf-8")
    changed = ("Changed", CELL_CHANGED_MESSAGE.format("trials = 100"))
    assert grade_to_cards(path, find_places(), ["93.1"])[:3] == [
        Card(Status.FAIL, "93.1 Count: 0 of 2 points", (*SEEN, BUT, changed)),
        Card(Status.FAIL, "93.2 Count: no answer in the notebook", (("Note", NOT_IN_NOTEBOOK_MESSAGE),)),
        Card(Status.PENDING, "93.3 Count: no answer in the notebook"),
    ]


def test_optional_exercises_follow_the_core_and_untried_ones_share_a_card(save, grader):
    results = passed(1), failed(2, answered=False), passed(3)
    path = save({**FIRST_ANSWER, "answer-93-3": "answer_3 = 3"}, *results, extras=["93.1", "93.2"])
    assert grade_to_cards(path, find_places(), []) == [
        Card(Status.PASS, "93.3 Count: 2 of 2 points", passed=True),
        Card(Status.PASS, "93.1 Count (optional): 2 of 2 points", passed=True),
        Card(Status.PENDING, "", (("", "Optional, and not answered: 93.2."),)),
        Card(Status.PASS, f"{FILE_NAME} would get 2 of 2 points (optional: 2 of 4)."),
    ]
    untouched = save({}, extras=["93.1", "93.2"])
    assert [card.title for card in grade_to_cards(untouched, find_places(), ["93.2"])[:2]] == [
        "93.3 Count: no answer in the notebook",
        "93.2 Count (optional): no answer in the notebook",
    ]
    assert len(grader.requests) == 1


@pytest.mark.parametrize(
    ("answered", "results", "advised"),
    [
        ([2, 3], [failed(1), failed(2), passed(3)], True),
        ([1, 3], [failed(1), failed(2), passed(3)], False),
        ([1], [failed(1)], False),
    ],
)
def test_total_points_to_the_first_failure_if_a_later_answer_may_depend_on_it(
    save, answered, results, advised
):
    path = save({f"answer-93-{number}": "mine = 1" for number in answered}, *results)
    advice = "The exercises run in order, in one region. Start with 93.1, the first one that failed."
    assert grade_to_cards(path, find_places(), [])[-1].rows == (("", advice),) * advised


def test_full_points_in_a_file_named_after_another_lesson_get_a_warning(save):
    path = save(SOLUTIONS, passed(1), passed(2), passed(3), name="05_hands_on_psql.ipynb")
    total = grade_to_cards(path, find_places(), [])[-1]
    assert (total.status, total.title) == (Status.INFO, "05_hands_on_psql.ipynb would get 6 of 6 points.")
    ((label, text),) = total.rows
    assert (label, text[:53]) == ("", "Is this the right file? Its name suggests lesson 05, ")


def test_html_has_the_total_first_and_uses_the_learners_progress(save, home, capsys):
    ProgressLog(home).record_pass("93.2")
    path = save({})
    print_points(path, find_places(), None, html=True)
    *cards, total = grade_to_cards(path, find_places(), ["93.2"])
    assert capsys.readouterr().out.splitlines() == [card._repr_html_() for card in (total, *cards)]


def test_failure_of_the_grader_shows_the_other_cards_but_no_total(save, grader, capsys):
    path = save(SOLUTIONS, passed(1), failed(2, error="Disk full."), failed(3, error="Disk full."))
    grader.submission = grader.submission.as_ungraded()
    with pytest.raises(CommandError, match=f"^{FILE_NAME} was not graded: the grader itself failed"):
        print_points(path, find_places(), None, html=False)
    assert capsys.readouterr().out.splitlines()[:6] == [
        "✓ 93.1 Count: 2 of 2 points",
        *(
            line
            for number in (2, 3)
            for line in (f"• 93.{number} Count: not graded", "  Why:        Disk full.")
        ),
        "• Not graded: the grader has failed on 93.2, 93.3.",
    ]


def test_error_about_the_copy_names_the_learners_file(save, grader):
    path = save(FIRST_ANSWER, name="mine.ipynb")
    grader.submission = Submission("copy", trouble=f"{submission_file_name('93', '')} could not be graded.")
    with pytest.raises(CommandError, match=r"^mine\.ipynb could not be graded\.$"):
        grade_to_cards(path, find_places(), [])


def test_shift_gets_a_card_for_every_incident(save, grader):
    shift = {"lesson": "99", "of": 1}
    path = save(
        {},
        failed(1, exercise="99.1", item="99.1 A call", **shift),
        failed(2, exercise="99.2", item="99.2 A call", answered=False, seen="Not answered.", **shift),
        name="shift.ipynb",
    )
    path.write_text(notebooks.dumps(build_submission_notebook(7)), encoding="utf-8")
    assert grade_to_cards(path, find_places(), ["99.1"], Path("socket")) == [
        Card(Status.FAIL, "99.1 A call: 0 of 1 point", (*SEEN, ("Why", "Count again."))),
        Card(Status.PENDING, "99.2 A call: 0 of 1 point", (("", "Not answered."),)),
        Card(Status.INFO, "shift.ipynb would get 0 of 2 points."),
    ]
    ((name, _, options),) = grader.requests
    assert (Path(name).suffix, options.until, options.shared.fork_server_socket) == (
        ".ipynb",
        "",
        Path("socket"),
    )


def test_personalized_notebook_is_compared_with_its_own_variant(save, grader, monkeypatch):
    key = derive_numbered_key(derive_learner_key("autumn", "ann"), 3)
    substitutions = {(find_places().checks, "93", key): lambda text: text.replace("answer_", "count_")}
    patch_imports(
        monkeypatch, points_cards, build_word_substitution=lambda *arguments: substitutions[arguments]
    )
    path = save(
        {"answer-93-1": "count_1 = 1", "answer-93-2": "count_2 = ...", "answer-93-3": "count_3 = ..."},
        passed(1),
    )
    notebook = notebooks.read(path)
    notebook.metadata[VARIANT_METADATA_KEY] = key
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    grade_to_cards(path, find_places(), [])
    ((name, _, options),) = grader.requests
    assert (name, options.until) == (submission_file_name("93", key), "93.1")
