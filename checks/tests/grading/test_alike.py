"""Copies in a class without a seed are named, and those who wrote the obvious answer are not."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import combinations, product
from pathlib import Path
from random import Random
from string import ascii_lowercase
from uuid import UUID

import pytest

from aurora_lab.course import notebooks
from aurora_lab.course.answers import merge_answers
from aurora_lab.course.lesson_source import strip_solution_markers
from aurora_lab.course.places import find_places
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions import similarity as module
from aurora_lab.grader.submissions.similarity import find_similar_submissions
from support.grader.graded_class import GradedClass, make_results

PLACES = find_places()
WORDS = ["".join(letters) for letters in product(ascii_lowercase, repeat=3)]
Answers = Mapping[str, str]


def solution(lesson: str) -> Answers:
    solved = notebooks.read(PLACES.source_path(lesson).with_suffix(".ipynb"))
    blocks = merge_answers(solved, notebooks.read(PLACES.notebook_path(lesson)))
    return {
        each.exercise: "\n".join(strip_solution_markers(cell.source) for cell in each.answer)
        for each in blocks
    }


SOLVED = solution("05")


def own(seed: object, exercises: Iterable[str] = SOLVED, words: int = 8) -> Answers:
    """The solution, with a line of one's own in some exercises."""
    chance = Random(str(seed))
    added = {name: f"{SOLVED[name]}\n# {' '.join(chance.sample(WORDS, words))} 100" for name in exercises}
    return {**SOLVED, **added}


def found(answers: Mapping[str, Answers], lesson: str = "05") -> list[str]:
    def handed_in(theirs: Answers) -> Submission:
        return Submission(
            "", results=[replace(each, answer=theirs[each.exercise]) for each in make_results(lesson, 0)]
        )

    return find_similar_submissions(
        lesson, [(name, handed_in(theirs)) for name, theirs in answers.items()], {}
    )


@pytest.mark.parametrize("others", [0, 34])
def test_three_that_are_the_same_but_for_numbers_and_layout_are_one_group(others: int) -> None:
    copy = {
        name: text.replace("100", "7").replace('"', "'").replace(", ", ",\n")
        for name, text in own("ann").items()
    }
    rest = {f"other {number}": own(number) for number in range(others)}
    (said,) = found({"Ann": own("ann"), "Bo": copy, "Cy": {**copy, "05.2": ""}, **rest})
    assert said.startswith("Alike in lesson 05: the hand-ins of Ann, Bo and Cy have much the same words")
    assert "in 05.1, 05.2, 05.3" in said


@pytest.mark.parametrize("lesson", PLACES.lesson_numbers())
def test_the_obvious_answers_are_nobodys(lesson: str) -> None:
    assert found(dict.fromkeys(("Ann", "Bo"), solution(lesson)), lesson) == []


def test_what_the_teacher_showed_to_everybody_is_nobodys() -> None:
    assert found({f"learner {number}": own("teacher") for number in range(12)}) == []


def test_the_same_idea_in_two_exercises_is_chance() -> None:
    assert found(dict.fromkeys(("Ann", "Bo"), own("idea", ["05.1", "05.2"], 20))) == []


def test_among_600_only_the_copy_is_found_and_not_all_are_compared_with_all(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Each exercise has a few usual ways, and many that are rare, as in a real class."""
    chance, compared = Random(1), set[tuple[str, str]]()

    def counting(owners: Iterable[str], _two: int) -> Iterator[tuple[str, str]]:
        pairs = list(combinations(owners, 2))
        compared.update(pairs)
        return iter(pairs)

    def honest() -> Answers:
        ways = {name: int(chance.paretovariate(0.5)) for name in SOLVED}
        return {name: own((name, way), [name])[name] for name, way in ways.items()}

    monkeypatch.setattr(module, "combinations", counting)
    answers = {f"learner {number}": honest() for number in range(598)}
    (said,) = found({**answers, "Ann": own("ann"), "Bo": own("ann")})
    assert "of Ann and Bo have" in said
    assert len(compared) < 10 * 600


def test_copies_of_one_file_are_named_whatever_their_answers_but_not_within_a_team(tmp_path: Path) -> None:
    def ran(seed: int, more: str = "") -> str:
        cells = [
            {"id": str(UUID(int=seed)), "outputs": [f"2026-12-01 10:11:12.34567{seed}+00"], "source": more}
        ]
        return json.dumps({"cells": cells})

    taught = GradedClass(tmp_path)
    for name, content in {"ann": ran(1), "bo": ran(1, "7"), "cy": ran(2)}.items():
        taught.submit(f"{name}/work.ipynb", 6, content=content)
    done, file = taught.grade(), tmp_path / "grades" / "alike-00.txt"
    assert done.exit_code == 0
    assert "the hand-ins of ann and bo began as one file" in file.read_text()
    assert file.read_text() in done.output
    assert "ann" not in (tmp_path / "grades" / "feedback" / "bo.html").read_text().split()
    assert (
        "Alike" not in taught.grade_with_roster("Name,Team\nann,1\nbo,1\ncy,2\n", "--teams", "roster.csv")[1]
    )
    assert not file.exists()


def test_names_with_commas_can_be_told_apart() -> None:
    (said,) = found(dict.fromkeys(("Lee, Bo", "Smith, Ann"), own("ann")))
    assert "of “Lee, Bo” and “Smith, Ann” have" in said
