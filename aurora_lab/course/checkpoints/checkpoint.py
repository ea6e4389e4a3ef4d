"""Takes a region without the lesson's resources (`cluster_removal.py`) to the start of a lesson or an exercise.

It creates the lesson's initial resources. For an exercise, it then replays the solved lesson in a kernel of its own.
The learner's progress, answers, predictions and hints are preserved.
"""

import re
from collections.abc import Collection, Mapping
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import Environment, LineWriter
from aurora_lab.course.checkpoints.replay import Replay
from aurora_lab.course.checkpoints.replay_runner import report_errors, run_replay
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.cell_roles import ANSWER, place_cells
from aurora_lab.course.formats.notebooks import NotebookError
from aurora_lab.course.kernel.kernel_runner import KernelRunner
from aurora_lab.course.places import CourseError

SOLUTION_NOTE = re.compile(r"This is how the lesson solves (\S+):\n\n```\n.*\n```", re.DOTALL)


def run_lesson_setup(lesson: Lesson, runner: KernelRunner) -> None:
    """Run the lesson's setup cell, if it has one, and close the runner. Raise CourseError if the cell fails."""
    try:
        succeeded = not lesson.setup_cell or runner.run(lesson.setup_cell)
    finally:
        runner.close()
    if not succeeded:
        raise CourseError(
            f"The setup of lesson {lesson.id} failed. Look at `aurora-lab status`, and run the command again."
        )


def replay_in_new_kernel(
    replay: Replay, home: Home, notebook: Path, environment: Environment, report: LineWriter
) -> None:
    """Run the cells in a kernel that ends with them. Raises CourseError and OSError."""
    output: list[str] = []
    lesson = replay.exercise.partition(".")[0]
    runner = KernelRunner(notebook.parent, environment, lesson, output.append)

    def execute(code: str) -> str:
        if runner.run(code):
            return ""
        if runner.was_interrupted:  # the later cells would run on an unfinished state
            raise KeyboardInterrupt
        return output[-1].strip().rpartition("\n")[2]

    try:
        errors = run_replay(replay, home, notebook.parent, execute, report, notebook=notebook)
    finally:
        runner.close()
    report_errors(errors, report)


def reload_instructions(exercise: str) -> str:
    """Return the steps for continuing in a notebook that was open during the checkpoint."""
    steps = "File > Reload Notebook from Disk (if JupyterLab asks: Revert), then Kernel > Restart Kernel"
    return (
        f"{steps}, then `from aurora_lab import lab; lab.resume()` in a new cell."
        if exercise
        else f"{steps}."
    )


def fill_in_solutions(
    path: Path, original: notebooks.Notebook, answers: Mapping[str, str], solved: Collection[str]
) -> str:
    """Return a learner's notebook as JSON with solutions in its unanswered cells, or "" if nothing changes.

    The learner's answers are kept. If an answer hasn't passed its check yet, the solution is shown below it. What an
    earlier checkpoint has put in for other exercises is taken back, unless it was changed. Raises NotebookError.
    """
    notebook = notebooks.read(path)
    try:
        placed = place_cells(notebook, original)
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise NotebookError(f"{path.name} has malformed cells.") from error
    answer_cells = {item.exercise: item.cell for item in placed if item.cell and item.stands_for(ANSWER)}
    answered = {
        item.exercise
        for item in placed
        if item.role == ANSWER and item.has_own_code and not notebooks.find_filled_in_exercise(item.cell)
    }
    before = notebooks.dumps(notebook)
    _take_back_solutions(notebook, original, answers)
    cell_ids = {cell.get("id") for cell in notebook.cells}
    for exercise, cell in answer_cells.items():
        if exercise not in answers or exercise in solved:
            continue
        if exercise not in answered:
            notebooks.set_checkpoint_answer(cell, exercise, answers[exercise])
        elif (solution_id := f"solution-{exercise.replace('.', '-')}") not in cell_ids:
            text = f"This is how the lesson solves {exercise}:\n\n```\n{answers[exercise]}\n```"
            position = next(index for index, other in enumerate(notebook.cells) if other is cell)
            notebook.cells.insert(position + 1, notebooks.new_markdown_cell(text, solution_id))
    after = notebooks.dumps(notebook)
    return "" if after == before else after


def _take_back_solutions(
    notebook: notebooks.Notebook, original: notebooks.Notebook, kept: Collection[str]
) -> None:
    marks = ((notebooks.cell_mark(cell), cell.source) for cell in original.cells)
    blanks = {mark["exercise"]: source for mark, source in marks if mark.get("role") == ANSWER}
    for cell in list(notebook.cells):
        if (exercise := notebooks.find_filled_in_exercise(cell)) in blanks and exercise not in kept:
            notebooks.clear_checkpoint_answer(cell, blanks[exercise])
        elif (note := SOLUTION_NOTE.fullmatch(cell.source)) and note[1] not in kept:
            notebook.cells.remove(cell)
