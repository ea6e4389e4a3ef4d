"""Documents of the JSON protocols: converts values to and from the types of their shapes."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Any, NoReturn
from urllib.parse import parse_qs

from aurora_lab.emulator.controlplane.api.codec.base import (
    BITS,
    OFF,
    WANTED,
    HttpRequest,
    HttpResponse,
    InvalidInputError,
    NotOfTypeError,
    Path,
    Problem,
    Style,
    blob_from,
    blob_to,
    finite,
    from_text,
    operation_or_none,
    plain,
    refuse_as_json,
    shown,
    split_query,
    time_from,
    time_to,
    to_text,
    unquote_strict,
    whole_number,
    write_error,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.runtime.lazy_imports import cbor2

if TYPE_CHECKING:
    from botocore.model import OperationModel, ServiceModel

Decoder = Callable[[Any, Any, Path], Any]

DEPTH = 64
"""The maximum depth of nesting; some shapes contain themselves."""


def load(body: bytes) -> Any:
    """A request's body; an empty one is an empty object. Raises AwsError if it isn't JSON."""
    if not body:
        return {}
    try:
        return json.loads(body.decode("utf-8"), parse_constant=_no_constant)
    except (ValueError, RecursionError) as error:
        raise AwsError("SerializationException", "The request's body is not valid JSON in UTF-8.") from error


def _no_constant(name: str) -> NoReturn:
    raise ValueError(name)


def decode(shape: Any, value: Any, path: Path = ()) -> Any:
    """A value of a JSON document in its shape's type. Members that are null or unknown are left out.

    Raises InvalidInputError.
    """
    if len(path) > DEPTH:
        raise InvalidInputError(Problem(path[:3], "type", "...", f"nested at most {DEPTH} levels deep"))
    decoder: Decoder = _DECODERS.get(shape.type_name, _text)
    try:
        return decoder(shape, value, path)
    except NotOfTypeError as error:
        raise InvalidInputError(Problem(path, "type", value, WANTED[shape.type_name])) from error


def _unmodelled(shape: Any, value: Any, prefix: str = "") -> list[str]:
    """The members that `decode` has left out of a document that it has accepted."""
    found = []
    if shape.type_name == "list":
        for item in value:
            found += _unmodelled(shape.member, item, prefix)
    elif shape.type_name == "map":
        for item in value.values():
            found += _unmodelled(shape.value, item, prefix)
    elif shape.type_name == "structure" and not shape.is_document_type:
        members = {member.serialization.get("name", name): member for name, member in shape.members.items()}
        for name, item in value.items():
            if item in OFF:
                continue
            if name not in members:
                found.append(f"{prefix}{name}")
            elif members[name].serialization.get("location") not in ELSEWHERE:
                found += _unmodelled(members[name], item, f"{prefix}{name}.")
    return found


def _structure(shape: Any, value: Any, path: Path) -> Any:
    if shape.is_document_type:
        return value
    if not isinstance(value, dict):
        raise NotOfTypeError
    parsed = {}
    for name, member in shape.members.items():
        item = value.get(member.serialization.get("name", name))
        if item is not None:
            parsed[name] = decode(member, item, (*path, name))
    return parsed


def _list(shape: Any, value: Any, path: Path) -> list[Any]:
    if not isinstance(value, list):
        raise NotOfTypeError
    return [decode(shape.member, item, (*path, at)) for at, item in enumerate(value, start=1)]


def _map(shape: Any, value: Any, path: Path) -> dict[str, Any]:
    if not isinstance(value, dict):
        raise NotOfTypeError
    return {
        decode(shape.key, key, (*path, "key")): decode(shape.value, item, (*path, plain(key)))
        for key, item in value.items()
    }


def _integer(shape: Any, value: Any, _path: Path) -> int:
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    if not isinstance(value, int) or isinstance(value, bool):
        raise NotOfTypeError
    return whole_number(shape.type_name, value)


def _float(_shape: Any, value: Any, _path: Path) -> float:
    if not isinstance(value, (int, float)) or isinstance(value, bool):
        raise NotOfTypeError
    try:
        return finite(float(value))
    except OverflowError as error:
        raise NotOfTypeError from error


def _boolean(_shape: Any, value: Any, _path: Path) -> bool:
    if not isinstance(value, bool):
        raise NotOfTypeError
    return value


def _timestamp(shape: Any, value: Any, _path: Path) -> Any:
    if isinstance(value, bool) or not isinstance(value, (str, int, float)):
        raise NotOfTypeError
    given = shape.serialization.get("timestampFormat")
    return time_from(value, given or ("iso8601" if isinstance(value, str) else "unixtimestamp"))


def _blob(_shape: Any, value: Any, _path: Path) -> bytes:
    return blob_from(_text(_shape, value, _path))


def _text(_shape: Any, value: Any, _path: Path) -> str:
    if not isinstance(value, str):
        raise NotOfTypeError
    return plain(value)


_DECODERS: dict[str, Decoder] = {
    "structure": _structure,
    "list": _list,
    "map": _map,
    **dict.fromkeys(BITS, _integer),
    "float": _float,
    "double": _float,
    "boolean": _boolean,
    "timestamp": _timestamp,
    "blob": _blob,
}


def encode(shape: Any, value: Any) -> Any:
    """A provider's value in JSON's types. Members that are None or not in the shape are left out."""
    kind = shape.type_name
    if kind == "structure":
        if shape.is_document_type:
            return value
        return {
            member.serialization.get("name", name): encode(member, item)
            for name, member in shape.members.items()
            if (item := value.get(name)) is not None
        }
    if kind == "list":
        if isinstance(value, (str, bytes, Mapping)) or not isinstance(value, Sequence):
            raise TypeError(f"{shape.name} must be a list, not {type(value).__name__}")
        return [None if item is None else encode(shape.member, item) for item in value]
    if kind == "map":
        return {key: encode(shape.value, item) for key, item in value.items()}
    if kind == "timestamp":
        return time_to(value, shape.serialization.get("timestampFormat", "unixtimestamp"))
    return blob_to(value) if kind == "blob" else value


# The JSON 1.0 and 1.1 protocols (Application Auto Scaling): the operation in a header, JSON in and out.


class JsonCodec:
    """The JSON protocol of one service."""

    body_limit = 4 << 20
    style = Style.JSON

    def __init__(self, service: ServiceModel) -> None:
        self.service = service
        self.prefix = str(service.metadata.get("targetPrefix", ""))
        self.content_type = f"application/x-amz-json-{service.metadata.get('jsonVersion', '1.0')}"

    def operation(self, request: HttpRequest) -> OperationModel:
        """The operation in the header X-Amz-Target, as `Prefix.Operation`."""
        if request.method != "POST":
            raise AwsError(
                "MethodNotAllowed", f"The method {shown(request.method)} is not allowed: use POST.", 405
            )
        target = request.header("x-amz-target")
        prefix, _, name = target.rpartition(".")
        found = operation_or_none(self.service, name)
        if found is None or prefix != self.prefix:
            raise AwsError("InvalidAction", f"There is no operation {shown(target)}.")
        return found

    def parse(self, request: HttpRequest, operation: OperationModel) -> dict[str, Any]:
        """The parameters. Those that the model does not know are ignored."""
        document = self.load(request.body)
        if operation.input_shape is None:
            return {}
        parameters: dict[str, Any] = decode(operation.input_shape, document)
        return parameters

    def unmodelled(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        shape = operation.input_shape
        return [] if shape is None else _unmodelled(shape, self.load(request.body))

    def load(self, body: bytes) -> Any:
        """The document in a request's body. Raises AwsError."""
        return load(body)

    def refuse(self, problems: Sequence[Problem], operation: OperationModel) -> AwsError:
        return refuse_as_json(problems, operation)

    def result(self, output: dict[str, Any], operation: OperationModel, request_id: str) -> HttpResponse:
        shape = operation.output_shape
        document = {} if shape is None else encode(shape, output)
        headers = {"Content-Type": self.content_type, "x-amzn-RequestId": request_id}
        return HttpResponse(200, json.dumps(document, allow_nan=False).encode(), headers)

    def error(self, error: AwsError, request_id: str) -> HttpResponse:
        return write_error(error, self.style, request_id)


# The RPC protocol with CBOR (Performance Insights): the documents of the JSON protocol in fewer bytes.

CONTENT = {"Content-Type": "application/cbor", "smithy-protocol": "rpc-v2-cbor"}


class CborCodec(JsonCodec):
    """The protocol of one service."""

    style = Style.CBOR

    def operation(self, request: HttpRequest) -> OperationModel:
        """The operation in the path `/service/NAME/operation/Operation`."""
        found = operation_or_none(self.service, request.path.rpartition("/")[2])
        if found is None:
            raise AwsError("InvalidAction", f"There is no operation {shown(request.path)}.")
        return found

    def load(self, body: bytes) -> Any:
        try:
            return _plain(cbor2.loads(body)) if body else {}
        except (cbor2.CBORError, RecursionError, ValueError) as error:
            raise AwsError("SerializationException", "The request's body is not valid CBOR.") from error

    def result(self, output: dict[str, Any], operation: OperationModel, request_id: str) -> HttpResponse:
        shape = operation.output_shape
        document = {} if shape is None else _timed(shape, encode(shape, output))
        return HttpResponse(200, cbor2.dumps(document), {**CONTENT, "x-amzn-RequestId": request_id})


def _plain(value: Any) -> Any:
    """A value in JSON's types."""
    if isinstance(value, dict):
        return {str(name): _plain(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_plain(item) for item in value]
    if isinstance(value, datetime):
        return value.timestamp()
    return base64.b64encode(value).decode() if isinstance(value, bytes) else value


def _timed(shape: Any, value: Any) -> Any:
    """A value with its times in CBOR's format: a tag, and the seconds since the epoch."""
    if shape.type_name == "timestamp":
        return cbor2.CBORTag(1, value)
    if shape.type_name == "structure":
        return {name: _timed(shape.members[name], item) for name, item in value.items()}
    if shape.type_name == "list":
        return [_timed(shape.member, item) for item in value]
    return value


# The REST JSON protocol (DSQL, the Data API): parameters in path, query string, headers and a JSON body.

LABEL = re.compile(r"\{(\w+)(\+?)\}")
ELSEWHERE = ("uri", "querystring", "header", "headers", "statusCode")
"""The locations of members that are not in the body."""


@dataclass(frozen=True, slots=True)
class Route:
    """The method and path of an operation."""

    method: str
    path: re.Pattern[str]
    literals: int
    """The number of fixed characters in the path; if two routes match, the one with more is used."""
    needs: frozenset[str]
    """Names that must be in the query string."""
    operation: str


class RestJsonCodec(JsonCodec):
    """The REST JSON protocol of one service."""

    style = Style.REST_JSON

    @cached_property
    def routes(self) -> list[Route]:
        """Every operation's route, the most specific first."""
        routes = [self._route(name) for name in self.service.operation_names]
        return sorted(routes, key=lambda route: (len(route.needs), route.literals), reverse=True)

    def _route(self, name: str) -> Route:
        http = self.service.operation_model(name).http
        path, _, query = http["requestUri"].partition("?")
        pattern, end = "", 0
        for label in LABEL.finditer(path):
            pattern += re.escape(path[end : label.start()])
            pattern += f"(?P<{label[1]}>{'.+' if label[2] else '[^/]+'})"
            end = label.end()
        pattern += re.escape(path[end:])
        return Route(
            http["method"],
            re.compile(pattern.rstrip("/") + "/?"),
            len(LABEL.sub("", path)),
            frozenset(parse_qs(query, keep_blank_values=True)),
            name,
        )

    def operation(self, request: HttpRequest) -> OperationModel:
        """The operation with this method and path."""
        for route, _ in self._matching(request):
            return self.service.operation_model(route.operation)
        raise AwsError(
            "InvalidAction", f"There is no operation {shown(request.method)} {shown(request.path)}.", 404
        )

    def _matching(self, request: HttpRequest) -> Iterator[tuple[Route, dict[str, str]]]:
        given = {part.partition("=")[0] for part in request.query.split("&")}
        for route in self.routes:
            if route.method == request.method and route.needs <= given:
                found = route.path.fullmatch(request.path)
                if found:
                    yield route, found.groupdict()

    def parse(self, request: HttpRequest, operation: OperationModel) -> dict[str, Any]:
        """The parameters, from the parts of the request that the model names."""
        shape: Any = operation.input_shape
        if shape is None:
            return {}
        labels = next(found for route, found in self._matching(request) if route.operation == operation.name)
        try:
            query = list(split_query(request.query))
            parts = {name: unquote_strict(text) for name, text in labels.items()}
        except ValueError as error:
            raise AwsError("MalformedQueryString", "The request's address is not in UTF-8.", 400) from error
        payload = shape.serialization.get("payload")
        parsed = self._body(request, shape, payload)
        for name, member in shape.members.items():
            wire = member.serialization.get("name", name)
            where = member.serialization.get("location")
            value: Any = None
            if where == "uri" and wire in parts:
                value = _scalar(member, parts[wire], (name,))
            elif where == "querystring":
                value = _from_query(member, [text for key, text in query if key == wire], query, (name,))
            elif where == "header" and wire.lower() in request.headers:
                value = _from_header(member, request.header(wire.lower()), (name,))
            elif where == "headers":
                value = {
                    key[len(wire) :]: text
                    for key, text in request.headers.items()
                    if key.startswith(wire.lower())
                }
            if value is not None and value != {}:
                parsed[name] = value
        return parsed

    def unmodelled(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        shape: Any = operation.input_shape
        if shape is None:
            return []
        found = [] if shape.serialization.get("payload") else super().unmodelled(request, operation)
        in_query = {
            member.serialization.get("name", name): member
            for name, member in shape.members.items()
            if member.serialization.get("location") == "querystring"
        }
        if any(member.type_name == "map" for member in in_query.values()):
            return found  # It takes every field of the query string.
        # Some SDKs name the operation in `x-id`.
        known = {*in_query, *self._route(operation.name).needs, "x-id"}
        return found + [
            name
            for name, text in split_query(request.query)
            if name not in known and text not in ("", "false") and not name.startswith("X-Amz-")
        ]

    def _body(self, request: HttpRequest, shape: Any, payload: str | None) -> dict[str, Any]:
        if payload is not None:
            member = shape.members[payload]
            if member.type_name in ("blob", "string"):
                body: Any = (
                    request.body if member.type_name == "blob" else request.body.decode("utf-8", "replace")
                )
                return {payload: body} if request.body else {}
            return {payload: decode(member, load(request.body), (payload,))} if request.body else {}
        document = load(request.body)
        if not isinstance(document, dict):
            raise InvalidInputError(Problem((), "type", document, WANTED["structure"]))
        parsed: dict[str, Any] = {}
        for name, member in shape.members.items():
            item = document.get(member.serialization.get("name", name))
            if item is not None and member.serialization.get("location") not in ELSEWHERE:
                parsed[name] = decode(member, item, (name,))
        return parsed

    def result(self, output: dict[str, Any], operation: OperationModel, request_id: str) -> HttpResponse:
        """The output, spread over status, headers and body as the model says."""
        status = int(operation.http.get("responseCode", 200))
        headers = {"Content-Type": "application/json", "x-amzn-RequestId": request_id}
        shape: Any = operation.output_shape
        if shape is None:
            return HttpResponse(status, b"{}", headers)
        body: dict[str, Any] = {}
        for name, member in shape.members.items():
            if (item := output.get(name)) is None:
                continue
            wire, where = member.serialization.get("name", name), member.serialization.get("location")
            if where == "header":
                headers[wire] = to_text(member, item, "rfc822")
            elif where == "headers":
                headers |= {f"{wire}{key}": str(text) for key, text in item.items()}
            elif where == "statusCode":
                status = int(item)
            else:
                body[wire] = encode(member, item)
        payload = shape.serialization.get("payload")
        if payload is not None:
            member, item = shape.members[payload], output.get(payload)
            if member.type_name in ("blob", "string"):
                data = item if isinstance(item, bytes) else str(item or "").encode()
                return HttpResponse(status, data, headers)
            return HttpResponse(
                status, json.dumps(encode(member, item or {}), allow_nan=False).encode(), headers
            )
        return HttpResponse(status, json.dumps(body, allow_nan=False).encode(), headers)


def _scalar(shape: Any, text: str, path: Path, time_format: str = "iso8601") -> Any:
    try:
        return from_text(shape, text, time_format)
    except NotOfTypeError as error:
        raise InvalidInputError(Problem(path, "type", text, WANTED[shape.type_name])) from error


def _from_query(shape: Any, values: list[str], query: list[tuple[str, str]], path: Path) -> Any:
    if shape.type_name == "map":
        return dict(query) or None
    if not values:
        return None
    if shape.type_name == "list":
        return [_scalar(shape.member, text, (*path, at)) for at, text in enumerate(values, start=1)]
    return _scalar(shape, values[0], path)


def _from_header(shape: Any, text: str, path: Path) -> Any:
    if shape.type_name == "list":
        items = enumerate(text.split(","), start=1)
        return [_scalar(shape.member, item.strip(), (*path, at)) for at, item in items]
    return _scalar(shape, text, path, "rfc822")
