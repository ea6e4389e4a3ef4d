"""Refuses request parameters that AWS has added since the region's actions were written.

An action that takes `**parameters`, or a structure, would ignore whatever a newer botocore adds to its operation. So
`known_parameters.txt` lists the parameters of the pinned botocore. After raising the pin, write it again with

    python -m aurora_lab.region.api.known_parameters

and decide what becomes of each parameter in its diff.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from importlib.metadata import version
from pathlib import Path
from typing import Any, Final

from aurora_lab.region.api.models import service_model

FILE: Final = Path(__file__).with_suffix(".txt")
SERVICES: Final = ("application-autoscaling", "dsql", "pi", "rds", "rds-data", "resourcegroupstaggingapi")
"""Those that the region implements itself."""
OFF: Final[tuple[object, ...]] = (None, False, 0, "", [], {})
"""Values with which a client requests nothing."""


@cache
def known_parameters(service: str, operation: str) -> frozenset[str] | None:
    """An operation's parameters, nested ones as `Tags.Key`; None for an operation that the file doesn't list."""
    # Only the operations in use are kept in memory.
    with FILE.open(encoding="ascii") as file:
        for line in file:
            if line.startswith(f"{service} {operation}:"):
                return frozenset(line.partition(":")[2].split())
    return None


def new_parameters(service: str, operation: str, shape: Any, parameters: Mapping[str, Any]) -> list[str]:
    """Those of a request's parsed parameters that the pinned botocore doesn't have."""
    known = known_parameters(service, operation)
    if known is None or shape is None:
        return []
    return [path for path in _requested(shape, parameters, "", ()) if path not in known]


def _requested(shape: Any, value: Any, prefix: str, outer: tuple[str, ...]) -> Iterator[str]:
    if shape.type_name in ("list", "map"):
        for item in value.values() if shape.type_name == "map" else value:
            yield from _requested(_element(shape), item, prefix, outer)
    elif shape.type_name == "structure" and not shape.is_document_type and shape.name not in outer:
        for name, item in value.items():
            if item not in OFF:
                yield f"{prefix}{name}"
                yield from _requested(shape.members[name], item, f"{prefix}{name}.", (*outer, shape.name))


def _modelled(shape: Any, prefix: str, outer: tuple[str, ...]) -> Iterator[str]:
    """`outer` are the enclosing structures: some contain themselves."""
    if shape.type_name in ("list", "map"):
        yield from _modelled(_element(shape), prefix, outer)
    elif shape.type_name == "structure" and shape.name not in outer:
        for name, member in shape.members.items():
            yield f"{prefix}{name}"
            yield from _modelled(member, f"{prefix}{name}.", (*outer, shape.name))


def _element(shape: Any) -> Any:
    return shape.value if shape.type_name == "map" else shape.member


def listing() -> str:
    """The file's text for the installed botocore."""
    lines = [f"# botocore {version('botocore')}"]
    for service in SERVICES:
        model = service_model(service)
        for name in sorted(model.operation_names):
            shape = model.operation_model(name).input_shape
            lines.append(" ".join([f"{service} {name}:", *sorted(_modelled(shape, "", ()) if shape else ())]))
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    FILE.write_text(listing(), encoding="ascii")
