"""Reads the predictions in a submitted notebook, and finds those that most of a class got wrong."""

import re
from collections import Counter
from collections.abc import Sequence

from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.grader.lesson_info import load_exercises
from aurora_lab.grader.report import Submission, format_table

CALL_PATTERN = re.compile(r"""(?m)^lab\.predict\(["'](\d\d\.\d{1,3})["'], *(?:choice|["']([a-zA-Z])["'])\)""")
CHOICE_PATTERN = re.compile(r"""(?m)^choice *= *["'](.)["']""")


def read_predictions(notebook: Notebook) -> dict[str, str]:
    """Return the character in each prediction's cell, by exercise. It is `?` if the learner didn't choose."""
    return {
        call[1]: letter.lower()
        for cell in notebook.cells
        if cell.cell_type == "code" and (call := CALL_PATTERN.search(cell.source))
        for letter in ([call[2]] if call[2] else CHOICE_PATTERN.findall(cell.source))
    }


def format_wrong_predictions(submissions: Sequence[Submission]) -> list[str]:
    """Return a table of the predictions that more than half of those who made them got wrong, the worst first."""
    counts = Counter(choice for item in submissions for choice in item.predictions.items())
    lessons = {item.lesson for item in submissions if item.predictions}
    rows = []
    for name, exercise in (entry for lesson in lessons for entry in load_exercises(lesson).items()):
        if (prediction := exercise.prediction) is None:
            continue
        wrong = Counter({letter: counts[name, letter] for letter in prediction.letters})
        total = wrong.total()
        del wrong[prediction.right]
        if 2 * wrong.total() > total:
            ((letter, count),) = wrong.most_common(1)
            cells = f"{name} {exercise.title}", f"{wrong.total()} of {total}", f"{count}×: {letter}"
            rows.append((-wrong.total(), (*cells, f"{prediction.right}: {prediction.why}")))
    header = ("exercise", "wrong", "most common wrong choice", "right choice")
    table = format_table("Predictions that most learners got wrong", header, [row for _, row in sorted(rows)])
    return [*table, ""] if rows else []
