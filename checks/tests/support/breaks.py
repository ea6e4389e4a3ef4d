"""What a program that was written for a released version would miss in the present one.

It compares two surfaces, as `releases/surface.py` prints them. Whatever was offered must be offered still;
what is new breaks nobody, unless somebody who does not know it must give it. Defaults, versions and dependencies may
change.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Any

Surface = Mapping[str, Any]


def breaks(before: Surface, now: Surface) -> list[str]:
    """Each break in a line that says where it is."""
    found = [
        *_command(before["cli"], now["cli"], "aurora-lab"),
        *_methods(before["lab"]["methods"], now["lab"]["methods"]),
        *_options(before["pytest"], now["pytest"], "pytest"),
    ]
    # Names in lists, wherever they stand: AWS operations, exercise ids, variables, fields of files and answers.
    for part in ("aws", "environment", "files", "lessons"):
        found += _less(before[part], now[part], part)
    for name in ("properties", "cell_magics"):
        found += _less(list(before["lab"][name]), list(now["lab"][name]), f"lab {name}")
    # What a name leads to is our own matter.
    for group, points in before["package"]["entry_points"].items():
        found += _less(list(points), list(now["package"]["entry_points"].get(group, ())), group)
    return found


def _less(before: Any, now: Any, where: str) -> Iterator[str]:
    """What was there and is not any more."""
    if isinstance(before, Mapping):
        there = now if isinstance(now, Mapping) else {}
        for name, value in before.items():
            if name in there:
                yield from _less(value, there[name], f"{where}: {name}")
            else:
                yield f"{where}: {name} is gone"
    elif isinstance(before, list):
        there = now if isinstance(now, list) else []
        yield from (f"{where}: {name} is gone" for name in before if name not in there)
    elif before != now and where != "files: home_format":  # a newer version opens the older format
        yield f"{where}: was {before}, is {now}"


def _command(before: Surface, now: Surface, where: str) -> Iterator[str]:
    yield from _options(before["options"], now["options"], where)
    old, new = before["arguments"], now["arguments"]
    for number, argument in enumerate(new):
        if number >= len(old) and argument["required"]:
            yield f"{where}: needs {argument['name'].upper()} now"
    for number, argument in enumerate(old):
        if number >= len(new):
            yield f"{where}: takes no {argument['name'].upper()} any more"
        else:
            yield from _value(argument, new[number], f"{where} {argument['name'].upper()}")
    for name, command in before.get("commands", {}).items():
        if name in now.get("commands", {}):
            yield from _command(command, now["commands"][name], f"{where} {name}")
        else:
            yield f"{where} {name} is gone"


def _options(before: Surface, now: Surface, where: str) -> Iterator[str]:
    """Options by their spellings, as `--text -t`: each spelling must still be one."""
    spelled = {spelling: about for names, about in now.items() for spelling in names.split()}
    for names, about in before.items():
        for spelling in names.split():
            if spelling in spelled:
                yield from _value(about, spelled[spelling], f"{where} {spelling}")
            else:
                yield f"{where}: {spelling} is gone"
    known = {spelling for names in before for spelling in names.split()}
    for names, about in now.items():
        if about.get("required") and known.isdisjoint(names.split()):
            yield f"{where}: needs {names} now"


def _value(before: Surface, now: Surface, where: str) -> Iterator[str]:
    """What may be given to an option or argument."""
    if now.get("required") and not before.get("required"):
        yield f"{where}: is required now"
    for trait in ("flag", "multiple", "nargs", "action"):
        if before.get(trait) != now.get(trait):
            yield f"{where}: {trait} was {before.get(trait)}, is {now.get(trait)}"
    if now.get("choices"):
        gone = [choice for choice in before.get("choices") or ["any"] if choice not in now["choices"]]
        yield from (f"{where}: {choice} can be chosen no more" for choice in gone)


def _methods(before: Mapping[str, str], now: Mapping[str, str]) -> Iterator[str]:
    """Methods by their signatures: calls that worked must work, by position and by name."""
    for name, signature in before.items():
        if name not in now:
            yield f"lab.{name} is gone"
            continue
        old, new = _parameters(signature), _parameters(now[name])
        for number, (parameter, optional) in enumerate(old.items()):
            if parameter not in new:
                yield f"lab.{name}: takes no {parameter} any more"
            elif optional and not new[parameter]:
                yield f"lab.{name}: needs {parameter} now"
            elif list(new).index(parameter) != number:
                yield f"lab.{name}: {parameter} has another place"
        for parameter, optional in new.items():
            if parameter not in old and not optional:
                yield f"lab.{name}: needs {parameter} now"


def _parameters(signature: str) -> dict[str, bool]:
    """Each parameter's name, with its stars, and whether it may be left out; from `(name: 'str' = '') -> 'Card'`."""
    inside = signature[1 : signature.rindex(") -> ")]
    # Commas within brackets and quotes separate no parameters.
    parts = re.findall(r"(?:\[[^\]]*\]|'[^']*'|\([^)]*\)|[^,])+", inside)
    found = {}
    for part in filter(None, map(str.strip, parts)):
        if part not in ("*", "/"):
            name = part.partition(":")[0].partition("=")[0].strip()
            found[name] = name.startswith("*") or "=" in re.sub(r"'[^']*'", "", part, count=1)
    return found
