"""Tests the hook that removes widget state from a notebook before it is saved."""

from typing import Any

from aurora_lab.course.views.stored_map import WIDGET_VIEW_MIME_TYPE, before_save


def notebook_with_output(**data: Any) -> dict[str, Any]:
    output = {"output_type": "display_data", "metadata": {}, "data": data}
    cells = [{"cell_type": "code", "outputs": [output]}, {"cell_type": "markdown", "source": ""}]
    return {"cells": cells, "metadata": {"widgets": {"state": {}}, "kernelspec": {"name": "python3"}}}


def test_before_save_keeps_map_picture_and_drops_widget_state() -> None:
    content = notebook_with_output(
        **{WIDGET_VIEW_MIME_TYPE: {"model_id": "x"}, "text/html": "<img>", "text/plain": "map"}
    )
    before_save(model={"type": "notebook", "content": content}, path="x.ipynb", contents_manager=None)
    assert content["cells"][0]["outputs"][0]["data"] == {"text/html": "<img>", "text/plain": "map"}
    assert content["metadata"] == {"kernelspec": {"name": "python3"}}


def test_before_save_ignores_widgets_without_html_and_non_notebooks() -> None:
    content = notebook_with_output(**{WIDGET_VIEW_MIME_TYPE: {"model_id": "x"}, "text/plain": "A()"})
    before_save({"type": "notebook", "content": content})
    assert WIDGET_VIEW_MIME_TYPE in content["cells"][0]["outputs"][0]["data"]
    for model in ({"type": "file", "content": "text"}, {"type": "directory", "content": None}):
        before_save(dict(model))
