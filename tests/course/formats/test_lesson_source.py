"""Tests how a lesson's source is parsed, and how solutions are stripped from its cells."""

from pathlib import Path

import pytest

from aurora_lab.course.formats.lesson_source import (
    SourceError,
    has_solution,
    read_source,
    strip_solution,
    strip_solution_markers,
)

FRONT_MATTER = """# ---
# jupyter:
#   aurora_lab:
#     lesson: "99"
#     title: A lesson
#     minutes: 10
#     objectives: [see it]
#     when_late: Nothing.
# ---
"""
CELLS = """
# %% [markdown]
# # Words

# %%
first = 1

# %% predict="99.1"
choice = "?"
### BEGIN SOLUTION
choice = "a"
### END SOLUTION

# %% exercise="99.1" language="bash"
# echo before
# ### BEGIN SOLUTION
# echo secret
# ### END SOLUTION

# %% check="99.1"
lab.check("99.1")

# %% tags=["real-aws"]
# %%real_aws
print("costs money")
"""


def write_source(folder: Path, text: str) -> Path:
    path = folder / "99_lesson.py"
    path.write_text(text)
    return path


def test_read_source_parses_front_matter_roles_exercises_and_ids(tmp_path: Path) -> None:
    source = read_source(write_source(tmp_path, FRONT_MATTER + CELLS))
    assert source.front_matter.title == "A lesson"
    assert source.front_matter.objectives == ("see it",)
    assert [(cell.kind, cell.role, cell.exercise) for cell in source.cells] == [
        ("markdown", "given", ""),
        ("code", "given", ""),
        ("code", "prediction", "99.1"),
        ("code", "answer", "99.1"),
        ("code", "check", "99.1"),
        ("code", "real-aws", ""),
    ]
    assert [cell.id for cell in source.cells][2:5] == ["prediction-99-1", "answer-99-1", "check-99-1"]
    assert source.cells[3].source.splitlines()[0] == "%%bash"
    assert source.cells[5].source.splitlines()[0] == "%%real_aws"


def test_cell_id_does_not_depend_on_other_cells(tmp_path: Path) -> None:
    before = read_source(write_source(tmp_path, FRONT_MATTER + CELLS)).cells[1]
    after = read_source(write_source(tmp_path, FRONT_MATTER + "\n# %%\nzeroth = 0\n" + CELLS)).cells[2]
    assert before == after


def test_identical_cells_get_different_ids(tmp_path: Path) -> None:
    twice = FRONT_MATTER + "\n# %%\nlab.map()\n\n# %%\nlab.map()\n"
    ids = [cell.id for cell in read_source(write_source(tmp_path, twice)).cells]
    assert len(set(ids)) == 2


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (CELLS, "front matter"),
        (FRONT_MATTER.replace("minutes: 10", "minutes: soon") + CELLS, "front matter"),
        (
            FRONT_MATTER + '\n# %% exercise="98.1"\n### BEGIN SOLUTION\n### END SOLUTION\n',
            "not an exercise of lesson 99",
        ),
        (FRONT_MATTER + '\n# %% exercise="99.1"\nx = 1\n', "no solution"),
        (FRONT_MATTER + '\n# %% exercise="99.1" check="99.1"\nx = 1\n', "only one of the markers"),
        (FRONT_MATTER + '\n# %% exercise="99.1"\n### END SOLUTION\n### BEGIN SOLUTION\n', "no solution"),
    ],
)
def test_invalid_source_raises_source_error(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(SourceError, match=message):
        read_source(write_source(tmp_path, text))


def test_strip_solution_keeps_surrounding_code() -> None:
    cell = "a = 1\n  ### BEGIN SOLUTION\n  b = 2\n  ### END SOLUTION\nc = 3"
    assert has_solution(cell)
    assert strip_solution(cell) == "a = 1\n  # Your answer goes here.\nc = 3"
    assert strip_solution_markers(cell) == "a = 1\n  b = 2\nc = 3"


@pytest.mark.parametrize(
    ("before", "solved", "expected"),
    [
        ("x = ...", "x = 1", "HERE\nx = ..."),
        ("first()\nx = 1", "x = 2", "first()\nHERE\nx = 1"),
        ("def f(a):\n    return a", "def f(a):\n    return -a", "HERE\ndef f(a):\n    return a"),
        ('x = """\ny = 1\n"""', 'x = """\ny = 2\n"""', 'HERE\nx = """\ny = 1\n"""'),
        ("x, y = ..., ...", "x = 1\ny = 2", "x, y = ..., ...\nHERE"),
        ("x = []", "for y in 1, 2:\n    x.append(y)\nx = x", "x = []\nHERE"),
        ("x = ...\nsession = connect()", "x = ask(session)", "x = ...\nsession = connect()\nHERE"),
    ],
)
def test_answer_placeholder_goes_above_statement_that_solution_replaces(
    before: str, solved: str, expected: str
) -> None:
    cell = f"{before}\n### BEGIN SOLUTION\n{solved}\n### END SOLUTION\nprint(x)"
    assert strip_solution(cell) == expected.replace("HERE", "# Your answer goes here.") + "\nprint(x)"
