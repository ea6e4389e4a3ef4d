"""Reads `submission_metadata.yml`, which says whose work each folder of Gradescope's export holds.

submission_4711:
  :submitters:
  - :name: Ann Smith
    :sid: '0042'
    :email: ann@example.org
  :created_at: 2026-12-01 18:00:00.000000000 -08:00
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import IO, Any

import yaml

METADATA_FILE = "submission_metadata.yml"
MAX_DEPTH = 100


@dataclass(slots=True)
class GradescopeSubmission:
    folder: str
    submitters: list[dict[str, str]]
    """The `name`, `sid` and `email` of each member. A group has several."""
    created_at: datetime | None


def read_metadata(stream: IO[bytes]) -> dict[str, GradescopeSubmission]:
    """Return the submissions by folder name. Raise ValueError."""
    submitters: dict[str, dict[str, dict[str, str]]] = {}
    times: dict[str, datetime] = {}
    try:
        for path, value in _scalars(stream):
            match path:
                case [folder, "submitters", number, key]:
                    submitters.setdefault(folder, {}).setdefault(number, {})[key] = value
                case [folder, "created_at"]:
                    with suppress(ValueError):
                        times[folder] = datetime.fromisoformat("".join(value.rsplit(" ", 1))).astimezone()
    except yaml.YAMLError as error:
        raise ValueError(" ".join(str(error).split())) from error
    return {
        folder: GradescopeSubmission(folder, list(members.values()), times.get(folder))
        for folder, members in submitters.items()
    }


def _scalars(stream: IO[bytes]) -> Iterator[tuple[list[str], str]]:
    """Yield each value as text, with the keys and list indexes that lead to it.

    The file also holds the autograder's output for every earlier attempt, and Ruby's tags, so it isn't loaded whole.
    """
    path: list[str] = []
    containers: list[list[Any]] = []  # whether it is a mapping, and how many nodes it has had
    for event in yaml.parse(stream, Loader=getattr(yaml, "CBaseLoader", yaml.BaseLoader)):
        if isinstance(event, yaml.CollectionEndEvent):
            del containers[-1], path[-1]
        if not isinstance(event, yaml.NodeEvent):
            continue
        if containers:
            is_mapping, count = containers[-1]
            containers[-1][1] += 1
            if not is_mapping:
                path[-1] = str(count)
            elif count % 2 == 0:
                path[-1] = getattr(event, "value", "").removeprefix(":")
            elif isinstance(event, yaml.ScalarEvent):
                yield path, event.value
        if isinstance(event, yaml.CollectionStartEvent):
            if len(containers) == MAX_DEPTH:
                raise ValueError("it is nested too deeply")
            containers.append([isinstance(event, yaml.MappingStartEvent), 0])
            path.append("")
