"""Slips, which are small errors in a correct answer's variables."""

import json
from collections.abc import Callable
from typing import Any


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
