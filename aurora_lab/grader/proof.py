"""The collector for `--prove`. It undoes each wrong answer as a learner would, by running the answer cell again."""

from aurora_lab.grader.notebook import SubmissionCollector

# isort: split

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import CodeCell
from aurora_lab.course.kernel.rerun.runner import CellNotRunError
from aurora_lab.grader.items import WRONG_ANSWER_ROLE


class ProofCollector(SubmissionCollector):
    """Tells the kernel its notebook and each cell's id, as an editor does. `course/kernel/rerun/` does the rest."""

    def _start_region(self) -> None:
        super()._start_region()
        wrong_answers = (wrong for item in self.lesson.exercises.values() for wrong in item.wrong.values())
        # Lessons with explicit `undo` cells rely on the state that those cells leave, so they get no rollback.
        if not any(wrong.undo for wrong in wrong_answers):
            self.environment.enable_undo(notebooks.dumps(self.nb))

    def _run_with_nbval(self, cell: CodeCell) -> str:
        if self.kernel is None:
            return super()._run_with_nbval(cell)
        cell_id = cell.id if cell.role in ("given", "answer") else ""
        if cell.role == WRONG_ANSWER_ROLE:
            cell_id = f"answer-{cell.exercise.replace('.', '-')}"
        self.kernel.kc.session.metadata = {"cellId": cell_id or None}
        failure = super()._run_with_nbval(cell)
        if self.kernel.reply.get("ename") == CellNotRunError.__name__:
            # The lab has asked before it undoes what happened between two cells. Running the cell again confirms.
            failure = super()._run_with_nbval(cell)
        return failure
