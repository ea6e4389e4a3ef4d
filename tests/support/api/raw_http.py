"""Sends raw HTTP requests, and checks that an AWS client could parse the responses."""

import contextlib
import json
import socket
from dataclasses import dataclass
from typing import Any
from xml.etree import ElementTree

RESPONSE_TIMEOUT_SECONDS = 20.0


@dataclass(frozen=True, slots=True)
class RawRequest:
    """The exact bytes of one HTTP request."""

    description: str
    data: bytes
    is_complete: bool = True
    """The server may close the connection without a response if the request is incomplete."""
    is_head: bool = False


def send_raw(host: str, port: int, request: RawRequest, seconds: float = RESPONSE_TIMEOUT_SECONDS) -> bytes:
    """Return the bytes received until the server closes the connection. Raise TimeoutError if it doesn't."""
    response = b""
    with socket.create_connection((host, port), timeout=seconds) as connection:
        try:
            connection.sendall(request.data)
            # The server may have closed already, with its response still waiting to be read.
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_WR)
            while chunk := connection.recv(65536):
                response += chunk
        except ConnectionResetError, BrokenPipeError:
            pass  # the server closed before reading the whole request; keep what it has sent
    return response


def parse_response(data: bytes) -> tuple[int, dict[str, str], bytes]:
    """Return the status, headers and body of the final response."""
    while data.startswith(b"HTTP/1.1 100"):
        data = data.partition(b"\r\n\r\n")[2]
    head, _, body = data.partition(b"\r\n\r\n")
    status_line, *lines = head.decode("latin-1").split("\r\n")
    headers = {name.lower(): value.strip() for name, _, value in (line.partition(":") for line in lines)}
    if "content-length" in headers:
        body = body[: int(headers["content-length"])]
    return int(status_line.split()[1]), headers, body


def find_response_problem(request: RawRequest, data: bytes) -> str | None:
    """Describe what is wrong with a response. Return None for a success, or an AWS error that clients can parse."""
    if not data:
        return "no answer" if request.is_complete else None
    try:
        status, _, body = parse_response(data)
    except ValueError, IndexError:
        return f"not HTTP: {data[:80]!r}"
    if request.is_head or request.data.startswith(b"HEAD"):
        return None if status < 500 else f"HTTP {status}"
    try:
        code, message = _parse_error(body) if status >= 400 else _parse_success(body)
    except (ValueError, ElementTree.ParseError, KeyError, AttributeError) as error:
        return f"HTTP {status}, not readable ({type(error).__name__}): {body[:200]!r}"
    if status >= 400 and not (code and message and len(message) < 5000):
        return f"HTTP {status} with code {code!r} and message {message[:200]!r}"
    is_server_error = status >= 500 and (status, code) != (501, "NotImplemented")
    return f"HTTP {status} {code}: {message}" if is_server_error else None


def _parse_error(body: bytes) -> tuple[str, str]:
    if body.startswith(b"{"):
        document: dict[str, Any] = json.loads(body)
        return document["__type"], document["message"]
    root = ElementTree.fromstring(body)
    fields = {element.tag.rpartition("}")[2]: element.text or "" for element in root.iter()}
    return fields["Code"], fields["Message"]


def _parse_success(body: bytes) -> tuple[str, str]:
    if body.startswith(b"{"):
        json.loads(body)
    else:
        ElementTree.fromstring(body)
    return "", ""
