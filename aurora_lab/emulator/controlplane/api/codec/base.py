"""The interface of a protocol."""

from __future__ import annotations

import base64
import binascii
import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime, parsedate_to_datetime
from enum import StrEnum
from functools import lru_cache
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Protocol
from urllib.parse import quote, unquote_to_bytes

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.models import error_code

if TYPE_CHECKING:
    from _typeshed.wsgi import StartResponse, WSGIEnvironment
    from botocore.model import OperationModel, ServiceModel, Shape


OFF: tuple[object, ...] = (None, False, 0, "", [], {})
"""Values with which a client requests nothing."""


class Codec(Protocol):
    """The protocol of one service."""

    body_limit: int
    """The maximum size of a request's body in bytes."""

    def operation(self, request: HttpRequest) -> OperationModel:
        """The operation of a request. Raises AwsError if there is none."""
        ...

    def parse(self, request: HttpRequest, operation: OperationModel) -> dict[str, Any]:
        """The operation's parameters, converted to their types. Raises AwsError and InvalidInputError."""
        ...

    def unmodelled(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        """The fields that `parse` has left out because the model lacks them, unless they request nothing."""
        ...

    def refuse(self, problems: Sequence[Problem], operation: OperationModel) -> AwsError:
        """The error that describes the mistakes in the parameters."""
        ...

    def result(self, output: dict[str, Any], operation: OperationModel, request_id: str) -> HttpResponse:
        """The response that carries an operation's output."""

    def error(self, error: AwsError, request_id: str) -> HttpResponse:
        """The response that carries an error."""


def operation_or_none(service: ServiceModel, name: str) -> OperationModel | None:
    return service.operation_model(name) if name in service.operation_names else None


def refuse_as_json(problems: Sequence[Problem], operation: OperationModel) -> AwsError:
    """The validation error of the JSON protocols: all problems, worded as AWS does there."""
    marker = next((p for p in problems if p.rule == "marker"), None)
    modelled = {error_code(shape): shape for shape in operation.error_shapes}
    service = operation.service_model.service_name
    if marker is not None and "InvalidNextTokenException" in modelled:
        return aws_error(
            "InvalidNextTokenException", "The next token is not one that this operation returned.", service
        )
    count = len(problems)
    message = f"{count} validation error{'s' if count > 1 else ''} detected: " + "; ".join(
        f"Value {_value(p)} at '{_coral_path(p.path)}' failed to satisfy constraint: {_constraint(p)}"
        for p in problems[:10]
    )
    for code in ("ValidationException", "BadRequestException"):
        if code in modelled:
            return aws_error(code, message, service, **_reason(modelled[code]))
    return AwsError("ValidationException", message)


def _reason(shape: Shape) -> dict[str, str]:
    # In some services, a ValidationException needs a reason from a list.
    members = getattr(shape, "members", {})
    return {"reason": "fieldValidationFailed"} if "reason" in members else {}


def _value(problem: Problem) -> str:
    return "null" if problem.rule == "required" else f"'{shown(problem.value)}'"


def _coral_path(path: Path) -> str:
    steps = []
    for step in path:
        steps += [str(step), "member"] if isinstance(step, int) else [step[:1].lower() + step[1:]]
    return ".".join(steps)


def _constraint(problem: Problem) -> str:
    low, high = problem.low, problem.high
    bounds = {
        "range": ("value greater than or equal to", "value less than or equal to"),
        "length": ("length greater than or equal to", "length less than or equal to"),
    }
    if problem.rule in bounds:
        lower, upper = bounds[problem.rule]
        texts = [f"Member must have {lower} {low}"] if low is not None else []
        return ", ".join(texts + ([f"Member must have {upper} {high}"] if high is not None else []))
    return {
        "required": "Member must not be null",
        "enum": f"Member must satisfy enum value set: [{problem.wanted}]",
        "pattern": f"Member must satisfy regular expression pattern: {problem.wanted}",
        "union": f"Exactly one of these members must be set: {problem.wanted}",
        "marker": "Member must be a token that this operation returned",
    }.get(problem.rule, f"Member must be {problem.wanted}")


# Checks a request's parameters against the service's model; the protocols word the errors.

Path = tuple[str | int, ...]
"""Names of members and positions in lists, counted from 1."""
ENUM_SHOWN = 40
"""The number of allowed values in a message; no AWS message lists hundreds."""


@dataclass(frozen=True, slots=True)
class Problem:
    """One mistake, and its place."""

    path: Path
    rule: str
    """`required`, `type`, `range`, `length`, `enum`, `pattern`, `union`, `marker`."""
    value: Any = None
    wanted: str = ""
    """The correct value: in words (`type`), as a list (`enum`), or as a regular expression (`pattern`)."""
    low: int | None = None
    high: int | None = None


class InvalidInputError(Exception):
    """A request's parameters break the service's model."""

    def __init__(self, *problems: Problem) -> None:
        super().__init__(problems)
        self.problems = problems


def validate(parameters: dict[str, Any], shape: Shape | None) -> None:
    """Raises InvalidInputError with all mistakes."""
    if shape is not None and (problems := tuple(check(shape, parameters, ()))):
        raise InvalidInputError(*problems)


def check(shape: Any, value: Any, path: Path) -> Iterator[Problem]:
    """The mistakes in a value that already has its shape's type."""
    kind = shape.type_name
    if kind == "structure":
        yield from _check_structure(shape, value, path)
    elif kind == "list":
        yield from _check_size("length", shape, len(value), value, path)
        for position, item in enumerate(value, start=1):
            yield from check(shape.member, item, (*path, position))
    elif kind == "map":
        yield from _check_size("length", shape, len(value), value, path)
        for key, item in value.items():
            yield from check(shape.key, key, (*path, key))
            yield from check(shape.value, item, (*path, key))
    elif kind in ("string", "character"):
        yield from _check_text(shape, value, path)
    elif kind == "blob":
        yield from _check_size("length", shape, len(value), value, path)
    elif kind in ("integer", "long", "float", "double"):
        yield from _check_size("range", shape, value, value, path)


def _check_structure(shape: Any, value: dict[str, Any], path: Path) -> Iterator[Problem]:
    if shape.is_document_type:
        return
    if shape.is_tagged_union and len(value) != 1:
        yield Problem(path, "union", value, ", ".join(shape.members))
    for name in shape.required_members:
        if name not in value:
            yield Problem((*path, name), "required")
    for name, item in value.items():
        yield from check(shape.members[name], item, (*path, name))


def _check_text(shape: Any, value: str, path: Path) -> Iterator[Problem]:
    if shape.enum and value not in shape.enum:
        yield Problem(path, "enum", value, ", ".join(shape.enum[:ENUM_SHOWN]))
        return
    wrong_size = list(_check_size("length", shape, len(value), value, path))
    yield from wrong_size
    # The length comes first, to limit the text that a regular expression has to try.
    pattern = shape.metadata.get("pattern")
    if pattern and not wrong_size and not matches(pattern, value):
        yield Problem(path, "pattern", value, pattern)


def _check_size(rule: str, shape: Any, size: float, value: Any, path: Path) -> Iterator[Problem]:
    low, high = shape.metadata.get("min"), shape.metadata.get("max")
    # `not (low <= size)` also refuses NaN.
    if (low is not None and not size >= low) or (high is not None and not size <= high):
        yield Problem(path, rule, value, low=low, high=high)


JAVA_CLASSES = {r"\p{Print}": "[ -~]", r"\p{ASCII}": r"[\x00-\x7f]", r"\p{Alnum}": "[0-9A-Za-z]"}
NESTED_REPETITION = re.compile(r"\(\?:(-\?)(\[[a-zA-Z0-9-]*\])\+\)")
SURROGATE_PAIR = re.compile(r"\\u([Dd][89ABab][0-9A-Fa-f]{2})\\u([Dd][C-Fc-f][0-9A-Fa-f]{2})")


@lru_cache(maxsize=512)
def compiled(pattern: str) -> re.Pattern[str] | None:
    """A Java pattern of the model, for Python; None if Python has no equivalent.

    `(?:-?[a-z0-9]+)*` tries exponentially many splits of a long text: the inner repetition is made
    possessive, which matches the same texts (a class that has no hyphen ends where the next group starts).
    """
    text = SURROGATE_PAIR.sub(_joined, pattern)
    for java, python in JAVA_CLASSES.items():
        text = text.replace(java, python)
    text = NESTED_REPETITION.sub(_possessive, text)
    try:
        return re.compile(text)
    except re.error:
        return None


def matches(pattern: str, value: str) -> bool:
    """Whether a pattern matches all of `value`; true if Python cannot tell."""
    expression = compiled(pattern)
    return expression is None or expression.fullmatch(value) is not None


def _joined(pair: re.Match[str]) -> str:
    high, low = (int(half, 16) for half in pair.groups())
    return f"\\U{0x10000 + (high - 0xD800) * 0x400 + low - 0xDC00:08x}"


def _possessive(group: re.Match[str]) -> str:
    hyphen, letters = group.groups()
    return group[0] if "-]" in letters or "[-" in letters else f"(?:{hyphen}{letters}++)"


# HTTP messages in the codecs' format, read from and written to WSGI.


@dataclass(frozen=True, slots=True)
class HttpRequest:
    method: str
    path: str
    """Percent-encoded, as the client sent it: an encoded slash is not a slash."""
    query: str
    """The part after the question mark, percent-encoded."""
    headers: Mapping[str, str]
    """The names are in lower case."""
    body: bytes = b""

    def header(self, name: str) -> str:
        """A header's value, or an empty text."""
        return self.headers.get(name, "")


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete response."""

    status: int
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)


def read_head(environ: WSGIEnvironment) -> HttpRequest:
    """The request without its body."""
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


def read_body(environ: WSGIEnvironment, limit: int) -> bytes:
    """The request's body. Raises AwsError if it is longer than `limit` bytes."""
    length = environ.get("CONTENT_LENGTH") or "0"
    size = int(length) if length.isascii() and length.isdigit() else 0
    if size > limit:
        raise AwsError(
            "RequestEntityTooLarge", f"The request's body has {size} bytes; at most {limit} are allowed.", 413
        )
    return environ["wsgi.input"].read(size) if size else b""


def write(response: HttpResponse, start: StartResponse, *, head: bool) -> list[bytes]:
    """Send a response through WSGI; without its body where the request was a HEAD."""
    body = b"" if head else response.body
    try:
        phrase = HTTPStatus(response.status).phrase
    except ValueError:
        phrase = "Unknown"
    headers = [(name, header_safe(value)) for name, value in response.headers.items()]
    if not any(name.lower() == "content-length" for name in response.headers):
        headers.append(("Content-Length", str(len(body))))
    start(f"{response.status} {phrase}", headers)
    return [body] if body else []


def header_safe(value: Any) -> str:
    """A text that is safe in a header: without line ends, and nothing outside Latin-1."""
    return "".join(c if " " <= c <= "~" or "\xa0" <= c <= "\xff" else "?" for c in str(value))


def unquote_strict(text: str) -> str:
    """Percent-decode a text. Raises ValueError if the result is not UTF-8."""
    return unquote_to_bytes(text).decode("utf-8")


def split_query(query: str) -> Iterator[tuple[str, str]]:
    """The name and value of each field of a query string or form, in order.

    Raises ValueError if a decoded field is not UTF-8.
    """
    for part in query.split("&"):
        if part:
            name, _, value = part.partition("=")
            yield unquote_strict(name.replace("+", " ")), unquote_strict(value.replace("+", " "))


# The error format of each AWS protocol, and its names for errors that belong to no service.

XML = "text/xml"
SHOWN = 200
"""The maximum length of a client's value in a message."""


class Style(StrEnum):
    """A protocol's error format."""

    QUERY = "query"
    EC2 = "ec2"
    REST_XML = "rest-xml"
    JSON = "json"
    REST_JSON = "rest-json"
    CBOR = "smithy-rpc-v2-cbor"


JSON_NAMES = {
    "MissingAuthenticationToken": "MissingAuthenticationTokenException",
    "IncompleteSignature": "IncompleteSignatureException",
    "SignatureDoesNotMatch": "InvalidSignatureException",
    "InvalidAction": "UnknownOperationException",
    "MalformedQueryString": "SerializationException",
    "AccessDenied": "AccessDeniedException",
}
"""The codes that have another name in the JSON protocols."""


def guess_style(request: HttpRequest) -> Style:
    """The protocol of a request, recognized by its headers alone."""
    kind = request.header("content-type").lower()
    if "rpc-v2-cbor" in request.header("smithy-protocol"):
        return Style.CBOR
    if request.header("x-amz-target"):
        return Style.JSON
    if "x-amz-json" in kind:
        return Style.JSON
    if "json" in kind:
        return Style.REST_JSON
    return Style.QUERY


def write_error(error: AwsError, style: Style, request_id: str, namespace: str = "") -> HttpResponse:
    """The response for an error, in a protocol's format."""
    headers = {"x-amzn-RequestId": request_id}
    if style in (Style.QUERY, Style.EC2, Style.REST_XML):
        return HttpResponse(
            error.status, _xml(error, style, request_id, namespace).encode(), {**headers, "Content-Type": XML}
        )
    code = JSON_NAMES.get(error.code, error.code)
    if style is Style.CBOR:
        body = b"\xa2" + b"".join(_cbor_text(t) for t in ("__type", code, "message", error.message))
        return HttpResponse(
            error.status,
            body,
            {**headers, "Content-Type": "application/cbor", "smithy-protocol": "rpc-v2-cbor"},
        )
    document = {"__type": code, "message": error.message, **error.fields}
    if style is Style.REST_JSON:
        headers |= {"x-amzn-ErrorType": header_safe(code), "Content-Type": "application/json"}
    else:
        headers["Content-Type"] = "application/x-amz-json-1.1"
    return HttpResponse(error.status, json.dumps(document, default=str).encode(), headers)


def _xml(error: AwsError, style: Style, request_id: str, namespace: str) -> str:
    code = f"<Code>{xml_text(error.code)}</Code><Message>{xml_text(error.message)}</Message>"
    start = '<?xml version="1.0" encoding="UTF-8"?>\n'
    if style is Style.EC2:
        return (
            f"{start}<Response><Errors><Error>{code}</Error></Errors>"
            f"<RequestID>{request_id}</RequestID></Response>"
        )
    if style is Style.REST_XML:
        return f"{start}<Error>{code}<RequestId>{request_id}</RequestId></Error>"
    kind = "Sender" if error.sender else "Receiver"
    more = "".join(f"<{name}>{xml_text(str(value))}</{name}>" for name, value in error.fields.items())
    space = f' xmlns="{xml_text(namespace)}"' if namespace else ""
    return (
        f"{start}<ErrorResponse{space}><Error><Type>{kind}</Type>{code}{more}</Error>"
        f"<RequestId>{request_id}</RequestId></ErrorResponse>"
    )


_NOT_XML = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
_ENTITIES = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\r": "&#13;"})
_PLAIN = re.compile(r"[ !#-%'-;=?-~]*").fullmatch
"""ASCII without the characters that have to be escaped."""


def xml_text(text: str) -> str:
    """Escape for XML. Characters that XML 1.0 lacks become U+FFFD; a carriage return survives the parser."""
    if _PLAIN(text):  # nearly every text
        return text
    return _NOT_XML.sub("\ufffd", text).translate(_ENTITIES)


def shown(value: object) -> str:
    """A client's value, shortened for a message."""
    text = value if isinstance(value, str) else str(value)
    return text if len(text) <= SHOWN else f"{text[:SHOWN]}..."


def _cbor_text(text: str) -> bytes:
    data = text.encode()[:65535]
    return b"\x79" + len(data).to_bytes(2) + data


# Single values: converts numbers, booleans, timestamps and blobs to and from text and JSON.

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
BITS = {"integer": 31, "long": 63}
INTEGER = re.compile(r"[+-]?[0-9]{1,19}")
FLOAT = re.compile(r"[+-]?(?:[0-9]{1,40}(?:\.[0-9]{0,40})?|\.[0-9]{1,40})(?:[eE][+-]?[0-9]{1,4})?")
WANTED = {
    "integer": "an integer",
    "long": "an integer",
    "float": "a number",
    "double": "a number",
    "boolean": "true or false",
    "timestamp": "a time such as 2030-01-31T12:00:00Z",
    "blob": "data in Base64",
    "string": "a text without NUL characters",
    "character": "a text without NUL characters",
    "structure": "a structure",
    "list": "a list",
    "map": "a map",
}
"""The description of each type's values."""


class NotOfTypeError(ValueError):
    """A value is not of its shape's type."""


def from_text(shape: Shape, text: str, time_format: str = "iso8601") -> Any:
    """A value from a form field, a header or a part of a path. Raises NotOfTypeError."""
    kind = shape.type_name
    if kind in BITS:
        if not INTEGER.fullmatch(text):
            raise NotOfTypeError
        return whole_number(kind, int(text))
    if kind in ("float", "double"):
        if not FLOAT.fullmatch(text):
            raise NotOfTypeError
        return finite(float(text))
    if kind == "boolean":
        if text.lower() not in ("true", "false"):
            raise NotOfTypeError
        return text.lower() == "true"
    if kind == "timestamp":
        return time_from(text, shape.serialization.get("timestampFormat", time_format))
    if kind == "blob":
        return blob_from(text)
    return plain(text)


def plain(text: str) -> str:
    """`text`, if PostgreSQL and XML can hold it: no NUL, no half of a surrogate pair. Raises NotOfTypeError."""
    if "\0" in text or (not text.isascii() and any("\ud800" <= c <= "\udfff" for c in text)):
        raise NotOfTypeError
    return text


def finite(value: float) -> float:
    """`value`, if it is a number that can be compared. Raises NotOfTypeError."""
    if not math.isfinite(value):
        raise NotOfTypeError
    return value


def whole_number(kind: str, value: int) -> int:
    """`value`, if it fits the type. Raises NotOfTypeError."""
    if not -(2 ** BITS[kind]) <= value < 2 ** BITS[kind]:
        raise NotOfTypeError
    return value


def blob_from(text: str) -> bytes:
    """The bytes of a Base64 text. Raises NotOfTypeError."""
    try:
        return base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError) as error:
        raise NotOfTypeError from error


def time_from(value: str | float, time_format: str) -> datetime:
    """A time in UTC, from text or seconds since 1970. Raises NotOfTypeError."""
    try:
        if time_format.lower() == "unixtimestamp":
            return EPOCH + timedelta(microseconds=round(float(value) * 1_000_000))
        if not isinstance(value, str) or len(value) > 64:
            raise NotOfTypeError
        read = parsedate_to_datetime if time_format.lower() == "rfc822" else datetime.fromisoformat
        moment = read(value)
    except (ValueError, OverflowError, TypeError) as error:
        raise NotOfTypeError from error
    return moment.replace(tzinfo=UTC) if moment.tzinfo is None else moment.astimezone(UTC)


def moment_of(value: Any) -> datetime:
    """A provider's time (a datetime, ISO 8601 text, or seconds since 1970) as a datetime in UTC."""
    if isinstance(value, datetime):
        return value.replace(tzinfo=UTC) if value.tzinfo is None else value.astimezone(UTC)
    return time_from(value, "iso8601" if isinstance(value, str) else "unixtimestamp")


def time_to(value: Any, time_format: str) -> str | float:
    """A provider's time in a protocol's format: to the millisecond, as on AWS."""
    moment = moment_of(value)
    if time_format.lower() == "rfc822":
        return format_datetime(moment.replace(microsecond=0), usegmt=True)
    if time_format.lower() == "unixtimestamp":
        seconds = (moment - EPOCH) // timedelta(milliseconds=1) / 1000
        return int(seconds) if seconds == int(seconds) else seconds
    return f"{moment:%Y-%m-%dT%H:%M:%S}.{moment.microsecond // 1000:03d}Z"


def to_text(shape: Shape, value: Any, time_format: str = "iso8601") -> str:
    """A provider's value as text for XML or a header."""
    kind = shape.type_name
    if kind == "timestamp":
        return str(time_to(value, shape.serialization.get("timestampFormat", time_format)))
    if isinstance(value, (bool, bytes)):
        return blob_to(value) if isinstance(value, bytes) else ("true" if value else "false")
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else ("Infinity" if value > 0 else "-Infinity")
    return str(value)


def blob_to(value: bytes | str) -> str:
    """Base64 of a provider's bytes."""
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode("ascii")
