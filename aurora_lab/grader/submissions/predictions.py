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
    """Return a table of the predictions that more than half of those who made them got wrong."""
    counts = Counter(choice for item in submissions for choice in item.predictions.items())
    rows = []
    for lesson in sorted({item.lesson for item in submissions}):
        for name, exercise in load_exercises(lesson).items():
            if prediction := exercise.prediction:
                choices = {letter: counts[name, letter] for letter in prediction.letters}
                if 2 * choices[prediction.right] < sum(choices.values()):
                    votes = ", ".join(f"{count}× {letter}" for letter, count in choices.items())
                    rows.append((f"{name} {exercise.title}", votes, f"{prediction.right}: {prediction.why}"))
    return format_table("Predictions that most learners got wrong", ("exercise", "chosen", "right"), rows)
