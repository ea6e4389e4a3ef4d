"""The HTTP requests and responses that the codecs use, and their conversion from and to WSGI."""

import gzip
import io
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any
from urllib.parse import parse_qsl, quote
lazy from wsgiref.types import StartResponse, WSGIEnvironment

from aurora_lab.emulator.controlplane.api.errors import AwsError


@dataclass(frozen=True, slots=True)
class HttpRequest:
    method: str
    path: str
    """Percent-encoded as the client sent it, because an encoded slash is not a path separator."""
    query: str
    """The part after the question mark, percent-encoded."""
    headers: Mapping[str, str]
    """The names are in lower case."""
    body: bytes = b""

    def header(self, name: str) -> str:
        """Return a header's value, or "" if it is missing."""
        return self.headers.get(name, "")


@dataclass(frozen=True, slots=True)
class HttpResponse:
    status: int
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)


def read_request_head(environ: WSGIEnvironment) -> HttpRequest:
    """Return the request without its body."""
    headers = {
        key[5:].replace("_", "-").lower(): str(value)
        for key, value in environ.items()
        if key.startswith("HTTP_")
    }
    for key in ("CONTENT_TYPE", "CONTENT_LENGTH"):
        if environ.get(key):
            headers[key.replace("_", "-").lower()] = environ[key]
    return HttpRequest(
        environ["REQUEST_METHOD"], _raw_path(environ), environ.get("QUERY_STRING", ""), headers
    )


def _raw_path(environ: WSGIEnvironment) -> str:
    uri = str(environ.get("REQUEST_URI") or environ.get("RAW_URI") or "")
    scheme, separator, rest = uri.partition("://")
    if separator and scheme.isalpha():  # a request through a proxy has the whole URL
        uri = "/" + rest.partition("/")[2]
    path = uri.split("?", 1)[0].split("#", 1)[0]
    if path.startswith("/"):
        return path
    return quote(environ.get("PATH_INFO", "").encode("latin-1"), safe="/") or "/"


def read_request_body(environ: WSGIEnvironment, max_bytes: int) -> bytes:
    """Return the request's body. Raise AwsError if it is longer than `max_bytes`."""
    length = environ.get("CONTENT_LENGTH") or "0"
    size = int(length) if length.isascii() and length.isdigit() else 0
    if size > max_bytes:
        raise AwsError(
            "RequestEntityTooLarge",
            f"The request's body is {size} bytes long, but the limit is {max_bytes}.",
            413,
        )
    body: bytes = environ["wsgi.input"].read(size) if size else b""
    return _decompress(body, max_bytes) if environ.get("HTTP_CONTENT_ENCODING") == "gzip" else body


def _decompress(body: bytes, max_bytes: int) -> bytes:
    """The SDKs compress long requests of some operations, such as PutMetricData."""
    try:
        with gzip.open(io.BytesIO(body)) as file:
            content = file.read(max_bytes + 1)
    except (OSError, EOFError, zlib.error) as error:
        raise AwsError("SerializationException", "The request's body is not valid gzip.") from error
    if len(content) > max_bytes:
        raise AwsError(
            "RequestEntityTooLarge", f"The request's body expands to more than {max_bytes} bytes.", 413
        )
    return content


def send_response(response: HttpResponse, start_response: StartResponse, *, is_head: bool) -> list[bytes]:
    """Start a WSGI response and return its body, which is empty for a HEAD request."""
    body = b"" if is_head else response.body
    try:
        phrase = HTTPStatus(response.status).phrase
    except ValueError:
        phrase = "Unknown"
    headers = [(name, sanitize_header_value(value)) for name, value in response.headers.items()]
    if not any(name.lower() == "content-length" for name in response.headers):
        headers.append(("Content-Length", str(len(body))))
    start_response(f"{response.status} {phrase}", headers)
    return [body] if body else []


def sanitize_header_value(value: Any) -> str:
    """Replace control characters, including line ends, and everything outside Latin-1 with `?`."""
    return "".join(c if " " <= c <= "~" or "\xa0" <= c <= "\xff" else "?" for c in str(value))


def parse_query_string(query: str) -> list[tuple[str, str]]:
    """Return the fields of a query string or form, in order. Raise ValueError if one is not UTF-8."""
    return parse_qsl(query, keep_blank_values=True, errors="strict")
