"""Saves a live map in a notebook's file as a picture, without its widget.

A widget exists only as long as its kernel. In a notebook that is opened later, it would show "model not found"
instead of the picture.
"""

from typing import Any

from aurora_lab.common.type_aliases import Document

WIDGET_VIEW_MIME_TYPE = "application/vnd.jupyter.widget-view+json"


def strip_widgets(notebook: Any) -> None:
    """Remove widget views and widget state from a notebook. An output's other MIME types are kept."""
    metadata = notebook.get("metadata")
    if isinstance(metadata, dict):
        metadata.pop("widgets", None)
    for cell in notebook.get("cells") or ():
        for output in cell.get("outputs") or ():
            data = output.get("data")
            # Keep a widget that has no HTML form. It isn't the lab's, and its output would be empty.
            if isinstance(data, dict) and "text/html" in data:
                data.pop(WIDGET_VIEW_MIME_TYPE, None)


def before_save(model: Document, **_: object) -> None:
    """JupyterLab's pre-save hook. It strips widgets from the saved file, and doesn't affect the screen."""
    if model.get("type") == "notebook" and isinstance(model.get("content"), dict):
        strip_widgets(model["content"])
