"""Tests that the notebooks fold each explanation, and that the other forms of a lesson have its text."""

from aurora_lab.course.formats import explanations, notebooks
from aurora_lab.course.formats.plaintext import notebook_to_text
from aurora_lab.course.places import find_places


def find_explanation(notebook, exercise):
    return next(cell for cell in notebook.cells if cell.metadata.get(explanations.METADATA_KEY) == exercise)


def test_explanation_is_closed_for_learners_open_when_solved_and_plain_as_text():
    learners = notebooks.read(find_places().notebook_path("07"))
    solved = notebooks.read(find_places().solved_notebook_path("07"))
    assert find_explanation(learners, "07.2").source.startswith("<details><summary>")
    assert find_explanation(solved, "07.2").source.startswith("<details open><summary>")
    text = notebook_to_text(learners, "07")
    assert "The connections were still on the writer" in text
    assert "details>" not in text


def test_result_of_a_prediction_is_closed_for_learners():
    cells = notebooks.read(find_places().notebook_path("03")).cells
    (result,) = (cell for cell in cells if "That's a **stale read**" in cell.source)
    assert result.source.startswith(f"<details><summary>{explanations.RESULT_SUMMARY}</summary>")
    assert result.metadata["tags"] == ["result"]


def test_explanation_of_two_cells_has_one_cover():
    explanation = find_explanation(notebooks.read(find_places().notebook_path("04")), "04.11").source
    assert "only when the third node was back" in explanation
    assert "this lesson settles two questions" in explanation
