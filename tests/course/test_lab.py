"""Tests the `lab` object of notebooks with a fake checker: it answers with cards, never with tracebacks."""

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.common.changes import Change, Verb
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.course import lab as lab_module
from aurora_lab.course.checking.checker import CheckerUnavailableError, grading_info_path
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.exercises import Mistake, need
from aurora_lab.course.formats import notebooks
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell
from aurora_lab.course.kernel.rerun.position import Standing
from aurora_lab.course.lab import CHECK_MODE_ENV_VAR, CheckFailedError, Lab
from aurora_lab.course.places import COURSE_ENV_VAR, CourseError, find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.records.replay_record import ReplayRecord
from aurora_lab.emulator.client import client
from support.course.saving import in_the_middle_of_a_save
from support.fakes.script import patch_everywhere, patch_imports
from support.releases.notebooks import copy_released

EXERCISE_INFO = {
    "id": "99.1",
    "title": "One",
    "points": 1,
    "hints": 3,
    "variables": ["x"],
    "mistakes": [],
    "letters": "abc",
    "right": "b",
    "why": "Because of [1.1].",
}
HINTS = ["a nudge", "a pointer", "nearly it:\nline 1\nline 2"]
ANSWER_CELL = LessonCell("answer-99-1", 0, "answer", "99.1", "")


class FakeChecker:
    """Answers like the checker's process. `x == 3` passes."""

    def __init__(self) -> None:
        self.error: Exception | None = None

    def request(self, **request: Any) -> dict[str, Any]:
        if self.error:
            raise self.error
        if request["op"] == "about":
            return {"exercises": [EXERCISE_INFO]}
        if request["op"] == "hint":
            return {"hint": HINTS[request["number"]], "count": 3}
        passed = request["evidence"].get("x") == 3
        return {
            "exercise": "99.1",
            "passed": passed,
            "name": "" if passed else "not-three",
            "seen": f"x is {request['evidence'].get('x')}.",
            "expected": "" if passed else "3.",
            "explanation": "" if passed else "Count again.",
        }


class FakeNotebook:
    """A lab, its checker and the notebook's variables."""

    def __init__(self, folder: Path) -> None:
        self.variables: dict[str, Any] = {}
        self.checker = FakeChecker()
        self.lab = Lab(Home(folder), self._namespace, self.checker)  # type: ignore[arg-type]

    def _namespace(self) -> Mapping[str, Any]:
        return self.variables


@pytest.fixture
def notebook(tmp_path: Path) -> FakeNotebook:
    return FakeNotebook(tmp_path)


def test_failed_check_shows_seen_and_expected_and_offers_hint(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = 4
    for _ in range(4):
        card = repr(notebook.lab.check("99.1"))
        assert "✗ 99.1 One: not yet" in card
        assert "x is 4." in card
        assert "Count again." in card
        assert '`lab.hint("99.1")`' in card
        assert not any(hint.splitlines()[0] in card for hint in HINTS), "no hint was requested"
    assert "a nudge" in repr(notebook.lab.hint("99.1"))


def test_failed_check_after_pass_says_solved_before(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = 3
    assert "99.1 One: passed" in repr(notebook.lab.check("99.1"))
    notebook.variables["x"] = 4
    assert "99.1 One: fails now, but you solved it earlier" in repr(notebook.lab.check("99.1"))


@pytest.mark.parametrize(
    ("transformers", "advice"),
    [([], "`!aurora-lab reset"), (None, "`aurora-lab reset")],
    ids=["other editor", "terminal"],
)
def test_editor_without_undo_is_told_to_start_over_after_three_failures(
    notebook, monkeypatch, transformers, advice
):
    shell = None if transformers is None else SimpleNamespace(ast_transformers=transformers)
    patch_imports(monkeypatch, lab_module, ipython_shell=lambda: shell)
    rows = [dict(notebook.lab.check("99.1").rows).get("To retry", "") for _ in range(3)]
    assert rows[:2] == ["", ""]
    assert advice in rows[2]


@pytest.fixture
def standing(monkeypatch):
    """Returns a function that sets what the kernel's journal says about the exercise."""

    def set_standing(*, has_lost_sessions=False, has_missing_records=False, **fields):
        runner = SimpleNamespace(
            cells=SimpleNamespace(cells={}),
            find_standing=lambda *_: Standing(**fields),
            ask_to_go_back=lambda _, title: Card(Status.INFO, title, rerun_button="Go back"),
            list_unrun=lambda _: [],
            has_lost_sessions=lambda: has_lost_sessions,
            has_missing_records=lambda: has_missing_records,
        )
        monkeypatch.setattr(lab_module, "_find_runner", lambda: runner)

    return set_standing


def test_red_card_has_the_finding_the_reason_and_the_hint(notebook, standing):
    standing()
    notebook.variables["x"] = 4
    for _ in range(3):
        finding, expected, why, hint = notebook.lab.check("99.1").rows
    assert (finding, expected, why, hint[0]) == (
        ("", "x is 4."),
        ("Expected", "3."),
        ("Why", "Count again."),
        "Hint",
    )


@pytest.mark.parametrize("x", [3, 4])
@pytest.mark.parametrize(
    ("field", "advice"),
    [
        ("is_edited", "Run my answer"),
        ("missing_lines", "Hasn't run: The cell with `a`\n  Hasn't run: The cell with `b`"),
        ("is_overtaken", "Go back"),
    ],
)
def test_check_neither_passes_nor_blames_an_answer_out_of_order(notebook, standing, *, x, field, advice):
    standing(**{field: ("a", "b")})
    notebook.variables["x"] = x
    card = notebook.lab.check("99.1")
    assert (card.title, advice in repr(card) + card.rerun_button) == ("99.1 One: not checked", True)
    assert notebook.lab._lesson_record("99.1").entry("99.1").keys().isdisjoint({"passed", "tries"})


@pytest.mark.parametrize(("x", "outcome"), [(3, "passed"), (4, "solved earlier")])
def test_solved_exercise_does_not_turn_red_because_of_later_cells(notebook, standing, x, outcome):
    notebook.variables["x"] = 3
    notebook.lab.check("99.1")
    standing(is_overtaken=True)
    notebook.variables["x"] = x
    assert notebook.lab.check("99.1").title == f"99.1 One: {outcome}"


def test_red_card_offers_a_setup_if_the_lessons_connections_have_ended(notebook, standing):
    standing(has_lost_sessions=True)
    notebook.variables["x"] = 4
    assert 'lab.set_up("99.1")' in notebook.lab.check("99.1").rows[0][1]


@pytest.mark.parametrize("reads_history", [True, False])
def test_red_card_says_if_its_finding_rests_on_missing_records(
    notebook, standing, monkeypatch, reads_history
):
    standing(has_missing_records=True)
    notebook.lab.exercises("99")
    verdict = {
        "passed": False,
        "name": "nobody",
        "seen": "Nobody.",
        "expected": "One.",
        "reads_history": reads_history,
    }
    monkeypatch.setattr(notebook.checker, "request", lambda **_: verdict)
    assert ("Records" in dict(notebook.lab.check("99.1").rows)) is reads_history


def test_card_of_an_answer_that_stopped_does_not_add_that_its_result_is_missing(notebook, monkeypatch):
    notebook.lab.exercises("99")
    verdict = {"passed": False, "name": "no-answer", "seen": "Nothing.", "expected": "A result."}
    monkeypatch.setattr(notebook.checker, "request", lambda **_: verdict)
    notebook.lab._cell_log.record_run(ANSWER_CELL, "It stopped.")
    assert [label for label, _ in notebook.lab.check("99.1").rows] == ["Your answer", "Hint"]


def az_outage(zone: str):
    return lambda *_, **__: {"zones": [zone], "faults": [{"kind": "az", "name": zone}]}


def test_failed_check_names_an_az_outage(notebook, monkeypatch):
    patch_everywhere(monkeypatch, client, call_lab_api=az_outage("us-west-2a"))
    assert '`lab.fault("az", "us-west-2a", "undo")`' in dict(notebook.lab.check("99.1").rows)["Outage"]


def test_failed_check_does_not_offer_to_end_the_exercises_own_outage(notebook, monkeypatch):
    patch_everywhere(monkeypatch, client, call_lab_api=az_outage("us-west-2a"))
    monkeypatch.setitem(EXERCISE_INFO, "outages", [["az", "us-west-2a"]])
    assert dict(notebook.lab.check("99.1").rows)["Outage"].endswith("That is part of this experiment.")


def test_error_in_an_answer_does_not_offer_to_end_the_exercises_own_outage(notebook, monkeypatch):
    patch_everywhere(monkeypatch, client, call_lab_api=az_outage("us-west-2a"))
    runner = SimpleNamespace(current_cell=ANSWER_CELL, cells=SimpleNamespace(lesson="99"))
    patch_imports(monkeypatch, lab_module, find_cell_runner=lambda _: runner)
    monkeypatch.setitem(EXERCISE_INFO, "outages", [["az", "us-west-2a"]])
    notebook.lab.exercises("99")
    cards = []
    notebook.lab._explain_error(
        SimpleNamespace(display_pub=SimpleNamespace(publish=cards.append)),
        SimpleNamespace(error_in_exec=psycopg.OperationalError(), info=SimpleNamespace(raw_cell="")),
    )
    assert ["part of this experiment" in card["text/plain"] for card in cards] == [True]


def test_setup_is_not_offered_without_solutions_and_notebook_file(notebook, tmp_path):
    notebook.variables["x"] = 4
    notebook.lab._lesson_record("99.2").record_pass("99.2")
    assert "set_up" not in repr(notebook.lab.check("99.1"))
    (path := tmp_path / "99_one.ipynb").write_text(notebooks.dumps(notebooks.new_notebook()))
    notebook.variables["__vsc_ipynb_file__"] = str(path)
    assert "set_up" in repr(notebook.lab.check("99.1"))


def test_answer_filled_in_by_checkpoint_does_not_count_as_solved(
    notebook: FakeNotebook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A learner who runs the whole notebook after a checkpoint also runs these checks."""
    document = notebooks.new_notebook()
    cell = notebooks.new_code_cell("", "answer-99-1")
    cell.metadata["aurora_lab"] = {"role": "answer", "id": cell.id, "exercise": "99.1"}
    document.cells = [cell]
    path = tmp_path / "99_one.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(path))
    notebook.variables["x"] = 3

    notebooks.set_checkpoint_answer(cell, "99.1", "x = 3")
    path.write_text(notebooks.dumps(document))
    card = notebook.lab.check("99.1")
    assert (card.status, card.passed) == (Status.INFO, False)
    assert "a checkpoint filled in the answer" in repr(card)
    with in_the_middle_of_a_save(path):
        assert not notebook.lab.check("99.1").passed
    progress = ProgressLog(Home(tmp_path))
    assert progress.solved_exercises() == {}
    assert "passed" not in LessonRecord(Home(tmp_path), "99").entry("99.1")

    cell.source = "x = 1 + 2"
    path.write_text(notebooks.dumps(document))
    assert notebook.lab.check("99.1").passed
    assert list(progress.solved_exercises()) == ["99.1"]


@pytest.fixture
def databases(tmp_path, monkeypatch):
    """The owner of each database, after a replay that solved 99.1."""
    owners = {"cluster-A": "99", "cluster-B": "99", "cluster-C": "user"}
    monkeypatch.setattr(ReplayRecord, "_fetch_owners", lambda _: owners)
    ReplayRecord(Home(tmp_path)).record("99", ["99.1", "99.2"])
    return owners


def test_exercise_that_a_replay_solved_counts_only_once_its_databases_are_gone(notebook, databases, tmp_path):
    notebook.variables["x"] = 3
    for name in ("cluster-A", "cluster-B"):
        card = notebook.lab.check("99.1")
        assert (card.status, card.passed) == (Status.INFO, False)
        assert 'lab.set_up("99.1")' in repr(card)
        assert EXERCISE_INFO["why"] not in repr(card)
        assert ProgressLog(Home(tmp_path)).solved_exercises() == {}
        del databases[name]
    assert notebook.lab.check("99.1").passed


@pytest.mark.usefixtures("databases")
def test_failed_check_offers_the_setup_and_does_not_make_the_replays_work_count(notebook, monkeypatch):
    """An undo can bring back what the check has missed."""
    monkeypatch.setattr(Lab, "_can_set_up", lambda *_: True)
    notebook.variables["x"] = 4
    assert 'lab.set_up("99.1")' in repr(notebook.lab.check("99.1"))
    notebook.variables["x"] = 3
    assert not notebook.lab.check("99.1").passed


@pytest.mark.usefixtures("databases")
def test_replay_takes_no_earlier_pass_away(notebook):
    notebook.lab._lesson_record("99.1").record_pass("99.1")
    notebook.variables["x"] = 3
    assert notebook.lab.check("99.1").passed


@pytest.mark.parametrize("exercise", ["6.10", 5.1, "", "../05.1"])
def test_misspelled_exercise_is_answered_with_an_example(notebook, exercise):
    assert "two digits before the dot" in repr(notebook.lab.set_up(exercise))


@pytest.mark.parametrize(("exercise", "imports_boto3"), [("01.5", True), ("09.1", False)])
def test_failed_check_suggests_resume_only_if_first_cells_imports_are_missing(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch, exercise: str, imports_boto3: bool
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "id", exercise)
    notebook.variables |= {"x": 4} | dict.fromkeys(("boto3", "os", "time", "psycopg"))
    assert "lab.resume()" not in repr(notebook.lab.check(exercise))
    del notebook.variables["boto3"]
    assert ("`lab.resume()`" in repr(notebook.lab.check(exercise))) == imports_boto3


def test_exercise_without_hints_offers_none(notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "hints", 0)
    assert "Exercise 99.1 has no hints." in repr(notebook.lab.hint("99.1"))
    assert dict(notebook.lab.check("99.1").rows)["Hint"].startswith("This exercise has no hints. To see a")


def test_hints_advance_and_check_points_to_solution_after_last_one(notebook: FakeNotebook) -> None:
    hints = [repr(notebook.lab.hint("99.1")) for _ in range(4)]
    assert ["nudge" in hints[0], "pointer" in hints[1], "nearly" in hints[2], "nearly" in hints[3]] == [
        True
    ] * 4
    assert "`aurora-lab watch 99`" in repr(notebook.lab.check("99.1"))


def test_passed_check_compares_prediction_with_right_answer(notebook: FakeNotebook) -> None:
    notebook.lab.predict("99.1", "a")
    notebook.variables["x"] = 3
    card = notebook.lab.check("99.1")
    assert card.passed
    assert card.rows[1:3] == (
        ("Prediction", "You chose a, but the answer is b."),
        ("Why", "Because of [1.1]."),
    )


def test_reveal_shows_answer_so_that_passed_check_does_not_repeat_it(notebook: FakeNotebook) -> None:
    notebook.lab.predict("99.1", "a")
    assert dict(notebook.lab.reveal("99.1").rows)["Prediction"] == "You chose a, but the answer is b."
    notebook.variables["x"] = 3
    assert "Prediction" not in dict(notebook.lab.check("99.1").rows)


def test_prediction_is_refused_after_its_answer_was_shown(notebook: FakeNotebook) -> None:
    notebook.lab.reveal("99.1")
    assert notebook.lab.predict("99.1", "b").title.startswith("You've already run this experiment.")


@pytest.mark.parametrize(
    ("edition", "question"),
    [("", "How long is this client down?"), ("0f7fcccb", "What made the gap so long?")],
)
def test_cards_follow_the_edition_of_the_open_notebook(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch, tmp_path, edition: str, question: str
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "id", "08.4")
    notebook.variables["__vsc_ipynb_file__"] = str(
        copy_released(edition, "08", tmp_path) if edition else find_places().notebook_path("08")
    )
    assert dict(notebook.lab.reveal("08.4").rows)["Question"].endswith(question)
    assert ("Note" in dict(notebook.lab.hint("08.4").rows)) == bool(edition)


@pytest.mark.parametrize(("release", "is_retired"), [("0f7fcccb", True), ("5f119cef", False)])
def test_failed_check_in_a_retired_edition_says_how_to_move_the_answers(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch, tmp_path, release: str, is_retired: bool
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "id", "08.4")
    notebook.variables["__vsc_ipynb_file__"] = str(copy_released(release, "08", tmp_path))
    assert ("retired edition" in dict(notebook.lab.check("08.4").rows).get("Note", "")) == is_retired


def test_passed_check_quotes_question_and_options(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "id", "01.5")
    notebook.lab.predict("01.5", "a")
    notebook.variables["x"] = 3
    card = notebook.lab.check("01.5")
    rows = dict(card.rows)
    assert dict(card.collapsed_rows)["Question"].endswith("before and after?")
    assert rows["Prediction"] == "You chose “1, then 3” (a), but the answer is “6, then 6” (b)."


@pytest.mark.parametrize(("tried", "is_offered"), [("08.2", False), ("08.4", True), ("08.5", True)])
def test_failed_check_offers_setup_after_exercise_further_down(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch, tried: str, is_offered: bool
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "id", "08.3")
    notebook.variables["x"] = 4
    notebook.lab._lesson_record(tried).record_failure(tried, "some-mistake")
    assert ('`lab.set_up("08.3")`' in repr(notebook.lab.check("08.3"))) == is_offered


def test_set_up_does_nothing_while_notebook_is_graded(notebook: FakeNotebook, tmp_path: Path) -> None:
    grading_info_path(Home(tmp_path)).parent.mkdir(exist_ok=True)
    grading_info_path(Home(tmp_path)).touch()
    assert "nothing to set up" in repr(notebook.lab.set_up("99.1", delete_clusters=True))


def test_failed_check_leads_with_the_answers_error_and_guesses_no_cause(notebook):
    notebook.lab._cell_log.record_run(ANSWER_CELL, "It stopped.")
    card = notebook.lab.check("99.1")
    assert card.rows[0] == ("Your answer", "It stopped.")
    assert "Count again." not in repr(card)


def test_passed_check_mentions_that_the_answer_failed(notebook):
    notebook.variables["x"] = 3
    notebook.lab._cell_log.record_run(ANSWER_CELL, "It stopped.")
    assert dict(notebook.lab.check("99.1").rows)["Your answer"].startswith("It stopped. The check passed")
    notebook.lab._cell_log.record_run(ANSWER_CELL, "")
    assert "Your answer" not in dict(notebook.lab.check("99.1").rows)


@pytest.mark.parametrize("has_failed", [True, False])
def test_pass_by_outside_work_counts_unless_the_answer_alone_has_failed(
    notebook, monkeypatch, tmp_path, has_failed
):
    work = [Change(Verb.CREATED, "instance", "library-3")]
    patch_imports(monkeypatch, lab_module, find_outside_work=lambda *_: work)
    notebook.lab._cell_log.record_run(ANSWER_CELL, "")
    if has_failed:
        notebook.lab.check("99.1")
    notebook.variables["x"] = 3
    for _ in range(2):
        card = notebook.lab.check("99.1")
        assert "library-3" in card.rows[0][1]
        assert card.title.endswith("the point is still missing") == has_failed
        assert card.passed == bool(ProgressLog(Home(tmp_path)).solved_exercises()) != has_failed


def test_predict_accepts_only_valid_letter_and_keeps_first_prediction(notebook: FakeNotebook) -> None:
    assert "Choose one of a, b, c" in repr(notebook.lab.predict("99.1", "?"))
    assert "Choose one of a, b, c" in repr(notebook.lab.predict("99.1", "ab"))
    assert "You chose b" in repr(notebook.lab.predict("99.1", " B "))
    assert "first prediction, b, is the one that counts" in repr(notebook.lab.predict("99.1", "c"))


def test_predict_is_refused_after_exercise_has_passed(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = 3
    notebook.lab.check("99.1")
    assert "already run this experiment" in repr(notebook.lab.predict("99.1", "b"))


def test_check_reads_current_values_of_variables(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = 3
    assert notebook.lab.check("99.1").passed
    del notebook.variables["x"]
    assert not notebook.lab.check("99.1").passed


def test_ellipsis_placeholder_counts_as_no_answer(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = ...
    assert "x is None" in repr(notebook.lab.check("99.1"))


def test_check_rejects_evidence_that_is_not_plain_data(notebook: FakeNotebook) -> None:
    notebook.variables["x"] = object()
    assert "`x` holds a object" in repr(notebook.lab.check("99.1"))


@pytest.mark.parametrize(
    "error",
    [
        CheckerUnavailableError("The checker is gone."),
        CourseError("There is nothing."),
        OSError(28, "disk full"),
    ],
)
def test_checker_errors_become_failed_cards(notebook: FakeNotebook, error: Exception) -> None:
    notebook.checker.error = error
    for card in (notebook.lab.check("99.1"), notebook.lab.hint("99.1"), notebook.lab.predict("99.1", "a")):
        assert isinstance(card, Card)
        assert not card.passed


@pytest.mark.parametrize(("code", "text"), [(28, "Free some space"), (13, "[Errno 13] refused")])
def test_only_a_full_disk_gets_the_advice_to_free_space(notebook: FakeNotebook, code: int, text: str) -> None:
    notebook.checker.error = OSError(code, "refused")
    assert text in notebook.lab.check("99.1").title


def test_map_without_region_suggests_start_command(notebook: FakeNotebook) -> None:
    assert "aurora-lab start" in repr(notebook.lab.map())


def test_bill_without_region_suggests_start_command(notebook: FakeNotebook) -> None:
    assert "aurora-lab start" in repr(notebook.lab.bill("shop"))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (
            ("instanc", "library-1"),
            "A fault must be one of storage-node, az, instance, network, region, dns.",
        ),
        (
            ("instance", "library-1", "hurt"),
            "The action must be one of kill, pause, cut, destroy, keep, undo.",
        ),
        (("instance", "library-1"), "Start it with `aurora-lab start`"),
    ],
)
def test_fault_explains_invalid_kind_invalid_action_and_missing_region(
    notebook: FakeNotebook, arguments: tuple[str, ...], message: str
) -> None:
    assert message in repr(notebook.lab.fault(*arguments))


def test_clock_sets_scale_except_during_grading(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    requests: list[dict[str, Any]] = []
    info = RegionInfo(1, 2, "127.0.0.1", 5432, "token", "us-west-2", "embedded")
    monkeypatch.setattr(Home, "info", lambda _home: info)
    patch_everywhere(
        monkeypatch, client, call_lab_api=lambda _home, _name, body: requests.append(body) or body
    )
    patch_everywhere(monkeypatch, client, fetch_clock_scale=lambda _home: 100.0)
    assert repr(notebook.lab.clock(60)) == "• The lab clock runs 60 times as fast as real time."
    assert requests == [{"scale": 60}]
    info = replace(info, token="")
    assert "100 times as fast as real time, and only the grader can change it" in repr(notebook.lab.clock(60))
    assert requests == [{"scale": 60}]


def test_fault_calls_lab_api_and_describes_result(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = []
    patch_everywhere(monkeypatch, client, call_lab_api=lambda *call: calls.append(call[1:]) or call[2])
    assert repr(notebook.lab.fault("instance", "library-1")) == "• Instance library-1 has been killed."
    assert repr(notebook.lab.fault("az", "us-west-2a", "undo", "library")) == "• AZ us-west-2a is back."
    expected = {"kind": "az", "name": "us-west-2a", "action": "undo", "cluster": "library"}
    assert calls[1] == ("fault", expected)


@pytest.mark.extended
def test_fault_card_is_displayed_once_at_any_position_in_cell(tmp_path: Path) -> None:
    cell = "lab.fault('az', 'a', 'hurt')\nprint('between')\nlab.fault('moon', 'a')"
    program = f"""
from pathlib import Path
from IPython.core.interactiveshell import InteractiveShell
from aurora_lab.course.kernel.rerun.lesson_cells import LessonCell
from aurora_lab.course.lab import Lab
from aurora_lab.common.changes import Change, Verb
from aurora_lab.common.home import Home
lab = Lab(Home(Path({str(tmp_path)!r})), dict, None)
InteractiveShell.instance(user_ns={{"lab": lab}}).run_cell({cell!r} + "\\nlab.restore_storage()")
InteractiveShell.instance().run_cell({cell!r})
"""
    result = subprocess.run(
        [sys.executable, "-c", program],
        env=os.environ | {"IPYTHONDIR": str(tmp_path)},
        capture_output=True,
        text=True,
        check=True,
    )
    line_starts = [line[:12] for line in result.stdout.splitlines() if line.strip() != "Out[0]:"]
    assert line_starts == 2 * ["✗ The action", "between", "✗ A fault mu"]


def test_minute_and_dns_ttl_scale_with_lab_clock(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert notebook.lab.minute() == 60.0, "without a region, a lab minute is a real minute"
    patch_everywhere(monkeypatch, client, call_lab_api=lambda *_, **__: {"scale": 50.0})
    assert (notebook.lab.minute(), notebook.lab.dns_ttl()) == (1.2, 0.1)


def test_passed_check_is_recorded_and_shown_by_progress(
    notebook: FakeNotebook, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    mark = {"aurora_lab": {"role": "check", "exercise": "99.1"}}
    (tmp_path / "lessons").mkdir()
    (tmp_path / "lessons" / "99_one.ipynb").write_text(
        json.dumps({"metadata": {}, "cells": [{"metadata": mark}]})
    )
    monkeypatch.setenv(COURSE_ENV_VAR, str(tmp_path))
    assert "○ 0 of 1" in repr(notebook.lab.progress())
    notebook.variables["x"] = 3
    card = notebook.lab.check("99.1")
    assert "1 of 1 exercises solved. The lesson is done." in repr(card)
    assert "grader" not in repr(card)
    assert "● 1 of 1" in repr(notebook.lab.progress())


def test_record_evidence_saves_plain_values_of_tracked_variables(
    notebook: FakeNotebook, tmp_path: Path
) -> None:
    record = LessonRecord(Home(tmp_path), "99")
    notebook.variables["x"] = 3
    notebook.lab.record_evidence()
    assert record.entries() == {}, "no variables are tracked yet"
    notebook.lab.track_evidence("99")
    for value, expected in ((4, 4), (object(), 4), (None, 4), ([1, {"a": 2}], [1, {"a": 2}])):
        notebook.variables["x"] = value
        notebook.lab.record_evidence()
        assert record.entry("99.1")["evidence"]["x"] == expected


def test_check_outside_the_notebook_says_why_a_value_was_not_recorded(notebook, tmp_path):
    notebook.lab.track_evidence("99")
    notebook.variables["x"] = range(3)
    notebook.lab.record_evidence()
    with pytest.raises(Mistake) as raised:
        need(LessonRecord(Home(tmp_path), "99").entry("99.1")["evidence"], "x")
    assert raised.value.seen.startswith("`x` holds a range.")

    notebook.variables["x"] = None
    notebook.lab.check("99.1")
    with pytest.raises(Mistake, match="nothing in the variable"):
        need(LessonRecord(Home(tmp_path), "99").entry("99.1")["evidence"], "x")


def test_failed_check_raises_in_raise_mode(notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(CHECK_MODE_ENV_VAR, "raise")
    with pytest.raises(CheckFailedError, match=r"99\.1 One: not yet"):
        notebook.lab.check("99.1")
    notebook.variables["x"] = 3
    assert notebook.lab.check("99.1").passed


def test_check_of_unknown_exercise_names_it(notebook: FakeNotebook) -> None:
    assert "There is no exercise '99.7'" in repr(notebook.lab.check("99.7"))


def test_console_is_a_plain_card_and_only_transient_data_asks_to_open_it(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    shell = Mock()
    patch_imports(monkeypatch, lab_module, ipython_shell=lambda: shell)
    assert "no page 'maps'. Choose one of databases, map" in repr(notebook.lab.console("maps"))
    card = notebook.lab.console("map")
    shell.display_pub.publish.assert_called_once_with(
        card.mime_bundle(), transient={"aurora_lab_console": {"page": "map"}}
    )
    patch_imports(monkeypatch, lab_module, ipython_shell=lambda: None)
    assert repr(notebook.lab.console()) == repr(card)
    assert "run `aurora-lab console` in a terminal" in repr(card)
    assert list(tmp_path.iterdir()) == [], "nothing was started"


def test_fact_is_shown_one_at_a_time(notebook: FakeNotebook) -> None:
    assert "the reader endpoint resolves to the writer" in repr(notebook.lab.fact(3.11))
    assert notebook.lab.fact("3.11", "3.16").title.endswith('lab.fact("3.11")')
    unknown = notebook.lab.fact("99.99")
    assert (unknown.status, "99.99" in unknown.title) == (Status.INFO, True)


def test_answer_is_recorded_as_evidence(notebook: FakeNotebook, tmp_path: Path) -> None:
    assert notebook.lab.answer("99.1") == Card(Status.INFO, "Noted for 99.1: nothing.")
    assert notebook.lab.answer("99.1", x=3, names=("a",)) == Card(Status.INFO, "Noted for 99.1: x, names.")
    assert LessonRecord(Home(tmp_path), "99").entry("99.1")["evidence"] == {"x": 3, "names": ["a"]}
    assert notebook.lab.answer("99.2", x=3).status is Status.FAIL


def test_exercise_without_a_prediction_says_so(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(EXERCISE_INFO, "letters", "")
    card = Card(Status.INFO, "Exercise 99.1 doesn't ask for a prediction.")
    assert (notebook.lab.predict("99.1", "a"), notebook.lab.reveal("99.1")) == (card, card)


def test_set_up_outside_a_notebook_names_the_command(
    notebook: FakeNotebook, monkeypatch: pytest.MonkeyPatch
) -> None:
    patch_imports(monkeypatch, lab_module, ipython_shell=lambda: None)
    card = notebook.lab.set_up("99.1")
    assert (card.status, card.title.endswith("run `aurora-lab 99.1`.")) == (Status.FAIL, True)


@pytest.mark.parametrize(
    ("error", "cell", "advice"),
    [
        (
            ClientError({"Error": {"Code": "DBInstanceAlreadyExists"}}, "Create"),
            "create()",
            "lab.delete_instances",
        ),
        (TimeoutError(), "connect()", "The AZ us-west-2c is down."),
        (TimeoutError(), " %%real_aws\nconnect()", None),
        (ValueError(), "connect()", None),
        (None, "connect()", None),
    ],
)
def test_error_that_an_outage_or_an_earlier_run_may_have_caused_gets_a_card(
    notebook: FakeNotebook,
    monkeypatch: pytest.MonkeyPatch,
    error: Exception | None,
    cell: str,
    advice: str | None,
) -> None:
    patch_everywhere(monkeypatch, client, call_lab_api=az_outage("us-west-2c"))
    cards: list[dict[str, str]] = []
    shell = SimpleNamespace(display_pub=SimpleNamespace(publish=cards.append), ast_transformers=[])
    notebook.lab._explain_error(
        shell, SimpleNamespace(error_in_exec=error, info=SimpleNamespace(raw_cell=cell))
    )
    assert [advice in card["text/plain"] for card in cards] == ([True] if advice else [])
