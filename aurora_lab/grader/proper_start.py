"""Plans the runs that try an answer without the learner's earlier cells, and that find the cell which broke it.

Such a run starts from the solved lesson, and has the learner's cells only from one *suspect* on.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile

from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.course.formats.cell_roles import code_lines
from aurora_lab.grader.kernel import quote_first_line


@dataclass(frozen=True, slots=True)
class Suspect:
    """A scratch cell, or an exercise's whole answer."""

    block: int
    """The index of the block in which it runs. Cells below a check count as part of the next one."""
    cell: CodeCell
    is_added: bool = False

    def describe(self) -> str:
        if self.cell.is_scratch or self.is_added:
            return f"your cell that begins with `{quote_first_line(self.cell.source)}`"
        return f"your answer to {self.cell.exercise}"


def list_suspects(
    program: Sequence[ExerciseBlock], start: int, solutions: Mapping[str, str]
) -> list[Suspect]:
    """Return the learner's code from block `start` up to the last block's answer, except the course's solutions."""
    suspects = []
    for index, block in enumerate(program[start:], start):
        above = program[index - 1].below_check if index > start else []
        suspects += [Suspect(index, cell) for cell in (*above, *block.before_answer) if cell.is_scratch]
        answer = "\n".join(cell.source for cell in block.answer)
        if block is not program[-1] and code_lines(answer) != code_lines(solutions.get(block.exercise, "")):
            suspects.append(Suspect(index, CodeCell(answer, "answer", block.exercise)))
    return suspects + [
        Suspect(len(program) - 1, cell, True) for cell in _list_cells_above_answer(program[-1])
    ]


def _list_cells_above_answer(block: ExerciseBlock) -> list[CodeCell]:
    """Return the cells that the learner added right above the lesson's answer cell. They count as part of it."""
    added = list(takewhile(lambda cell: not cell.id, block.answer))
    return added if block.is_tried and len(added) < len(block.answer) else []


def keep_suspects(
    program: Sequence[ExerciseBlock], kept: Sequence[Suspect]
) -> tuple[list[ExerciseBlock], int]:
    """Return the program for a run with only the last suspects, and the index of the block at which it starts."""
    start = kept[0].block if kept else len(program) - 1
    above = program[start - 1].below_check if start else []
    cells = [
        cell
        for cell in (*above, *program[start].before_answer)
        if not cell.is_scratch or any(cell is suspect.cell for suspect in kept)
    ]
    blocks = [*program[:start], replace(program[start], before_answer=cells), *program[start + 1 :]]
    dropped = len(_list_cells_above_answer(blocks[-1])) - sum(suspect.is_added for suspect in kept)
    return [*blocks[:-1], replace(blocks[-1], answer=blocks[-1].answer[dropped:])], start
