"""Writes `known_parameters.txt`, the request parameters of the pinned botocore. `dispatch.py` refuses all others.

An action that takes `**parameters`, or a structure, would ignore whatever a newer botocore adds to its operation.
After raising the pin, write the file again with

    python -m aurora_lab.emulator.controlplane.api.known_parameters

and decide what becomes of each parameter in its diff.
"""

from __future__ import annotations

from collections.abc import Iterator
from importlib.metadata import version
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.dispatch import KNOWN_PARAMETERS, element_of
from aurora_lab.emulator.controlplane.api.models import service_model

SERVICES: Final = ("application-autoscaling", "dsql", "pi", "rds", "rds-data", "resourcegroupstaggingapi")
"""Those that the region implements itself."""


def _modelled(shape: Any, prefix: str, outer: tuple[str, ...]) -> Iterator[str]:
    """`outer` are the enclosing structures: some contain themselves."""
    if shape.type_name in ("list", "map"):
        yield from _modelled(element_of(shape), prefix, outer)
    elif shape.type_name == "structure" and shape.name not in outer:
        for name, member in shape.members.items():
            yield f"{prefix}{name}"
            yield from _modelled(member, f"{prefix}{name}.", (*outer, shape.name))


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
    KNOWN_PARAMETERS.write_text(listing(), encoding="ascii")
