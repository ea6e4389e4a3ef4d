"""Validates a request's parameters against the service model. The codecs format the error messages."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

lazy from botocore.model import Shape

from aurora_lab.common.type_aliases import Document

ParamPath = tuple[str | int, ...]
"""The member names and 1-based list positions that lead to a nested parameter."""
MAX_LISTED_ENUM_VALUES = 40
"""A message lists at most this many allowed values, because no AWS message lists hundreds."""

JAVA_CHARACTER_CLASSES = {r"\p{Print}": "[ -~]", r"\p{ASCII}": r"[\x00-\x7f]", r"\p{Alnum}": "[0-9A-Za-z]"}
NESTED_REPETITION = re.compile(r"\(\?:(-\?)(\[[a-zA-Z0-9-]*\])\+\)")
SURROGATE_PAIR = re.compile(r"\\u([Dd][89ABab][0-9A-Fa-f]{2})\\u([Dd][C-Fc-f][0-9A-Fa-f]{2})")


@dataclass(frozen=True, slots=True)
class ParamViolation:
    """One parameter that violates a constraint of the model."""

    path: ParamPath
    rule: str
    """`required`, `type`, `range`, `length`, `enum`, `pattern`, `union`, `marker`."""
    value: Any = None
    expected: str = ""
    """The valid values, as a description (`type`), a list (`enum`) or a regular expression (`pattern`)."""
    minimum: int | None = None
    maximum: int | None = None


class InvalidInputError(Exception):
    """A request's parameters violate the service model."""

    def __init__(self, *violations: ParamViolation) -> None:
        super().__init__(violations)
        self.violations = violations


def validate_params(params: Document, shape: Shape | None) -> None:
    """Raise InvalidInputError with all violations, if there are any."""
    if shape is not None and (violations := tuple(find_violations(shape, params, ()))):
        raise InvalidInputError(*violations)


def find_violations(shape: Any, value: Any, path: ParamPath) -> Iterator[ParamViolation]:
    """Yield the violations in a value that already has its shape's type."""
    kind = shape.type_name
    if kind == "structure":
        yield from _check_structure(shape, value, path)
    elif kind == "list":
        yield from _check_bounds("length", shape, len(value), value, path)
        for position, item in enumerate(value, start=1):
            yield from find_violations(shape.member, item, (*path, position))
    elif kind == "map":
        yield from _check_bounds("length", shape, len(value), value, path)
        for key, item in value.items():
            yield from find_violations(shape.key, key, (*path, key))
            yield from find_violations(shape.value, item, (*path, key))
    elif kind in ("string", "character"):
        yield from _check_string(shape, value, path)
    elif kind == "blob":
        yield from _check_bounds("length", shape, len(value), value, path)
    elif kind in ("integer", "long", "float", "double"):
        yield from _check_bounds("range", shape, value, value, path)


def _check_structure(shape: Any, value: Document, path: ParamPath) -> Iterator[ParamViolation]:
    if shape.is_document_type:
        return
    if shape.is_tagged_union and len(value) != 1:
        yield ParamViolation(path, "union", value, ", ".join(shape.members))
    for name in shape.required_members:
        if name not in value:
            yield ParamViolation((*path, name), "required")
    for name, item in value.items():
        yield from find_violations(shape.members[name], item, (*path, name))


def _check_string(shape: Any, value: str, path: ParamPath) -> Iterator[ParamViolation]:
    if shape.enum and value not in shape.enum:
        yield ParamViolation(path, "enum", value, ", ".join(shape.enum[:MAX_LISTED_ENUM_VALUES]))
        return
    length_violations = list(_check_bounds("length", shape, len(value), value, path))
    yield from length_violations
    # Match the pattern only if the length is valid, so that the regular expression never runs on oversized input.
    pattern = shape.metadata.get("pattern")
    if pattern and not length_violations and not matches_java_pattern(pattern, value):
        yield ParamViolation(path, "pattern", value, pattern)


def _check_bounds(
    rule: str, shape: Any, size: float, value: Any, path: ParamPath
) -> Iterator[ParamViolation]:
    low = shape.metadata.get("min")
    high = shape.metadata.get("max")
    # Written with `not`, so that NaN is rejected, too.
    if (low is not None and not size >= low) or (high is not None and not size <= high):
        yield ParamViolation(path, rule, value, minimum=low, maximum=high)


@lru_cache(maxsize=512)
def compile_java_pattern(pattern: str) -> re.Pattern[str] | None:
    """Translate a model's Java regular expression to Python. Return None if there is no equivalent.

    `(?:-?[a-z0-9]+)*` backtracks exponentially on a long text, so its inner repetition is made possessive. That
    matches the same texts, because a character class without a hyphen ends where the next group starts.
    """
    text = SURROGATE_PAIR.sub(_join_surrogates, pattern)
    for java, python in JAVA_CHARACTER_CLASSES.items():
        text = text.replace(java, python)
    text = NESTED_REPETITION.sub(_make_possessive, text)
    try:
        return re.compile(text)
    except re.error:
        return None


def matches_java_pattern(pattern: str, value: str) -> bool:
    """Return whether the pattern matches all of `value`. A pattern that can't be translated always matches."""
    expression = compile_java_pattern(pattern)
    return expression is None or expression.fullmatch(value) is not None


def _join_surrogates(pair: re.Match[str]) -> str:
    high, low = (int(half, 16) for half in pair.groups())
    return f"\\U{0x10000 + (high - 0xD800) * 0x400 + low - 0xDC00:08x}"


def _make_possessive(group: re.Match[str]) -> str:
    hyphen, letters = group.groups()
    return group[0] if "-]" in letters or "[-" in letters else f"(?:{hyphen}{letters}++)"
