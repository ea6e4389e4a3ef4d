"""Tests the conversion of the learners' notebooks to pages of the site."""

import base64
import json
import re
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.formats.explanations import METADATA_KEY, fold
from aurora_lab.course.places import read_catalog
from aurora_lab.manual.site.lessons import build_lesson_files, link_exercises
from support import ROOT

pytestmark = pytest.mark.extended

LESSONS = ROOT / "lessons"


def prose(text: str, **fields: Any) -> dict[str, Any]:
    return {"cell_type": "markdown", "metadata": {}, "source": text.splitlines(keepends=True), **fields}


def code(text: str, role: str = "given", **fields: Any) -> dict[str, Any]:
    mark = {"role": role} if role == "given" else {"role": role, "exercise": "20.1"}
    return {"cell_type": "code", "metadata": {"aurora_lab": mark}, "source": text, **fields}


def build(folder: Path, *cells: dict[str, Any]) -> dict[str, bytes]:
    """Convert lesson 20 with these cells, and an empty lesson 21."""
    for name, content in (("20_green_tea", [prose("# 20 · Tea"), prose("## Brew"), *cells]), ("21_cake", [])):
        (folder / f"{name}.ipynb").write_text(json.dumps({"metadata": {}, "cells": content}))
    return build_lesson_files(folder, {"1.26"})


def convert(folder: Path, *cells: dict[str, Any]) -> str:
    return build(folder, *cells)["lessons/20-green-tea.md"].decode()


def without_spoilers(page: str) -> str:
    return re.sub(r"^\?\?\? spoiler.*\n(?:(?:    .*)?\n)*", "", page, flags=re.MULTILINE)


def test_instructions_for_running_follow_the_introduction(tmp_path: Path) -> None:
    page = convert(tmp_path)
    assert page.index("# 20 · Tea") < page.index("uv run aurora-lab open 20") < page.index("## Brew")


def test_index_lists_every_notebook(tmp_path: Path) -> None:
    index = build(tmp_path, code("", "check"))["lessons/index.md"].decode()
    assert "| [20 · green tea](20-green-tea.md) | 0 | 1 |\n| [21 · cake](21-cake.md) | 0 | 0 |" in index


def test_attachment_becomes_a_file(tmp_path: Path) -> None:
    attachments = {"pot.png": {"image/png": base64.b64encode(b"picture").decode()}}
    files = build(tmp_path, prose("![A pot from\nlesson 21](attachment:pot.png)", attachments=attachments))
    assert files["lessons/pictures/20/pot.png"] == b"picture"
    assert b"![A pot from\nlesson 21](pictures/20/pot.png)" in files["lessons/20-green-tea.md"]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Try lesson\n21.", "Try lesson\n[21](21-cake.md)."),
        ("Lessons 19, 20 and 21", "Lessons 19, 20 and [21](21-cake.md)"),
        ("[next](21_cake.ipynb#bake)", "[next](21-cake.md#bake)"),
        ("True [1.26].", r"True [\[1.26\]](../reference/facts.md#fact-1-26){ .citation }."),
        (r"\$5", "$5"),
    ],
)
def test_references_are_rewritten(tmp_path: Path, text: str, expected: str) -> None:
    assert f"\n{expected}\n" in convert(tmp_path, prose(text))


@pytest.mark.parametrize(
    "text",
    ["`lesson 21 [1.26]`", "```yaml\n# lesson 21\n\na: [1.26]\n```", "[9.99]", "lesson 21.3", "lesson 210"],
)
def test_code_and_unknown_references_are_unchanged(tmp_path: Path, text: str) -> None:
    assert text in convert(tmp_path, prose(text))


def test_answer_cell_has_a_title_and_its_language(tmp_path: Path) -> None:
    page = convert(tmp_path, code("%%bash\n# Your answer goes here.", "answer"))
    assert '``` { .bash .cell-answer title="Your answer to 20.1" }\n%%bash\n' in page


def test_fence_is_longer_than_the_backticks_in_the_code(tmp_path: Path) -> None:
    assert "\n```\n````\n" in convert(tmp_path, code("# a fence:\n```"))


def test_outputs_and_prediction_cells_are_left_out(tmp_path: Path) -> None:
    outputs = [{"data": {"text/plain": "secret"}}]
    assert "secret" not in convert(tmp_path, code("secret", "prediction"), code("", "check", outputs=outputs))


def test_only_what_the_notebook_covers_is_collapsed(tmp_path: Path) -> None:
    page = convert(
        tmp_path,
        prose("**Predict.** Is it hot?"),
        code("", "prediction"),
        code("sip()"),
        prose(fold("Spoiler one.", "", is_open=False), metadata={"tags": ["result"]}),
        prose("### 20.1 Pour\n\nThe task."),
        code("", "answer"),
        code("", "check"),
        prose(fold("Spoiler two.", "20.1", is_open=False), metadata={METADATA_KEY: "20.1"}),
        prose("Next, a cake.", metadata={"tags": ["lead-in"]}),
    )
    visible = without_spoilers(page)
    assert '??? spoiler "Read this once you have predicted."\n\n    Spoiler one.' in page
    assert '??? spoiler "Explanation of 20.1"\n\n    Spoiler two.' in page
    assert "spoiler" not in visible.lower()
    for text in ("Is it hot?", "sip()", "### 20.1", "The task.", "Next, a cake."):
        assert text in visible


def test_real_lessons_show_all_tasks_and_questions_but_no_solution() -> None:
    files = build_lesson_files(LESSONS, set())
    for entry in read_catalog(LESSONS):
        page = files[f"lessons/{entry.path.stem.replace('_', '-')}.md"].decode()
        visible = without_spoilers(page)
        assert "BEGIN SOLUTION" not in page
        assert "attachment:" not in page
        assert visible.count("**Predict") == page.count("**Predict")
        assert all(f'"Your answer to {exercise}"' in visible for exercise in entry.exercises)


def test_page_has_each_cell_in_order_with_anchors_and_links(tmp_path: Path) -> None:
    (tmp_path / "pictures").mkdir()
    (tmp_path / "pictures/pot.svg").write_text("pot")
    files = build(
        tmp_path,
        prose("Go [home](Home.md), not to [cake](99_cake.ipynb).\n### 20.1 Pour\nIt is **Predict**able.\n"),
        {"cell_type": "code", "metadata": {}, "source": ["pour()\n", "sip()\n"]},
        code("spend()", "real-aws"),
    )
    assert files["lessons/pictures/pot.svg"] == b"pot"
    assert files["lessons/20-green-tea.md"].decode().partition("</button>\n\n")[2].split("\n\n") == [
        "## Brew",
        "Go [home](index.md), not to [cake](99_cake.ipynb).\n### 20.1 Pour { #exercise-20.1 }\nIt is **Predict**able.",
        "``` { .ipython3 .cell-given }\npour()\nsip()\n```",
        '``` { .ipython3 .cell-real-aws title="Optional: runs on AWS and costs money" }\nspend()\n```\n',
    ]


def test_manuals_link_to_an_exercise_leads_to_its_heading_on_the_site() -> None:
    text = "See [20.1](../../lessons/20_green_tea.ipynb)."
    assert link_exercises(text) == "See [20.1](../lessons/20-green-tea.md#exercise-20.1)."
