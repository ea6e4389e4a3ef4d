"""Tests how the slides that explain a lesson's ideas are read."""

import pytest

from aurora_lab.authoring.ideas import Idea, read_ideas, read_late_advice, read_wording
from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.lesson_source import SourceError
from support.course.tea_lesson import create_tea_lesson


def write_solved_notebook(source):
    """Exercise 20.1 has two plots before its check, and there is a third after it."""
    notebook = notebooks.new_notebook()
    notebook.cells.append(notebooks.new_markdown_cell("Tea", "title"))
    for number, (role, plot) in enumerate(
        [("given", "first"), ("answer", "last\n"), ("check", ""), ("given", "late")]
    ):
        cell = notebooks.new_code_cell("", f"cell-{number}")
        cell.metadata["aurora_lab"] = {"role": role, "exercise": "20.1"}
        text = notebooks.from_dict({"output_type": "stream", "name": "stdout", "text": "done"})
        cell.outputs = [notebooks.new_output({"image/png": plot}), text]
        notebook.cells.append(cell)
    source.path.with_suffix(".ipynb").write_text(notebooks.dumps(notebook), encoding="utf-8")


@pytest.mark.parametrize(("target", "data"), [("pot.png", "cG90"), ("plot:20.1", "last")])
def test_picture_is_embedded_and_taken_out_of_the_text(tmp_path, target, data):
    source, _ = create_tea_lesson(
        tmp_path, f'\ufeff## End: Pot \n![a "pot"]({target})\n> Show it.\nIt is round.\n'
    )
    (tmp_path / "slides/pot.png").write_bytes(b"pot")
    write_solved_notebook(source)
    picture = f'<img alt="a &quot;pot&quot;" src="data:image/png;base64,{data}">'
    assert read_ideas(source) == [Idea("End", "Pot", "It is round.", "Show it.", picture)]


@pytest.mark.parametrize(
    "targets", ["pot.png pot.png", "20.md", "plot:20.2", "text.json", "list.json", "empty.json"]
)
def test_second_or_unusable_picture_is_refused(tmp_path, targets):
    source, _ = create_tea_lesson(
        tmp_path, "## End: Pot\n" + "".join(f"![]({name})" for name in targets.split())
    )
    for name, content in {
        "pot.png": "pot",
        "text.json": "tea",
        "list.json": "[]",
        "empty.json": "{}",
    }.items():
        (tmp_path / "slides" / name).write_text(content)
    write_solved_notebook(source)
    with pytest.raises(SourceError, match=r"20\.md: the slide “Pot” can have one picture"):
        read_ideas(source)


def test_slides_are_optional_but_must_be_utf_8(tmp_path):
    source, _ = create_tea_lesson(tmp_path)
    (tmp_path / "slides/20.md").write_text("## End: Thé", encoding="latin-1")
    with pytest.raises(SourceError, match="isn't UTF-8"):
        read_ideas(source)
    (tmp_path / "slides/20.md").unlink()
    assert (read_ideas(source), read_wording(source), read_late_advice(source)) == ([], {}, "")


def test_wording_is_no_slide_and_needs_a_cell_of_its_kind(tmp_path):
    source, _ = create_tea_lesson(tmp_path, "## Task 20.2\nPour slowly.\n\n## Question 20.1\nHot?\n")
    assert read_wording(source) == {("Task", "20.2"): "Pour slowly.", ("Question", "20.1"): "Hot?"}
    assert read_ideas(source) == []
    create_tea_lesson(tmp_path, "## Question 20.2\nHot?\n")
    with pytest.raises(SourceError, match=r"has no question 20\.2"):
        read_wording(source)
