"""Writes `known_parameters.txt`, the request parameters of the pinned botocore. `dispatch.py` refuses all others.

Without this list, an action that takes `**parameters` or a nested structure would silently ignore any parameter that a
newer botocore adds to its operation. After updating the pinned version, regenerate the file with

    python -m aurora_lab.emulator.controlplane.api.known_parameters

and decide how to handle each parameter in its diff.
"""

from collections.abc import Iterator
from importlib.metadata import version
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.dispatch import KNOWN_PARAMETERS_FILE, element_shape
from aurora_lab.emulator.controlplane.api.models import service_model

SERVICES: Final = (
    "application-autoscaling",
    "cloudwatch",
    "dsql",
    "pi",
    "rds",
    "rds-data",
    "resourcegroupstaggingapi",
)
"""The services that the emulator implements itself."""


def _parameter_paths(shape: Any, prefix: str, ancestors: tuple[str, ...]) -> Iterator[str]:
    """Yield the dotted names of a shape's members. `ancestors` stops the recursion in recursive shapes."""
    if shape.type_name in ("list", "map"):
        yield from _parameter_paths(element_shape(shape), prefix, ancestors)
    elif shape.type_name == "structure" and shape.name not in ancestors:
        for name, member in shape.members.items():
            yield f"{prefix}{name}"
            yield from _parameter_paths(member, f"{prefix}{name}.", (*ancestors, shape.name))


def render_known_parameters() -> str:
    """Return the text of `known_parameters.txt` for the installed botocore."""
    lines = [f"# botocore {version('botocore')}"]
    for service in SERVICES:
        model = service_model(service)
        for name in sorted(model.operation_names):
            shape = model.operation_model(name).input_shape
            lines.append(
                " ".join([f"{service} {name}:", *sorted(_parameter_paths(shape, "", ()) if shape else ())])
            )
    return "\n".join(lines) + "\n"


if __name__ == "__main__":
    KNOWN_PARAMETERS_FILE.write_text(render_known_parameters(), encoding="ascii")
