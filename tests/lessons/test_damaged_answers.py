"""Runs every check on its recorded solution with one thing damaged: a variable, a resource, a log or a query.

No check may crash. Their verdicts are in `expected/damaged_answers.txt`, and each pass needs a reason in
`accepted_damage.txt`.
"""

import math
import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.course.checking.verdicts import CHECK_CRASHED
from aurora_lab.course.exercises import Exercise, load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.region_view import SqlError
from support.course.recordings import SOLUTION, Case, encode, load_case
from support.course.replay import assert_card_is_complete, replay

EMPTY_RESPONSES = {
    **dict.fromkeys(("cluster", "instance", "global_cluster", "alarm", "scalable_target", "subnet_group")),
    **{name: {} for name in ("snapshots", "branches", "parameters", "scaling_policies", "dsql_clusters")},
    **{name: [] for name in ("connections", "scaling_activities", "security_groups", "event_subscriptions")},
    **{name: [] for name in ("blue_green_deployments", "backtracks", "dsql_transactions", "logs")},
}
QUERIES = ("sql", "mysql", "query", "query_dsql")
NO_TABLE = encode(SqlError("42P01", "no such table"))
REASONS = Path(__file__).with_name("accepted_damage.txt")


def distort(value: Any) -> Any:
    """Keep the form of a value, but change each number and string in it."""
    if isinstance(value, dict):
        return {key: distort(item) for key, item in value.items()}
    if isinstance(value, list):
        return list(map(distort, value))
    if isinstance(value, bool):
        return not value
    if isinstance(value, int | float):
        return value * 7 + 3
    return "other" if isinstance(value, str) else value


def scale(value: Any, factor: float) -> Any:
    """Multiply each number in a value. A whole number stays one, and changes by at least 1."""
    if isinstance(value, dict):
        return {key: scale(item, factor) for key, item in value.items()}
    if isinstance(value, list):
        return [scale(item, factor) for item in value]
    if type(value) is int:
        return (math.ceil if factor > 1 else math.floor)(value * factor)
    return value * factor if isinstance(value, float) else value


def damaged_cases(exercise: Exercise) -> Iterator[tuple[str, Case]]:
    solution = load_case(exercise.id, SOLUTION)

    def damage(responses: dict[str, Any], **evidence: Any) -> Case:
        calls = {
            key: [responses[key]] if key in responses else list(old) for key, old in solution.calls.items()
        }
        calls |= {
            key.replace("cluster(", "find_renamed_cluster("): [None] for key in responses if "cluster(" in key
        }
        return replace(solution, calls=calls, evidence=solution.evidence | evidence)

    for name in exercise.variables:
        # The lab produces the trials, and not the learner.
        if (value := solution.evidence.get(name)) is not None and not name.endswith("_trials"):
            yield f"{name} is distorted", damage({}, **{name: distort(value)})
            for factor in (0.9, 1.1):
                if (scaled := scale(value, factor)) != value:
                    yield f"{name} is {factor} times as large", damage({}, **{name: scaled})
            if isinstance(value, list) and len(value) > 1:
                yield f"{name} lacks its last item", damage({}, **{name: value[:-1]})
            yield f"{name} is empty", damage({}, **{name: type(value)()})
            yield (
                f"{name} has another type",
                damage({}, **{name: "a" if isinstance(value, dict | list) else {"a": []}}),
            )
    methods = {key: re.findall(r"(\w+)\(", key)[0] for key in solution.calls}
    for method, empty in EMPTY_RESPONSES.items():
        if keys := [key for key in methods if methods[key] == method]:
            yield f"{method}() finds nothing", damage(dict.fromkeys(keys, empty))
    for number, key in enumerate((key for key in methods if methods[key] in QUERIES), 1):
        yield f"query {number} finds no table", damage({key: NO_TABLE})
        if isinstance(rows := solution.calls[key][-1], list) and len(rows) > 1:
            yield f"query {number} lacks its last row", damage({key: rows[:-1]})
    for key, method in methods.items():
        if method == "events" and len(events := solution.calls[key][-1]) > 1 and isinstance(events, list):
            yield f"{key} has only the first", damage({key: events[:1]})


def assert_passes_have_reasons(lesson: str, passes: list[str]) -> None:
    patterns = [
        rf"{re.escape(exercise)}, ({damage})\b"
        for exercises, damage in re.findall(r"(?m)^ +([\d. ]+): (.+)", REASONS.read_text("utf-8"))
        for exercise in exercises.split()
        if exercise.startswith(f"{lesson}.")
    ]
    unexplained = [line for line in passes if not any(re.match(pattern, line) for pattern in patterns)]
    assert not unexplained, f"Fix the check, or give a reason in {REASONS.name}: {unexplained}"
    unused = [pattern for pattern in patterns if not any(re.match(pattern, line) for line in passes)]
    assert not unused, f"These no longer pass, so remove them from {REASONS.name}: {unused}"


@pytest.mark.extended
@pytest.mark.parametrize("lesson", find_places().lesson_numbers())
def test_check_names_a_mistake_instead_of_crashing(lesson: str, assert_expected) -> None:
    lines = []
    for exercise in load_lesson(find_places().checks_path(lesson)).exercises.values():
        for damage, case in damaged_cases(exercise):
            try:
                verdict = replay(exercise, case)
            except pytest.fail.Exception:
                # The check went on to ask something that the recording can't answer.
                lines.append(f"{exercise.id}, {damage}: (not recorded)")
                continue
            assert verdict.name != CHECK_CRASHED, (damage, verdict)
            assert_card_is_complete(verdict)
            lines.append(f"{exercise.id}, {damage}: {verdict.name or '(passes)'}")
    assert_expected("\n".join(lines))
    assert_passes_have_reasons(lesson, [line for line in lines if line.endswith("(passes)")])
