"""The files that platforms read after their autograder, which they do only where it ends with exit code 0."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.places import find_places
from aurora_lab.grader import batch
from aurora_lab.grader.grade import BatchResult, GradeOptions
from support.grader.graded_class import GradedClass, make_results

CLASSROOM, GRADESCOPE = "classroom50", "gradescope"
FILES = {CLASSROOM: "result.json", GRADESCOPE: "results.json"}


def result(taught: GradedClass, platform: str, *options: str) -> tuple[int, dict[str, Any]]:
    """The exit code, and what the platform reads."""
    done = taught.grade("--results-for", platform, *options)
    return done.exit_code, json.loads((taught.folder / FILES[platform]).read_text())


@pytest.mark.parametrize("platform", FILES)
def test_a_stray_notebook_costs_nothing(tmp_path: Path, platform: str) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("00_start_here.ipynb", 6)
    taught.submit("00_start_here-Copy1.ipynb", 2)
    (tmp_path / "class" / "notes.ipynb").write_text("{")
    (tmp_path / "class" / "essay.pdf").write_text("")
    code, found = result(taught, platform)
    assert (code, found["score"], len(found["tests"])) == (0, 6, 6 + (platform == CLASSROOM))
    assert "notes.ipynb" in json.dumps(found)
    if platform == CLASSROOM:
        assert found["max-score"] == 6


@pytest.mark.parametrize("platform", FILES)
def test_nothing_handed_in_is_no_points_and_no_error(tmp_path: Path, platform: str) -> None:
    (tmp_path / "class").mkdir()
    code, found = result(GradedClass(tmp_path), platform)
    assert (code, found["score"]) == (0, 0)
    assert "There is no notebook of a lesson" in json.dumps(found)


def test_too_few_points_are_an_error_where_they_are_asked_for(tmp_path: Path) -> None:
    taught = GradedClass(tmp_path)
    taught.submit("00_start_here.ipynb", 2)
    assert result(taught, CLASSROOM, "--need", "3")[0] == 1
    assert result(taught, CLASSROOM, "--need", "2")[0] == 0


@pytest.mark.parametrize("platform", FILES)
def test_a_busy_machine_gives_the_platform_no_score(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, platform: str
) -> None:
    def too_slow(notebooks: Sequence[Path], _options: GradeOptions) -> BatchResult:
        return BatchResult(
            tuple([replace(each, in_doubt=True) for each in make_results("00", 0)] for _ in notebooks), "", ""
        )

    monkeypatch.setattr(batch, "grade_batch", too_slow)
    (tmp_path / FILES[platform]).write_text("of an earlier run")
    done = GradedClass(tmp_path).grade(
        "--results-for", platform, paths=[str(find_places().notebook_path("00"))]
    )
    assert done.exit_code == 1
    assert "too busy" in done.output
    assert f"{platform} gets no results" in done.output
    assert not (tmp_path / FILES[platform]).exists()
