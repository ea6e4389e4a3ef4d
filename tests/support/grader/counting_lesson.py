"""A course with one tiny lesson, 93. Its three exercises need no region: the answer to each is its number."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from aurora_lab.course.formats import notebooks

FILE_NAME = "93_counting.ipynb"
CHECKS = """
from aurora_lab.course.exercises import Exercise, Mistake, Passed, Wrong

def count_to(number, cell_seconds=0.0):
    name = f"answer_{number}"

    def check(region, evidence):
        answer = evidence.get(name)
        if isinstance(answer, Exception):
            raise answer
        if answer != number:
            raise Mistake("miscounted", f"It is {answer}.", f"It is {number}.")
        return Passed("Counted.")

    wrong = {"miscounted": Wrong(f"{name} = 0", "Count again.")}
    hints = ["Use your fingers.", "Start at one."]
    return Exercise(f"93.{number}", "Count", 2, check, hints, wrong, [name], cell_seconds=cell_seconds)

first, second, third = count_to(1), count_to(2, cell_seconds=45), count_to(3)
"""
SOLUTIONS = {f"answer-93-{number}": f"answer_{number} = {number}" for number in (1, 2, 3)}


def build_lesson(changed: Mapping[str, str], extras: Sequence[str] = ()) -> str:
    """Return the lesson's notebook. `changed` has other sources by cell id."""
    notebook = notebooks.new_notebook()
    notebook.metadata["aurora_lab"] = {"lesson": "93", "extras": list(extras)}

    def add(cell_id: str, role: str, source: str, **mark: str) -> None:
        cell = notebooks.new_code_cell(changed.get(cell_id, source), cell_id)
        cell.metadata["aurora_lab"] = {"id": cell_id, "role": role, **mark}
        notebook.cells.append(cell)

    for number in (1, 2, 3):
        exercise = f"93.{number}"
        notebook.cells.append(notebooks.new_markdown_cell(f"## {number} · Count", f"heading-{number}"))
        add(f"given-{number}", "given", f"given_{number} = 1")
        if number == 1:
            add("prediction-93-1", "prediction", 'lab.predict("93.1", "?")', exercise=exercise)
        add(f"answer-93-{number}", "answer", f"answer_{number} = ...", exercise=exercise)
        add(f"check-93-{number}", "check", f'lab.check("{exercise}")', exercise=exercise)
    add("given-last", "given", "finished = 1")
    return notebooks.dumps(notebook)


def write_course(
    root: Path, settings: str = "", cells: Mapping[str, str] = {}, extras: Sequence[str] = ()
) -> None:
    """Write the lesson. `settings` is added to its checks, and `cells` changes the lesson and its solution."""
    given = {name: source for name, source in cells.items() if name not in SOLUTIONS}
    files = {
        "checks/lesson_93.py": f"{CHECKS}\n{settings}",
        f"lessons/{FILE_NAME}": build_lesson(given, extras),
        f"solutions/{FILE_NAME}": build_lesson({**SOLUTIONS, **cells}, extras),
        "solutions/93_counting.py": "",
    }
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text, encoding="utf-8")
