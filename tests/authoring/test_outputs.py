"""Tests which outputs of a solved notebook are stored."""

import copy

import pytest

from aurora_lab.authoring.outputs import minimize_plots, scrub_paths, strip_outputs
from aurora_lab.course.formats import notebooks


def test_scrub_paths_removes_local_paths_and_execution_metadata() -> None:
    notebook = notebooks.new_notebook()
    cell = notebooks.new_code_cell("x", "x")
    cell.outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "in /tmp/a b/home/x"})
    ]
    cell.metadata["execution"] = {"iopub.status.busy": "now"}
    notebook.cells = [cell]
    scrub_paths(notebook, {"/tmp/a b/home": "HOME"})
    assert notebook.cells[0].outputs[0].text == "in HOME/x"
    assert "execution" not in notebook.cells[0].metadata


def test_strip_outputs_removes_outputs_and_execution_counts() -> None:
    notebook = notebooks.new_notebook()
    notebook.cells = [notebooks.new_code_cell("x", "x")]
    without_outputs = notebooks.dumps(copy.deepcopy(notebook))
    notebook.cells[0].outputs = [
        notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "12:00"})
    ]
    notebook.cells[0].execution_count = 3
    assert strip_outputs(notebooks.dumps(notebook)) == strip_outputs(without_outputs)


def executed(run, *sources):
    """Return a notebook in which a cell shows a plot if its source says so, and a card otherwise."""
    notebook = notebooks.new_notebook()
    for number, source in enumerate(sources):
        cell = notebooks.new_code_cell(source, f"cell-{number}")
        cell.outputs = [
            notebooks.new_output({"text/html": run} | ({"image/png": run} if "plot" in source else {}))
        ]
        notebook.cells.append(cell)
    return notebook


@pytest.mark.parametrize(
    ("previous_sources", "first_plot", "second_plot"),
    [
        (["plot", "card", "plot"], "old", "old"),
        (["plot", "other card", "plot"], "old", "new"),
        (["other plot", "card", "plot"], "new", "new"),
        (["plot"], "old", "new"),
        ([], "new", "new"),
    ],
)
def test_plots_before_the_first_changed_cell_are_kept_as_one_png(
    tmp_path, previous_sources, first_plot, second_plot
):
    previous = tmp_path / "solved.ipynb"
    if previous_sources:
        previous.write_text(notebooks.dumps(executed("old", *previous_sources)), encoding="utf-8")
    solved = executed("new", "plot", "card", "plot")
    minimize_plots(solved, previous)
    assert [cell.outputs[0].data for cell in solved.cells] == [
        {"image/png": first_plot},
        {"text/html": "new"},
        {"image/png": second_plot},
    ]
