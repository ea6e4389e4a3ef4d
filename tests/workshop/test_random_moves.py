"""Plays random moves, withdrawals, answers and edits, and asks everything that knows whose answer a cell has.

The service, the reporters, `aurora-lab checkpoint`, the cards and the grader are real. Kernels and regions are fake.
"""

import csv
import os
import random
from types import SimpleNamespace

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.checkpoints import checkpoint  # noqa: F401 - loaded later, it would keep a learner's fakes
from aurora_lab.course.formats import notebooks
from aurora_lab.course.lab import Lab
from aurora_lab.course.workspace import Workspace
from aurora_lab.grader.items import BY_CHECKPOINT
from support import marks
from support.course.class_service import USERS, call, collect, dashboard
from support.fakes.lab_api import serve_stub_lab_api
from support.fakes.learner_processes import LearnerProcesses
from support.grader.counting_lesson import FILE_NAME
from support.grader.scripted_grading import ScriptedGrading

pytestmark = [pytest.mark.extended, marks.isolated_cli]

EXERCISES = ("93.1", "93.2", "93.3")
BLANK, OWN, FILLED = "blank", "own", "filled in"


def answer_request(op, exercise="", **_):
    """Stands in for the checker. Every check passes, so only whose answer it is decides the card."""
    if op == "about":
        about = {"title": "Count", "variables": [], "letters": "", "why": ""}
        return {"exercises": [{"id": name, **about} for name in EXERCISES]}
    return {"exercise": exercise, "passed": True, "seen": "Counted."}


class Learner:
    def __init__(self, name, folder, lessons):
        from aurora_lab.workshop.reporter import Reporter  # slow to import

        self.name = name
        self.home = Home(folder / name / "region")
        self.path = folder / name / "aurora-lab" / FILE_NAME
        Workspace(self.path.parent).refresh(lessons)
        self.reporter = Reporter(self.home, self.path.parent)
        variables = {"__vsc_ipynb_file__": str(self.path)}
        self.lab = Lab(self.home, lambda: variables, SimpleNamespace(request=answer_request))
        self.authors = dict.fromkeys(EXERCISES, BLANK)
        self.before_edit = {}
        self.blanks = {cell.id: cell.source for cell in notebooks.read(self.path).cells}
        self.offer = None

    def report(self):
        os.environ["JUPYTERHUB_API_TOKEN"] = self.name
        self.reporter.report()
        return (self.reporter.instructions["offer"] or {}).get("goal")

    def edit(self, exercise, kind):
        notebook = notebooks.read(self.path)
        cell = next(cell for cell in notebook.cells if cell.id == f"answer-93-{exercise[-1]}")
        right = f"answer_{exercise[-1]} = 0 + {exercise[-1]}"
        if kind == "undo":
            cell.source, self.authors[exercise] = self.before_edit.pop(
                exercise, (cell.source, self.authors[exercise])
            )
        elif kind == "erase":
            cell.source, self.authors[exercise] = self.blanks[cell.id], BLANK
            self.before_edit.pop(exercise, None)
        elif kind == "delete the comment":
            cell.source = cell.source.partition("\n# A checkpoint")[0]
        else:
            if self.authors[exercise] == FILLED:
                self.before_edit[exercise] = cell.source, FILLED
            cell.source = right if kind == "replace" else f"{cell.source}\n{right}"
            self.authors[exercise] = OWN
        self.path.write_text(notebooks.dumps(notebook))

    def follow(self, run_cli, monkeypatch):
        with monkeypatch.context() as patch, serve_stub_lab_api(self.home):
            LearnerProcesses(patch, self.home)
            patch.setenv("AURORA_LAB_HOME", str(self.home.folder))
            solved = [name for name, tries in dashboard()[self.name]["tries"].items() if tries["passed"]]
            result = run_cli("checkpoint", self.offer, "--yes", "--workspace", str(self.path.parent))
        assert result.exit_code == 0, result.output
        for name, author in self.authors.items():
            if author != OWN and name not in solved:
                self.authors[name] = FILLED if name < self.offer else BLANK
        self.offer = None
        self.before_edit.clear()


@pytest.fixture
def grading(request, monkeypatch, tmp_path, service):
    grading = ScriptedGrading(request, monkeypatch, tmp_path / "grader")
    service.restart()
    return grading


def list_filled_in(learner, grading):
    """Return what each of the four says is filled in."""
    row = dashboard("?lesson=93")[learner.name]
    rows = csv.DictReader(call("teacher", "attendance.csv").decode("utf-8-sig").splitlines())
    attended = next(each for each in rows if each["learner"] == learner.name)
    assert not set(attended["filled in"].split()) & set(attended["exercises"].split())
    graded = []
    if content := collect().get(f"{learner.name}/aurora-lab/{FILE_NAME}"):
        grading.path.write_bytes(content)
        grading.report["results"].clear()
        graded = grading.run()
    # A check of a blank or own answer would record a pass, and with it change the history.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("aurora_lab.course.lab.LessonRecord.record_pass", lambda *_: None)
        patch.setattr("aurora_lab.course.lab.record_solved", lambda *_: None)
        cards = {name: learner.lab.check(name) for name in EXERCISES}
    return {
        "card": [name for name, card in cards.items() if not card.passed],
        "dashboard": sorted(name for name, tries in row["tries"].items() if tries["filled"]),
        "attendance": attended["filled in"].split(),
        "grader": sorted(result["exercise"] for result in graded if result["name"] == BY_CHECKPOINT),
    }


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in (2, 3, 4))])
def test_card_dashboard_attendance_and_grader_agree_on_each_answer(
    seed, grading, run_cli, monkeypatch, tmp_path
):
    rng = random.Random(seed)
    monkeypatch.setitem(USERS, "cy", {"name": "cy", "scopes": ["users:activity!user=cy"]})
    learners = [Learner(name, tmp_path, grading.course / "lessons") for name in ("ann", "bo", "cy")]
    steps = []
    for _ in range(50):
        learner, exercise = rng.choice(learners), rng.choice(EXERCISES)
        step = rng.choices(["move", "withdraw", "follow", "edit", "check"], [3, 1, 6, 3, 1])[0]
        if step == "move":
            goal, whom = (
                rng.choice(["93", "93.2", "93.3", "93.3"]),
                rng.choice([{}, {}, {"name": learner.name}]),
            )
            call("teacher", "move", {"goal": goal, **whom})
            for each in [learner] if whom else learners:
                each.offer = goal
        elif step == "withdraw" and learner.offer:
            row = dashboard()[learner.name]
            whom = {"name": learner.name} if row["hasOwnOffer"] else {}
            affected = [each for each in learners if dashboard()[each.name]["offer"] == row["offer"]]
            call("teacher", "withdraw", {"at": row["offer"]["at"], **whom})
            for each in affected:
                each.offer = None
        elif step == "follow" and learner.offer:
            learner.follow(run_cli, monkeypatch)
        elif step == "edit":
            learner.edit(
                exercise,
                rng.choice(["replace", "append", "undo", "undo", "erase", "erase", "delete the comment"]),
            )
        elif step == "check" and learner.authors[exercise] != BLANK:
            assert learner.lab.check(exercise).passed == (learner.authors[exercise] == OWN)
        steps.append((step, learner.name, exercise, dict(learner.authors)))
        assert [each.report() for each in learners] == [each.offer for each in learners], steps
        for each in learners:
            expected = [name for name in EXERCISES if each.authors[name] == FILLED]
            views = list_filled_in(each, grading)
            assert views == dict.fromkeys(views, expected), (each.name, steps)
    assert {author for *_, authors in steps for author in authors.values()} == {BLANK, OWN, FILLED}


def test_earlier_copy_with_more_answers_does_not_decide_what_is_filled_in(
    grading, run_cli, monkeypatch, tmp_path
):
    learner = Learner("ann", tmp_path, grading.course / "lessons")
    for exercise in ("93.1", "93.3"):
        learner.edit(exercise, "replace")
    call("teacher", "move", {"goal": "93.3"})
    learner.offer = learner.report()
    learner.follow(run_cli, monkeypatch)
    for exercise, kind, expected in (
        ("93.1", "erase", ["93.2"]),
        ("93.3", "erase", ["93.2"]),
        ("93.2", "replace", []),
    ):
        learner.report()
        learner.edit(exercise, kind)
        learner.report()
        views = list_filled_in(learner, grading)
        assert views == dict.fromkeys(views, expected)
