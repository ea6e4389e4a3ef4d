"""Keeps advice true in every editor. Running an answer again undoes its last run in some, and not in others.

So checks only say what to correct, and the failed card says how to retry (`course/display/retry_advice.py`).
"""

import ast
import re

import pytest

from aurora_lab.course.places import find_places
from support.course.lesson_sources import load_source

pytestmark = pytest.mark.extended

PLACES = find_places()
LESSONS = PLACES.lesson_numbers()
RERUN = (
    r"\brerun (it|the|your|this)\b"
    r"|\brun (it|both|(the|this|that|your|its) (whole )?(answer|cell|answer cell))( and the plan[a-z ]*)? again"
    r"|then your answer again"
)
ASSUMES_NO_UNDO = (
    r"don't repeat|(only the )?steps that are missing|can't be (done|created) twice|safe to repeat"
    r"|ignore (the|their|that|`\w+`) ?(error|if)|(earlier|previous) attempt|in case you (retry|run)"
    r"|start the incident again|to start over, run"
)


def prose_of(tree):
    """Yield the strings of a check. A wrong answer's code and the docstrings aren't advice."""
    for field, value in ast.iter_fields(tree):
        for child in value if isinstance(value, list) else [value]:
            if isinstance(child, ast.Constant) and isinstance(child.value, str):
                if not (isinstance(tree, ast.Expr) and field == "value"):
                    yield child.value
            elif isinstance(child, ast.AST):
                yield from prose_of(child)


def find_advice(pattern, texts):
    return [text for text in texts if re.search(pattern, " ".join(text.split()), re.IGNORECASE)]


@pytest.mark.parametrize("number", LESSONS)
def test_checks_say_only_what_to_correct(number):
    files = [*PLACES.shared_check_files(), *PLACES.check_files(number)]
    trees = [ast.parse(file.read_text(encoding="utf-8")) for file in files if file.suffix == ".py"]
    texts = [text for tree in trees for text in prose_of(tree)]
    assert len(texts) > 100
    assert find_advice(f"{RERUN}|{ASSUMES_NO_UNDO}", texts) == []


@pytest.mark.parametrize("number", LESSONS)
def test_lessons_leave_cleaning_up_after_an_attempt_to_the_lab(number):
    assert find_advice(ASSUMES_NO_UNDO, (cell.source for cell in load_source(number).cells)) == []


@pytest.mark.parametrize(
    "advice",
    [
        "Add the missing notes, and run the cell again.",
        "Then run your answer cell and the plan below it again.",
        "Don't repeat the failover.",
        "Run only the steps that are missing.",
        "Ignore the error that the cluster exists.",
    ],
)
def test_advice_that_depends_on_the_editor_is_found(advice):
    texts = prose_of(ast.parse(f'Mistake("name", explanation=f"{{seen}} {advice}")'))
    assert find_advice(f"{RERUN}|{ASSUMES_NO_UNDO}", texts) == [f" {advice}"]
