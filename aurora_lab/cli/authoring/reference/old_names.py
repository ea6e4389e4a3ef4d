"""The page of the old names of `lab` and of the objects that it returns."""

from __future__ import annotations

from collections.abc import Iterator

from aurora_lab.cli.authoring.reference.lab import RESULT_CLASSES
from aurora_lab.compat.cluster_methods import RENAMED_METHODS, SCENARIO_METHODS
from aurora_lab.compat.hook import find_old_names
from aurora_lab.course.lab import Lab
from aurora_lab.course.real_aws.api import RealAws


def render() -> Iterator[str]:
    yield "# Old names"
    yield "These names keep working as aliases. [The `lab` API](lab.md) describes the current ones."
    rows = (f"| `{old}` | `{new}` |" for old, new in sorted(_find_names()))
    yield "\n".join(["| old name | current name |", "|---|---|", *rows])


def _find_names() -> Iterator[tuple[str, str]]:
    for cls, receiver in {Lab: "lab", RealAws: "lab.aws", **RESULT_CLASSES}.items():
        for old, new in find_old_names(cls).items():
            yield f"{receiver}.{old}", f"{receiver}.{new}"
    for old, new in RENAMED_METHODS.items():
        yield f"cluster.{old}", f"cluster.{new}"
    for scenario, methods in SCENARIO_METHODS.items():
        for old, new in methods.items():
            yield f"cluster.{old}", f"{scenario.partition(':')[2]}(cluster).{new}"
