"""Tests of copy detection: similar submissions are reported, but obvious answers aren't."""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import combinations, product
from pathlib import Path
from random import Random
from string import ascii_lowercase
from uuid import UUID

import pytest

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.answers import merge_answers
from aurora_lab.course.formats.lesson_source import strip_solution_markers
from aurora_lab.course.places import find_places
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import similarity
from aurora_lab.grader.submissions.similarity import find_similar_submissions, find_solution_copies
from support.fakes.script import patch_imports
from support.grader.graded_class import GradedClass, make_results

pytestmark = pytest.mark.extended

PLACES = find_places()
WORDS = ["".join(letters) for letters in product(ascii_lowercase, repeat=3)]
Answers = Mapping[str, str]


def read_solution(lesson: str) -> Answers:
    solved = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    blocks = merge_answers(solved, notebooks.read(PLACES.notebook_path(lesson)))
    return {
        each.exercise: "\n".join(strip_solution_markers(cell.source) for cell in each.answer)
        for each in blocks
    }


SOLVED = read_solution("05")


def personal_answers(seed: object, exercises: Iterable[str] = SOLVED, words: int = 8) -> Answers:
    """Return the solution with a comment of random words added to some exercises."""
    rng = Random(str(seed))
    added = {name: f"{SOLVED[name]}\n# {' '.join(rng.sample(WORDS, words))} 100" for name in exercises}
    return {**SOLVED, **added}


def similarity_warnings(answers: Mapping[str, Answers], lesson: str = "05") -> list[str]:
    def make_submission(learner_answers: Answers) -> Submission:
        return Submission(
            "",
            results=[
                replace(each, answer=learner_answers[each.exercise]) for each in make_results(lesson, 0)
            ],
        )

    submissions = [(name, make_submission(learner_answers)) for name, learner_answers in answers.items()]
    return list(find_similar_submissions(lesson, submissions, {}))


@pytest.mark.parametrize("honest_count", [0, 34])
def test_copies_differing_in_numbers_and_layout_are_reported_as_one_group(honest_count: int) -> None:
    copy = {
        name: text.replace("100", "7").replace('"', "'").replace(", ", ",\n")
        for name, text in personal_answers("ann").items()
    }
    honest = {f"other {number}": personal_answers(number) for number in range(honest_count)}
    (warning,) = similarity_warnings(
        {"Ann": personal_answers("ann"), "Bo": copy, "Cy": {**copy, "05.2": ""}, **honest}
    )
    assert warning.startswith(
        "Similar work in lesson 05: the submissions of Ann, Bo and Cy have unusually similar"
    )
    assert "in 05.1, 05.2, 05.3" in warning


@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_identical_model_solutions_are_not_reported(lesson: str) -> None:
    assert similarity_warnings(dict.fromkeys(("Ann", "Bo"), read_solution(lesson)), lesson) == []


def test_answers_shared_by_whole_class_are_not_reported() -> None:
    assert (
        similarity_warnings({f"learner {number}": personal_answers("teacher") for number in range(12)}) == []
    )


def test_match_in_only_two_exercises_is_not_reported() -> None:
    assert (
        similarity_warnings(dict.fromkeys(("Ann", "Bo"), personal_answers("idea", ["05.1", "05.2"], 20)))
        == []
    )


def test_large_class_finds_only_copied_pair_without_comparing_all_pairs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """As in a real class, each exercise has a few common answers and many rare ones."""
    rng, compared = Random(1), set[tuple[str, str]]()

    def recording_combinations(owners: Iterable[str], _two: int) -> Iterator[tuple[str, str]]:
        pairs = list(combinations(owners, 2))
        compared.update(pairs)
        return iter(pairs)

    def honest_answers() -> Answers:
        variants = {name: int(rng.paretovariate(0.5)) for name in SOLVED}
        return {name: personal_answers((name, variant), [name])[name] for name, variant in variants.items()}

    patch_imports(monkeypatch, similarity, combinations=recording_combinations)
    answers = {f"learner {number}": honest_answers() for number in range(598)}
    (warning,) = similarity_warnings(
        {**answers, "Ann": personal_answers("ann"), "Bo": personal_answers("ann")}
    )
    assert "of Ann and Bo have" in warning
    assert len(compared) < 10 * 600


def test_copies_of_one_notebook_file_are_reported_except_within_team(tmp_path: Path) -> None:
    def executed_notebook(seed: int, source: str = "") -> str:
        cells = [
            {"id": str(UUID(int=seed)), "outputs": [f"2026-12-01 10:11:12.34567{seed}+00"], "source": source}
        ]
        return json.dumps({"cells": cells})

    graded_class = GradedClass(tmp_path)
    for name, content in {
        "ann": executed_notebook(1),
        "bo": executed_notebook(1, "7"),
        "cy": executed_notebook(2),
    }.items():
        graded_class.submit(f"{name}/work.ipynb", 6, content=content)
    result, file = graded_class.grade(), tmp_path / "grades" / "alike-00.txt"
    assert result.exit_code == 0
    assert "the submissions of ann and bo come from the same file" in file.read_text()
    assert file.read_text() in result.output
    # A run without the files can't compare them, and keeps the findings.
    for paths in (["class"], []):
        graded_class.grade("--lesson", "00", paths=paths)
        summary = graded_class.read_report("grades.md")
        assert (
            "| ann | 00 | 6 of 6, see Similar work |\n| bo | 00 | 6 of 6, see Similar work |\n| cy | 00 | 6 of 6 |"
            in summary
        )
        assert "## Similar work\n\n- Similar work in lesson 00: the submissions of ann and bo come" in summary
    assert "ann" not in (tmp_path / "grades" / "feedback" / "bo.html").read_text().split()
    assert (
        "Similar work"
        not in graded_class.grade_with_roster("Name,Team\nann,1\nbo,1\ncy,2\n", "--teams", "roster.csv")[1]
    )
    assert not file.exists()
    assert "Similar work" not in graded_class.read_report("grades.md")


def test_copied_solutions_are_flagged_beside_the_mark_of_each_team_member(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    graded_class = GradedClass(tmp_path)
    with monkeypatch.context() as patch:
        results = [replace(each, answer="### BEGIN SOLUTION") for each in make_results("00", 6)]
        patch.setattr("support.grader.graded_class.make_results", lambda *_: results)
        graded_class.submit("ann/work.ipynb", 6)
    graded_class.submit("cy/work.ipynb", 6)
    graded_class.grade_with_roster("Name,Team\nann,red\nbo,red\ncy,blue\n", "--teams", "roster.csv")
    summary = graded_class.read_report("grades.md")
    flagged = [line.split()[1] for line in summary.splitlines() if "see Similar work" in line]
    assert flagged == ["ann", "bo"]
    assert (
        "- Copied solutions in lesson 00: the submission of red has the solved notebook's markers" in summary
    )


def test_warning_quotes_learner_names_that_contain_commas() -> None:
    (warning,) = similarity_warnings(dict.fromkeys(("Lee, Bo", "Smith, Ann"), personal_answers("ann")))
    assert "of “Lee, Bo” and “Smith, Ann” have" in warning


@pytest.mark.parametrize(
    ("changed", "solved", "finding"),
    [
        ({}, 6, "has the course's solutions line for line in 05.1, 05.2, 05.3,"),
        ({"05.2": "### BEGIN SOLUTION\nmine"}, 6, "has the solved notebook's markers in 05.2."),
        ({"05.2": "mine"}, 6, ""),
        ({}, 2, ""),
    ],
)
def test_copy_of_the_courses_solutions_gets_one_line(changed: Answers, solved: int, finding: str) -> None:
    results = [
        replace(each, answer={**SOLVED, **changed}[each.exercise]) for each in make_results("05", solved)
    ]
    lines = find_solution_copies("05", [("Ann", Submission("", results=results))] * 2)
    assert [f"the submission of Ann {finding}" in line for line in lines] == [True] * bool(finding)
