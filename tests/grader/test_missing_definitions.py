"""Tests which definitions from elsewhere in a notebook the grader runs before an answer."""

import pytest

from aurora_lab.course.formats.answers import CodeCell, ExerciseBlock
from aurora_lab.grader.missing_definitions import add_missing_definitions

ELSEWHERE = [
    "this isn't Python",
    "!ls \\\n  -l\nimport math\nimport json",
    "def area(radius):\n    return math.pi * radius**2",
    "import pickle as json",
    "def print(text): pass",
    "radius = 3",
]


def block(exercise: str, **sources: str) -> ExerciseBlock:
    return ExerciseBlock(
        exercise, **{place: [CodeCell(text, "given", "")] for place, text in sources.items()}
    )


def add_definitions(*blocks: ExerciseBlock) -> dict[str, list[str]]:
    """Return the first line of each statement that was added, by exercise."""
    add_missing_definitions(blocks, ELSEWHERE)
    return {
        cell.exercise: [
            line[4:] for line in cell.source.splitlines() if line[:4].isspace() and line[4] != " "
        ]
        for item in blocks
        for cell in item.before_answer
        if cell.role == "answer"
    }


@pytest.mark.parametrize(
    ("sources", "added"),
    [
        ({"answer": "print(area(2))"}, ["import math", "def area(radius):"]),
        ({"answer": "files = !ls\n%time 1\njson.dumps(files)"}, ["import json"]),
        ({"retry_cells": "json.dumps(1)"}, ["import json"]),
        ({"answer": "json.dumps(1)", "below_check": "import json"}, ["import json"]),
        ({"answer": "area(2)", "before_answer": "import math"}, ["def area(radius):"]),
        ({"answer": "json", "before_answer": "json isn't parsed"}, []),
        ({"answer": "for json in (): print(json, unknown)"}, []),
        ({"answer": "lambda json: json"}, []),
        ({"answer": "class json: pass\njson()"}, []),
        ({"answer": "%%bash\njson"}, []),
        ({"answer": "%%drill\njson"}, []),
        ({"answer": "json".ljust(10_000)}, ["import json"]),
        ({"answer": "json".ljust(10_001)}, []),
    ],
)
def test_answer_gets_only_what_it_reads_and_no_earlier_cell_defines(sources, added):
    assert add_definitions(block("01.1", **sources)) == ({"01.1": added} if added else {})


def test_later_answers_keep_the_names_of_earlier_ones_and_of_the_cells_below_their_checks():
    first = block("01.1", answer="json.dumps(1)", below_check="import math")
    assert add_definitions(first, block("01.2", answer="print(json, math, area)")) == {
        "01.1": ["import json"],
        "01.2": ["def area(radius):"],
    }


def test_added_cell_leaves_a_name_of_the_solved_lesson_alone():
    exercise = block("01.1", answer="area(radius)")
    add_definitions(exercise)
    variables = {"radius": 1}
    exec(exercise.before_answer[0].source, variables)
    assert variables["area"](variables["radius"]) == pytest.approx(3.14159)
