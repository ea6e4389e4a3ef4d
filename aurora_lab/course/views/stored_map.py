"""Keeps a live map in a notebook's file as a picture, without its widget.

A widget exists only with its kernel. In a notebook opened tomorrow, it would be a line that says "model not found" in
place of the picture.
"""

from __future__ import annotations

from typing import Any

WIDGET_VIEW = "application/vnd.jupyter.widget-view+json"


def forget_widgets(notebook: Any) -> None:
    """Take widget views and widget state out of a notebook; the other forms of an output stay."""
    metadata = notebook.get("metadata")
    if isinstance(metadata, dict):
        metadata.pop("widgets", None)
    for cell in notebook.get("cells") or ():
        for output in cell.get("outputs") or ():
            data = output.get("data")
            # A widget without another form stays: it is not ours, and there would be nothing left.
            if isinstance(data, dict) and "text/html" in data:
                data.pop(WIDGET_VIEW, None)


def before_save(model: dict[str, Any], **_: object) -> None:
    """JupyterLab calls it with what it's about to write. What is on the screen doesn't change."""
    if model.get("type") == "notebook" and isinstance(model.get("content"), dict):
        forget_widgets(model["content"])
