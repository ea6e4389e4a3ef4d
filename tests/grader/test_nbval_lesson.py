"""Tests running lesson notebooks with `pytest --nbval` and `--nbval-lax`."""

import os
import re
import sys
from pathlib import Path

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import find_places
from aurora_lab.course.shift.submission import build_submission_notebook
from support.commands import run_command

PLACES = find_places()
SOLVED = PLACES.source_path("00").with_suffix(".ipynb")


def run_pytest(folder: Path, *arguments: str | Path) -> tuple[dict[str, str], str]:
    """The outcome of each test by its name, and all that pytest has printed."""
    variables = {
        "AURORA_LAB_HOME": str(folder / "region"),
        "AURORA_LAB_WORKSPACE": str(folder),
        "COLUMNS": "200",
    }
    command = [sys.executable, "-m", "pytest", "-rA", "--color=no", *arguments]
    result = run_command(command, timeout=280, cwd=folder, env={**os.environ, **variables})
    outcomes = re.findall(r"^(PASSED|FAILED|ERROR) (\S+::Cell \d+)", result.stdout, re.MULTILINE)
    return {name: outcome for outcome, name in outcomes}, result.stdout + result.stderr


def save(notebook: notebooks.Notebook, path: Path) -> str:
    path.write_text(notebooks.dumps(notebook), encoding="utf-8")
    return path.name


def failed_cells(outcomes: dict[str, str]) -> list[str]:
    return sorted(name for name, outcome in outcomes.items() if outcome != "PASSED")


def test_nbval_fails_only_check_cells_of_wrong_answers(tmp_path: Path) -> None:
    notebook = notebooks.read(SOLVED)
    wrong = {"answer-00-1": 'version = "9.6"', "answer-00-5": 'who = "nobody"', "answer-00-6": ""}
    for cell in notebook.cells:
        # Also remove the boto3 waiters: the answer to 00.3 must pass without its waiter.
        cell.source = re.sub(r"rds\.get_waiter.*", "", wrong.get(cell.id, cell.source))
    (tmp_path / "Home.md").write_text("mine")
    outcomes, output = run_pytest(tmp_path, "--nbval-lax", save(notebook, tmp_path / "ann.ipynb"))
    ids = [cell.id for cell in notebook.cells if cell.cell_type == "code"]
    assert len(outcomes) == len(ids), output
    assert failed_cells(outcomes) == sorted(f"ann.ipynb::Cell {ids.index(f'check-00-{n}')}" for n in "156"), (
        output
    )
    assert "00.1 Give an answer: not yet" in output
    assert "nobody" in output
    assert "reset --yes" not in output  # it would reset the user's own region
    assert not (tmp_path / "region").exists()
    assert (tmp_path / "Home.md").read_text() == "mine"


@pytest.mark.slow
def test_selected_cell_runs_after_preceding_cells(tmp_path: Path) -> None:
    notebook = notebooks.read(PLACES.notebook_path("00"))  # as it is handed out, with sample cards as outputs
    (answer,) = (cell for cell in notebook.cells if cell.id == "answer-00-1")
    answer.source = 'version = response["DBEngineVersions"][0]["EngineVersion"]'
    check = f"{save(notebook, tmp_path / 'ann.ipynb')}::Cell 4"
    outcomes, output = run_pytest(tmp_path, "--nbval", check, "ann.ipynb::Cell 6")
    assert outcomes == {check: "PASSED", "ann.ipynb::Cell 6": "FAILED"}, output
    assert "Cell 6 - 00.2: a cell above its check failed" in output


@pytest.mark.slow
def test_outputs_are_compared_only_in_non_lessons_and_marked_cells(tmp_path: Path) -> None:
    stale = [notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "old\n"})]
    sources = {
        "other.ipynb": [
            'print("new")',
            "import os\nassert 'AURORA_LAB_SAVED' not in os.environ\nprint('old')",
        ],
        "lesson.ipynb": ['print("new")  # lab.check("00.1")', '# NBVAL_CHECK_OUTPUT\nprint("new")'],
    }
    for name, cells in sources.items():
        notebook = notebooks.new_notebook()
        notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
        for number, source in enumerate(cells):
            notebook.cells.append(cell := notebooks.new_code_cell(source, f"cell-{number}"))
            cell.execution_count, cell.outputs = number + 1, stale
        save(notebook, tmp_path / name)
    outcomes, output = run_pytest(tmp_path, "--nbval", *sources)
    assert len(outcomes) == 4, output
    assert failed_cells(outcomes) == ["lesson.ipynb::Cell 1", "other.ipynb::Cell 0"], output


@pytest.mark.slow
def test_shift_notebook_is_rejected_with_grade_command_hint(tmp_path: Path) -> None:
    _, output = run_pytest(
        tmp_path, "--nbval-lax", save(build_submission_notebook(7), tmp_path / "shift.ipynb")
    )
    assert "Use: aurora-lab grade " in output


@pytest.mark.extended
@pytest.mark.parametrize(
    ("path", "command"),
    [(SOLVED, f"pytest --nbval-lax {SOLVED}"), (PLACES.checks_path("05"), "aurora-lab points 05")],
    ids=["notebook", "checks"],
)
def test_pytest_without_nbval_option_suggests_command(tmp_path: Path, path: Path, command: str) -> None:
    assert command in run_pytest(tmp_path, path)[1]


@pytest.mark.slow
def test_aws_cells_are_skipped_even_if_turned_on(tmp_path: Path) -> None:
    sources = (
        'from aurora_lab import lab  # lab.check("00.1")',
        'lab.use_real_aws("no-such-profile")',
        "%%real_aws\n1 / 0",
        "lab.aws.remove_everything()",
    )
    notebook = notebooks.new_notebook()
    notebook.cells = [notebooks.new_code_cell(source, f"cell-{n}") for n, source in enumerate(sources)]
    _, output = run_pytest(tmp_path, "--nbval-lax", save(notebook, tmp_path / "lesson.ipynb"))
    assert " 1 passed, 3 skipped" in output, output
