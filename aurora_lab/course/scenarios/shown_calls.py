"""boto3 clients for the lab's helpers. In a notebook, they print each call that changes something."""

import json
import re
from collections.abc import Mapping
from typing import Any

import boto3  # type: ignore[import-untyped]
from botocore import xform_name

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.output import ipython_shell, print_line

READ_ONLY_OPERATION = re.compile(r"Describe|List|Get|Download|Head|Filter|Lookup|BatchGet|Receive")
SECRET_PARAMETER = re.compile(r"Password$|^SecretString$")
MAX_LINE_LENGTH = 92
"""The width of a code cell."""
MAX_VALUE_LENGTH = 200


def create_client(service: str, region: str | None = None) -> Any:
    client = boto3.client(service, region_name=region)
    if ipython_shell() is not None:
        client.meta.events.register("provide-client-params", _print_call)
    return client


def format_call(service: str, method: str, params: Document) -> str:
    """Return a call as one would type it in Python, without its secrets."""
    arguments = [
        f"{name}={'...' if SECRET_PARAMETER.search(name) and isinstance(value, str) else _format_value(value)}"
        for name, value in params.items()
    ]
    lines = [f"{service.replace('-', '_')}.{method}("]
    for index, argument in enumerate(arguments):
        text = argument + ("," if index + 1 < len(arguments) else "")
        if index and len(lines[-1]) + len(text) + 2 > MAX_LINE_LENGTH:
            lines.append(f"    {text}")
        else:
            lines[-1] += f" {text}" if index else text
    return "\n".join(lines) + ")"


def _print_call(params: Document, model: Any, **_: Any) -> None:
    if not READ_ONLY_OPERATION.match(model.name):
        print_line(f"→ {format_call(model.service_model.service_name, xform_name(model.name), params)}")


def _format_value(value: Any) -> str:
    if isinstance(value, Mapping):
        return (
            "{"
            + ", ".join(f"{_format_value(key)}: {_format_value(item)}" for key, item in value.items())
            + "}"
        )
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_format_value, value))}]"
    text = json.dumps(value, ensure_ascii=False) if isinstance(value, str) else repr(value)
    return text if len(text) <= MAX_VALUE_LENGTH else "..."
