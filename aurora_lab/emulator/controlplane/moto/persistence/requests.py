"""Reads from a request whether it may change something, and which resources it may refer to."""

import io
import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import parse_qsl
lazy from wsgiref.types import WSGIEnvironment

import cbor2

READ_PREFIXES: Final = ("BatchGet", "Describe", "Filter", "Get", "List", "Receive")
"""ReceiveMessage must never be undone, because other requests run while it waits."""
SECRET_SUFFIX_LENGTH = len("-a1B2c3")


@dataclass(frozen=True, slots=True)
class RequestSummary:
    is_read: bool
    names: frozenset[str]
    """Each parameter's value, and the id or name in it if it is an ARN or a URL."""


def summarize_request(environ: WSGIEnvironment) -> RequestSummary:
    """Summarize a request whose body is JSON, CBOR or form data."""
    body = peek_body(environ)
    path = environ.get("PATH_INFO", "")
    action = environ.get("HTTP_X_AMZ_TARGET", "").rpartition(".")[2] or path.partition("/operation/")[2]
    values: list[str] | None = None
    with suppress(ValueError, RecursionError, cbor2.CBORError):
        parse: Any = cbor2.loads if "cbor" in environ.get("CONTENT_TYPE", "") else json.loads
        values = [text for _, text in iter_strings(parse(body))]
    if values is None:
        fields = parse_qsl(f"{environ.get('QUERY_STRING', '')}&{body.decode(errors='replace')}")
        action = dict(fields).get("Action", action)
        values = [value for _, value in fields]
    names = frozenset(name for value in (*values, path) for name in _names_in(value))
    return RequestSummary(action.startswith(READ_PREFIXES), names)


def _names_in(value: str) -> Iterator[str]:
    yield value
    if value.startswith("arn:"):
        resource = value.split(":", 5)[-1]
        yield from (value.removesuffix(":*"), resource, resource.removeprefix("key/"))
        if resource.startswith("secret:"):
            name = resource.removeprefix("secret:")
            yield from (name, name[:-SECRET_SUFFIX_LENGTH])
    if value.startswith(("arn:", "http:", "https:", "/")):
        yield value.rpartition("/")[2]


def peek_body(environ: WSGIEnvironment) -> bytes:
    """Return a request's body, and leave it readable for moto."""
    body: bytes = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
    environ["wsgi.input"] = io.BytesIO(body)
    return body


def iter_strings(value: Any, field: str = "") -> Iterator[tuple[str, str]]:
    """Yield each string in a JSON value, with the name of the innermost field that contains it."""
    if isinstance(value, str):
        yield field, value
    elif isinstance(value, dict):
        for name, item in value.items():
            yield from iter_strings(item, name)
    elif isinstance(value, list):
        for item in value:
            yield from iter_strings(item, field)
