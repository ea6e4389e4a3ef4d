"""A pytest plugin that tries slips on a solved notebook. A slip is a small error in a correct answer.

Checks don't change the region, so a slip can be judged on the state that the solution has left, without running a cell.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import Verdict, run_check
from aurora_lab.course.region_view import Document, RegionView
from aurora_lab.grader.items import CellAbortedError, ExerciseItem

OUTPUT_VARIABLE = "AURORA_LAB_TEST_SLIPS"
"""The environment variable with the path of the verdicts' file, which has one JSON object a line."""
CLUSTER_RENAMED, RUN_TWICE = "the cluster was renamed", "the answer is run a second time"


def is_number(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool)


def is_single_line(value: Any) -> bool:
    return isinstance(value, str) and "\n" not in value


def list_of(predicate: Callable[[Any], bool]) -> Callable[[Any], bool]:
    return lambda value: isinstance(value, list) and bool(value) and all(map(predicate, value))


def dictionary_of(predicate: Callable[[Any], bool]) -> Callable[[Any], bool]:
    return lambda value: isinstance(value, dict) and bool(value) and all(map(predicate, value.values()))


def is_name(value: Any) -> bool:
    return is_single_line(value) and len(value.split()) == 1


def is_row(value: Any) -> bool:
    return isinstance(value, list)


def is_dictionary(value: Any) -> bool:
    return isinstance(value, dict) and bool(value)


FORMAT_SLIPS: dict[str, tuple[Callable[[Any], bool], Callable[[Any], Any]]] = {
    "a number in quotes": (is_number, str),
    "a number with a dollar sign": (is_number, lambda value: f"${value:,}"),
    "a number with its unit": (is_number, lambda value: f"{value} min"),
    "a number with a decimal comma": (is_number, lambda value: f"{value:.4f}".replace(".", ",")),
    "a number as psql prints it": (is_number, lambda value: [f" {value}"]),
    "a number in its row": (is_number, lambda value: [[value]]),
    "a name with its line end": (is_name, lambda value: f"{value}\n"),
    "a name as the AWS CLI prints it": (is_name, lambda value: [json.dumps(value)]),
    "a name in its row": (is_name, lambda value: [[value]]),
    "names in one string": (list_of(is_name), ", ".join),
    "names as the AWS CLI prints them": (
        list_of(is_name),
        lambda value: json.dumps(value, indent=4).splitlines(),
    ),
    "names in rows": (list_of(is_name), lambda value: [[element] for element in value]),
    "names in rows as dictionaries": (
        list_of(is_name),
        lambda value: [{"name": element} for element in value],
    ),
    "numbers in quotes": (list_of(is_number), lambda value: list(map(str, value))),
    "numbers in one string": (list_of(is_number), lambda value: ", ".join(map(str, value))),
    "numbers in rows": (list_of(is_number), lambda value: [[element] for element in value]),
    "rows as dictionaries": (
        list_of(is_row),
        lambda value: [dict(zip("abcdefgh", row, strict=False)) for row in value],
    ),
    "a dictionary as pairs": (is_dictionary, lambda value: [list(pair) for pair in value.items()]),
    "a dictionary as JSON": (is_dictionary, json.dumps),
    "amounts in quotes": (dictionary_of(is_number), lambda value: {key: str(value[key]) for key in value}),
    "amounts with their units": (
        dictionary_of(is_number),
        lambda value: {key: f"{value[key]} s" for key in value},
    ),
}
"""Correct values in another format. Each has a predicate for the values it applies to, and a conversion."""


def replace_values(value: Any, constant: int) -> Any:
    """Return a value of the same shape, with the constant in place of every number and string."""
    if isinstance(value, dict):
        return {key: replace_values(item, constant) for key, item in value.items()}
    if isinstance(value, list):
        return [replace_values(item, constant) for item in value]
    return constant if is_number(value) else str(constant) if isinstance(value, str) else value


CONSTANT_SLIPS: dict[str, Callable[[Any], Any]] = {
    "every value is 0": lambda value: replace_values(value, 0),
    "every value is 42": lambda value: replace_values(value, 42),
    "the variables are left empty": lambda value: (
        type(value)() if isinstance(value, str | list | dict) else None
    ),
}
"""Answers that skip the work: each converts all of an exercise's variables. No check may pass them."""


class RenamedClustersView(RegionView):
    """A view of the region as if all its clusters had been renamed."""

    def cluster(self, identifier: str) -> Document | None:  # noqa: ARG002
        return None

    def instances(self, cluster: str) -> dict[str, Document]:  # noqa: ARG002
        return {}

    def find_renamed_cluster(self, identifier: str) -> str | None:
        return super().cluster(identifier) and f"{identifier}-new"


def try_slips(item: ExerciseItem) -> Iterator[tuple[str, str, Verdict]]:
    """Yield each slip, the variable that it was applied to, and the verdict."""
    notebook: Any = item.notebook
    exercise, view = item.exercise, notebook.view
    evidence = notebook.environment.read_evidence(exercise.id)
    for name, value in evidence.items():
        for slip, (applies_to, convert) in FORMAT_SLIPS.items():
            if applies_to(value):
                yield slip, name, run_check(exercise, view, {**evidence, name: convert(value)})
    for slip, convert in CONSTANT_SLIPS.items():
        constants = {name: convert(value) for name, value in evidence.items()}
        if constants != evidence:
            yield slip, "", run_check(exercise, view, constants)
    yield (
        CLUSTER_RENAMED,
        "",
        run_check(exercise, RenamedClustersView(view.info, notebook.region.home.ca_file), evidence),
    )
    with suppress(CellAbortedError):
        notebook.run_cells([*item.block.answer, *item.block.after_answer])
    yield RUN_TWICE, "", notebook.check_exercise(exercise)
    # Mark the exercise as unsolved, because the second run may have broken the region. The grader can then start a
    # new region for the next exercise.
    notebook.first_unsolved = exercise.id


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, None, None]:
    """Try the slips after an exercise has passed."""
    yield
    if isinstance(item, ExerciseItem):
        with Path(os.environ[OUTPUT_VARIABLE]).open("a") as file:
            for slip, variable, verdict in try_slips(item):
                print(json.dumps({"slip": slip, "variable": variable, **verdict.as_dict()}), file=file)
