"""Tests `aurora-lab checkpoint` on a stub region with fake kernels."""

from pathlib import Path

import pytest

from aurora_lab.course.checkpoints.replay_runner import ASSERT_DISCONNECTED, JOURNAL
from aurora_lab.course.formats import notebooks
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from support import marks
from support.fakes.learner_processes import LearnerProcesses
from support.grader.counting_lesson import FILE_NAME, build_lesson, write_course

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]


@pytest.fixture(autouse=True)
def processes(monkeypatch, home, course) -> LearnerProcesses:
    write_course(course.parent, "BEGIN = 'begun = 1'")
    return LearnerProcesses(monkeypatch, home)


def read_answers(path: Path) -> list[str]:
    cells = [cell for cell in notebooks.read(path).cells if cell.id.startswith(("answer", "solution"))]
    return [cell.source.partition("\n# A checkpoint filled in")[0] for cell in cells]


def test_start_of_a_lesson_removes_its_clusters_and_runs_only_its_setup(run_cli, processes, region, tmp_path):
    processes.clusters = ["shop", "shop-copy"]
    options = ["--yes", "--scale", "5", "--runtime", "containers", "--workspace", str(tmp_path / "mine")]
    result = run_cli("checkpoint", "counting", *options)
    assert result.stdout.splitlines() == [
        "The region is now at the start of lesson 93.",
        "If the notebook is open: File > Reload Notebook from Disk (if JupyterLab asks: Revert), then Kernel > "
        "Restart Kernel.",
    ]
    assert result.stderr.splitlines()[1:] == [
        "It uses the embedded runtime. To change that, run `aurora-lab stop` first.",
        "Deletes all data.",
        "Removing ...",
        "Setting up lesson 93 ...",
        "output of begun = 1",
    ]
    assert processes.steps == ["<remove lesson 93>", "begun = 1"]
    assert (processes.kernels, processes.open_kernels) == (
        [(tmp_path / "mine", "93", "aurora-lab-lesson-93")],
        0,
    )
    assert region.calls == [("scale", {"scale": 5})]
    assert not (tmp_path / "mine" / "backups").exists()


def test_nothing_is_removed_without_confirmation(run_cli, processes):
    processes.clusters = ["shop", "shop-copy"]
    result = run_cli("checkpoint", "93")
    assert "This would remove shop, shop-copy from the region. Run it with --yes" in result.stderr
    assert (result.exit_code, processes.steps) == (1, [])


def test_unknown_exercise_is_refused_before_anything_is_removed(run_cli, processes):
    result = run_cli("checkpoint", "93.9", "--yes")
    assert (result.stderr, processes.steps) == ("aurora-lab: Lesson 93 has no exercise 93.9.\n", [])


def test_exercise_gets_the_earlier_solutions_in_the_region_and_the_notebook(
    run_cli, processes, workspace, home
):
    result = run_cli("checkpoint", "93.3")
    assert [step for step in processes.steps if not step.startswith(JOURNAL)] == [
        *("<remove lesson 93>", "begun = 1"),
        *("given_1 = 1", "answer_1 = 1", "given_2 = 1", "answer_2 = 2", "given_3 = 1"),
        ASSERT_DISCONNECTED,
    ]
    assert processes.kernels == [(workspace, "93", "aurora-lab-lesson-93")] * 2
    (backup,) = (workspace / "backups").iterdir()
    lines = result.stdout.splitlines()
    assert lines[:2] == [
        f"Your notebook was backed up to {backup}.",
        "The region is now at the start of 93.3.",
    ]
    assert "lab.resume()" in lines[2]
    assert lines[3].startswith("Answers that were filled in for you earn no points")
    assert read_answers(workspace / FILE_NAME) == ["answer_1 = 1", "answer_2 = 2", "answer_3 = ..."]
    assert backup.read_text(encoding="utf-8") == build_lesson({})
    assert LessonRecord(home, "93").entries() == {
        "93.1": {"evidence": {"answer_1": None}},
        "93.2": {"evidence": {"answer_2": None}},
    }


def test_learners_answers_are_kept_and_only_unsolved_ones_get_the_solution_below(run_cli, workspace, home):
    workspace.mkdir()
    mine = {"answer-93-1": "answer_1 = 2 - 1", "answer-93-2": "answer_2 = 'zwölf'"}
    (workspace / FILE_NAME).write_text(build_lesson(mine), encoding="utf-8")
    ProgressLog(home).record_pass("93.1")
    run_cli("checkpoint", "93.3")
    assert read_answers(workspace / FILE_NAME) == [
        *mine.values(),
        "This is how the lesson solves 93.2:\n\n```\nanswer_2 = 2\n```",
        "answer_3 = ...",
    ]


def test_unreadable_notebook_is_backed_up_and_replaced(run_cli, workspace):
    workspace.mkdir()
    (workspace / FILE_NAME).write_text("{ cut")
    result = run_cli("checkpoint", "93.2")
    (backup,) = (workspace / "backups").iterdir()
    assert result.stdout.splitlines()[:2] == [
        f"Your notebook {FILE_NAME} can't be read, so it is replaced with the lesson's original.",
        f"Your notebook was backed up to {backup}.",
    ]
    assert backup.read_text() == "{ cut"
    assert read_answers(workspace / FILE_NAME) == ["answer_1 = 1", "answer_2 = ...", "answer_3 = ..."]


def test_move_back_takes_back_the_untouched_solutions_and_their_results(run_cli, workspace, home):
    workspace.mkdir()
    path = workspace / FILE_NAME
    path.write_text(build_lesson({"answer-93-1": "answer_1 = 'mine'"}), encoding="utf-8")
    run_cli("checkpoint", "93.3")
    LessonRecord(home, "93").record_evidence("93.2", {"answer_2": 2})
    run_cli("checkpoint", "93")
    assert read_answers(path) == ["answer_1 = 'mine'", "answer_2 = ...", "answer_3 = ..."]
    assert not any(LessonRecord(home, "93").entries().values())
    run_cli("checkpoint", "93.3")
    path.write_text(path.read_text().replace("answer_2 = 2", "answer_2 = 1 + 1"))
    run_cli("checkpoint", "93.1")
    assert read_answers(path) == ["answer_1 = 'mine'", "answer_2 = 1 + 1", "answer_3 = ..."]
