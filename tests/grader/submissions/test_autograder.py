"""Tests of the result files for autograder platforms, which read them only after exit code 0."""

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


def grade_for_platform(graded_class: GradedClass, platform: str, *options: str) -> tuple[int, dict[str, Any]]:
    """Return the exit code, and the result file that the platform reads."""
    result = graded_class.grade("--results-for", platform, *options)
    return result.exit_code, json.loads((graded_class.folder / FILES[platform]).read_text())


@pytest.mark.parametrize("platform", FILES)
def test_unrelated_and_broken_files_do_not_lower_score(tmp_path: Path, platform: str) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("00_start_here.ipynb", 6)
    graded_class.submit("00_start_here-Copy1.ipynb", 2)
    (tmp_path / "class" / "notes.ipynb").write_text("{")
    (tmp_path / "class" / "essay.pdf").write_text("")
    exit_code, report = grade_for_platform(graded_class, platform)
    assert (exit_code, report["score"], len(report["tests"])) == (0, 6, 6 + (platform == CLASSROOM))
    assert "notes.ipynb" in json.dumps(report)
    if platform == CLASSROOM:
        assert report["max-score"] == 6


@pytest.mark.parametrize("platform", FILES)
def test_empty_submission_scores_zero_with_exit_code_0(tmp_path: Path, platform: str) -> None:
    (tmp_path / "class").mkdir()
    exit_code, report = grade_for_platform(GradedClass(tmp_path), platform)
    assert (exit_code, report["score"]) == (0, 0)
    assert "No lesson notebook was found" in json.dumps(report)


def test_score_below_pass_mark_exits_with_1(tmp_path: Path) -> None:
    graded_class = GradedClass(tmp_path)
    graded_class.submit("00_start_here.ipynb", 2)
    assert grade_for_platform(graded_class, CLASSROOM, "--need", "3")[0] == 1
    assert grade_for_platform(graded_class, CLASSROOM, "--need", "2")[0] == 0


@pytest.mark.slow
@pytest.mark.parametrize("platform", FILES)
def test_timeout_on_busy_machine_fails_and_leaves_no_result_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, platform: str
) -> None:
    def too_slow(notebooks: Sequence[Path], _options: GradeOptions) -> BatchResult:
        return BatchResult(
            tuple([replace(each, in_doubt=True) for each in make_results("00", 0)] for _ in notebooks), "", ""
        )

    monkeypatch.setattr(batch, "grade_batch", too_slow)
    (tmp_path / FILES[platform]).write_text("of an earlier run")
    result = GradedClass(tmp_path).grade(
        "--results-for", platform, paths=[str(find_places().notebook_path("00"))]
    )
    assert result.exit_code == 1
    assert "may need more time" in result.output
    assert f"No results were written for {platform}" in result.output
    assert not (tmp_path / FILES[platform]).exists()
