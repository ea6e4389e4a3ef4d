"""Reads and validates a `course.toml`. docs/reference/course-file.md describes it.

The dataclasses are the schema. In `Annotated[TYPE, PATTERN, DESCRIPTION]`, the value must match the pattern, and the
error message has the description.
"""

import re
import tomllib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, fields, is_dataclass, replace
from functools import lru_cache
from typing import Annotated, Any, get_args, get_origin

from aurora_lab.course.learning_paths import LearningPath, LessonNumber, Title

PathId = Annotated[str, "[a-z][a-z0-9-]*", "named with lowercase letters, digits and hyphens"]


@dataclass(frozen=True, slots=True)
class Course:
    title: Title
    builtin_lessons: Sequence[LessonNumber] = ()
    """The lessons that it takes from the installed package."""
    paths: Mapping[PathId, LearningPath] = field(default_factory=dict)
    closing_slides: Sequence[str] = ()
    """Markdown, for the end of a workshop."""
    talk_minutes: Mapping[LessonNumber, Annotated[int, r"\d\d?", "a whole number of minutes"]] = field(
        default_factory=dict
    )

    def validate(self, own: Collection[str], builtin: Collection[str]) -> None:
        """Raise ValueError unless all references are to these lessons and to the course's paths."""
        _require_known("builtin_lessons", self.builtin_lessons, builtin)
        if clashes := set(own).intersection(self.builtin_lessons):
            raise ValueError(
                f"builtin_lessons has {min(clashes)}, which is also the number of one of your own lessons. Give "
                "yours a number from 50 to 98, or take ours out of the list"
            )
        lessons = {*own, *self.builtin_lessons}
        _require_known("talk_minutes", self.talk_minutes, lessons)
        for path in self.paths.values():
            key = f"paths.{path.id}"
            if path.pass_rule and path.pass_rule.on_call and "99" in own:
                raise ValueError("in the grades, 99 is the night on call. Give your lesson 99 another number")
            _require_known(f"{key}.lessons", path.lessons, lessons)
            _require_known(f"{key}.alternatives", path.alternatives, path.lessons)
            _require_known(f"{key}.alternatives", path.alternatives.values(), lessons - {*path.lessons})
            _require_known(f"{key}.continues_with", filter(None, [path.continues_with]), self.paths)
            on_path = path.lessons or lessons
            _require_known(f"{key}.agenda.optional", path.agenda.optional if path.agenda else (), on_path)
            _require_known(f"{key}.figures", (figure.exercise[:2] for figure in path.figures), on_path)

    def narrow(self, lessons: set[str]) -> Course:
        """Return the course with only the paths and alternatives that these lessons allow."""
        paths = {
            name: replace(path, alternatives={a: b for a, b in path.alternatives.items() if b in lessons})
            for name, path in self.paths.items()
            if lessons.issuperset(path.lessons)
        }
        return replace(self, builtin_lessons=(), paths=paths)


@lru_cache(8)
def parse_course(content: bytes) -> Course:
    """Raise ValueError, whose message has no final period."""
    course: Course = _convert(Course, tomllib.loads(content.decode("utf-8-sig")), "")
    return course


def _convert(kind: Any, value: Any, key: str) -> Any:
    """Return a value from TOML as an instance of `kind`. `key` is its dotted name."""
    origin, args = get_origin(kind), get_args(kind)
    if type(None) in args:
        return _convert(args[0], value, key)
    if origin is Sequence:
        _require(isinstance(value, list), key, "a list in square brackets")
        items = tuple(_convert(args[0], item, f"each of {key}") for item in value)
        _require(len(set(items)) == len(items), key, "a list that has nothing twice")
        # It would mean all lessons.
        _require(items or not key.endswith(".lessons"), key, "a list that isn't empty, or be left out")
        return items
    if origin is Mapping or is_dataclass(kind):
        _require(isinstance(value, dict), key, "a table")
        if not origin:
            return _convert_table(kind, value, key)
        return {
            _convert(args[0], name, f"{key}.{name}"): _convert(args[1], item, f"{key}.{name}")
            for name, item in value.items()
        }
    base, pattern, description = args or (str, "(?s).*", "text in quotes")
    _require(type(value) is base and re.fullmatch(pattern, str(value)), key, f"{description}, not {value!r}")
    return value


def _convert_table(kind: Any, table: Mapping[str, Any], key: str) -> Any:
    values = {"id": key.removeprefix("paths.")} if kind is LearningPath else {}
    settings = {each.name: each for each in fields(kind) if each.name not in values}
    _require_known(key or "the top level", table, settings)
    for name, setting in settings.items():
        dotted = f"{key}.{name}".lstrip(".")
        if name in table:
            values[name] = _convert(setting.type, table[name], dotted)
        else:  # Without a default, both are MISSING.
            _require(setting.default != setting.default_factory, dotted, "set")
    return kind(**values)


def _require(condition: object, key: str, expected: str) -> None:
    if not condition:
        raise ValueError(f"{key} must be {expected}")


def _require_known(key: str, names: Iterable[str], known: Collection[str]) -> None:
    for name in names:
        if name not in known:
            raise ValueError(
                f"{key} has the unknown {name!r}. It can have: {', '.join(sorted(known)) or 'none'}"
            )
