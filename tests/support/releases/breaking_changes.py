"""Finds breaking changes between two public surfaces, as `releases/surface.py` prints them.

Everything that the old surface offered must still be offered. An addition is a breaking change only if it is
required. Defaults, versions and dependencies may change.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

Surface = Mapping[str, Any]


def find_breaking_changes(before: Surface, current: Surface) -> list[str]:
    """Return one line for each breaking change, with its location."""
    changes = [
        *_compare_command(before["cli"], current["cli"], "aurora-lab"),
        *_compare_methods(before["lab"]["methods"], current["lab"]["methods"]),
        *_compare_options(before["pytest"], current["pytest"], "pytest"),
    ]
    # These sections hold lists of names: AWS operations, exercise ids, variables, fields of files and responses.
    for section in ("aws", "environment", "files", "lessons"):
        changes += _find_removals(before[section], current[section], section)
    for name in ("properties", "cell_magics"):
        changes += _find_removals(list(before["lab"][name]), list(current["lab"][name]), f"lab {name}")
    # Only an entry point's name is public, not its target.
    for group, points in before["package"]["entry_points"].items():
        changes += _find_removals(
            list(points), list(current["package"]["entry_points"].get(group, ())), group
        )
    return changes


def _find_removals(before: Any, current: Any, location: str) -> Iterator[str]:
    """Yield the names that were removed and the scalar values that changed, recursively."""
    if isinstance(before, Mapping):
        remaining = current if isinstance(current, Mapping) else {}
        for name, value in before.items():
            if name in remaining:
                yield from _find_removals(value, remaining[name], f"{location}: {name}")
            else:
                yield f"{location}: {name} is gone"
    elif isinstance(before, list):
        remaining = current if isinstance(current, list) else []
        yield from (f"{location}: {name} is gone" for name in before if name not in remaining)
    elif before != current and location != "files: home_format":  # a newer version opens the older format
        yield f"{location}: was {before}, is now {current}"


def _compare_command(before: Surface, current: Surface, location: str) -> Iterator[str]:
    yield from _compare_options(before["options"], current["options"], location)
    old, new = before["arguments"], current["arguments"]
    for number, argument in enumerate(new):
        if number >= len(old) and argument["required"]:
            yield f"{location}: now requires {argument['name'].upper()}"
    for number, argument in enumerate(old):
        if number >= len(new):
            yield f"{location}: no longer accepts {argument['name'].upper()}"
        else:
            yield from _compare_accepted_values(
                argument, new[number], f"{location} {argument['name'].upper()}"
            )
    for name, command in before.get("commands", {}).items():
        if name in current.get("commands", {}):
            yield from _compare_command(command, current["commands"][name], f"{location} {name}")
        else:
            yield f"{location} {name} is gone"


def _compare_options(before: Surface, current: Surface, location: str) -> Iterator[str]:
    """Compare options, whose keys list their spellings, as in `--text -t`. Every spelling must still work."""
    by_spelling = {
        spelling: definition for names, definition in current.items() for spelling in names.split()
    }
    for names, definition in before.items():
        for spelling in names.split():
            if spelling in by_spelling:
                yield from _compare_accepted_values(
                    definition, by_spelling[spelling], f"{location} {spelling}"
                )
            else:
                yield f"{location}: {spelling} is gone"
    old_spellings = {spelling for names in before for spelling in names.split()}
    for names, definition in current.items():
        if definition.get("required") and old_spellings.isdisjoint(names.split()):
            yield f"{location}: now requires {names}"


def _compare_accepted_values(before: Surface, current: Surface, location: str) -> Iterator[str]:
    """Compare the values that an option or argument accepts."""
    if current.get("required") and not before.get("required"):
        yield f"{location}: is now required"
    for trait in ("flag", "multiple", "nargs", "action"):
        if before.get(trait) != current.get(trait):
            yield f"{location}: {trait} was {before.get(trait)}, is now {current.get(trait)}"
    if current.get("choices"):
        removed = [choice for choice in before.get("choices") or ["any"] if choice not in current["choices"]]
        yield from (f"{location}: no longer accepts {choice}" for choice in removed)


def _compare_methods(before: Mapping[str, str], current: Mapping[str, str]) -> Iterator[str]:
    """Compare signatures. Calls that worked must still work, with positional and with keyword arguments."""
    for name, signature in before.items():
        if name not in current:
            yield f"lab.{name} is gone"
            continue
        old, new = _parse_parameters(signature), _parse_parameters(current[name])
        for number, (parameter, optional) in enumerate(old.items()):
            if parameter not in new:
                yield f"lab.{name}: no longer accepts {parameter}"
            elif optional and not new[parameter]:
                yield f"lab.{name}: now requires {parameter}"
            elif list(new).index(parameter) != number:
                yield f"lab.{name}: {parameter} changed position"
        for parameter, optional in new.items():
            if parameter not in old and not optional:
                yield f"lab.{name}: now requires {parameter}"


def _parse_parameters(signature: str) -> dict[str, bool]:
    """Map each parameter's name, with its stars, to whether it is optional.

    `signature` looks like `(name: 'str' = '') -> 'Card'`.
    """
    inside = signature[1 : signature.rindex(") -> ")]
    # Commas inside brackets and quotes don't separate parameters.
    parts = re.findall(r"(?:\[[^\]]*\]|'[^']*'|\([^)]*\)|[^,])+", inside)
    is_optional = {}
    for part in filter(None, map(str.strip, parts)):
        if part not in ("*", "/"):
            name = part.partition(":")[0].partition("=")[0].strip()
            is_optional[name] = name.startswith("*") or "=" in re.sub(r"'[^']*'", "", part, count=1)
    return is_optional
