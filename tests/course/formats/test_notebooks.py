"""Tests that a file that is no usable notebook gets an error that says why."""

import json

import pytest

from aurora_lab.course.formats import notebooks


def notebook_with(cells: list[object], **fields: object) -> bytes:
    return json.dumps({"nbformat": 4, "nbformat_minor": 4, "metadata": {}, "cells": cells, **fields}).encode()


CELL = {"cell_type": "markdown", "metadata": {}, "source": "a\r\nb"}


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"x" * 1001, "is larger than"),
        (b"x" * 1000, "is not a notebook"),
        (notebook_with([CELL] * 3), "has more than 2 cells"),
        (b'{"a": "\xff"}', "cannot be read"),
    ],
    ids=["too large", "not JSON", "too many cells", "not UTF-8"],
)
def test_unusable_file_is_refused(monkeypatch, tmp_path, content: bytes, message: str) -> None:
    monkeypatch.setattr(notebooks, "MAX_NOTEBOOK_BYTES", 1000)
    monkeypatch.setattr(notebooks, "MAX_CELLS", 2)
    (tmp_path / "mine.ipynb").write_bytes(content)
    with pytest.raises(notebooks.NotebookError, match=f"mine.ipynb {message}"):
        notebooks.read(tmp_path / "mine.ipynb")


def test_notebook_at_the_limit_of_cells_is_read_with_unix_newlines(monkeypatch, tmp_path) -> None:
    monkeypatch.setattr(notebooks, "MAX_CELLS", 2)
    (tmp_path / "mine.ipynb").write_bytes(notebook_with([CELL] * 2))
    assert [cell.source for cell in notebooks.read(tmp_path / "mine.ipynb").cells] == ["a\nb", "a\nb"]
