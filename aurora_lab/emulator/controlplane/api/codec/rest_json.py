"""The REST JSON protocol (DSQL, the Data API). Parameters are in the path, query string, headers and JSON body."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any
from urllib.parse import parse_qs

from aurora_lab.emulator.controlplane.api.codec.error_responses import WireProtocol, truncate_value
from aurora_lab.emulator.controlplane.api.codec.json import (
    NON_BODY_LOCATIONS,
    JsonCodec,
    decode_value,
    encode_value,
    parse_json_body,
)
from aurora_lab.emulator.controlplane.api.codec.scalars import (
    TYPE_DESCRIPTIONS,
    TypeMismatchError,
    format_scalar,
    parse_scalar,
)
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamPath, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    HttpResponse,
    parse_query_string,
    unquote_strict,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError

if TYPE_CHECKING:
    from botocore.model import OperationModel


PATH_LABEL_PATTERN = re.compile(r"\{(\w+)(\+?)\}")


@dataclass(frozen=True, slots=True)
class Route:
    """The method and path of an operation."""

    method: str
    path: re.Pattern[str]
    literal_length: int
    """The number of fixed characters in the path; if two routes match, the one with more is used."""
    required_query: frozenset[str]
    """Names that must be in the query string."""
    operation: str


class RestJsonCodec(JsonCodec):
    """The REST JSON protocol of one service."""

    protocol = WireProtocol.REST_JSON

    @cached_property
    def routes(self) -> list[Route]:
        """Every operation's route, the most specific first."""
        routes = [self._build_route(name) for name in self.service.operation_names]
        return sorted(
            routes, key=lambda route: (len(route.required_query), route.literal_length), reverse=True
        )

    def _build_route(self, name: str) -> Route:
        http = self.service.operation_model(name).http
        path, _, query = http["requestUri"].partition("?")
        pattern = ""
        end = 0
        for label in PATH_LABEL_PATTERN.finditer(path):
            pattern += re.escape(path[end : label.start()])
            pattern += f"(?P<{label[1]}>{'.+' if label[2] else '[^/]+'})"
            end = label.end()
        pattern += re.escape(path[end:])
        return Route(
            http["method"],
            re.compile(pattern.rstrip("/") + "/?"),
            len(PATH_LABEL_PATTERN.sub("", path)),
            frozenset(parse_qs(query, keep_blank_values=True)),
            name,
        )

    def resolve_operation(self, request: HttpRequest) -> OperationModel:
        """Return the operation whose route matches the request."""
        for route, _ in self._matching_routes(request):
            return self.service.operation_model(route.operation)
        raise AwsError(
            "InvalidAction",
            f"There is no operation {truncate_value(request.method)} {truncate_value(request.path)}.",
            404,
        )

    def _matching_routes(self, request: HttpRequest) -> Iterator[tuple[Route, dict[str, str]]]:
        query_names = {part.partition("=")[0] for part in request.query.split("&")}
        for route in self.routes:
            if route.method == request.method and route.required_query <= query_names:
                match = route.path.fullmatch(request.path)
                if match:
                    yield route, match.groupdict()

    def parse_params(self, request: HttpRequest, operation: OperationModel) -> dict[str, Any]:
        """Collect each parameter from the part of the request that the model specifies."""
        shape: Any = operation.input_shape
        if shape is None:
            return {}
        labels = next(
            groups for route, groups in self._matching_routes(request) if route.operation == operation.name
        )
        try:
            query = list(parse_query_string(request.query))
            path_values = {name: unquote_strict(text) for name, text in labels.items()}
        except ValueError as error:
            raise AwsError("MalformedQueryString", "The request's URL is not valid UTF-8.", 400) from error
        payload = shape.serialization.get("payload")
        parsed = self._parse_body_params(request, shape, payload)
        for name, member in shape.members.items():
            wire_name = member.serialization.get("name", name)
            location = member.serialization.get("location")
            value: Any = None
            if location == "uri" and wire_name in path_values:
                value = _parse_scalar_param(member, path_values[wire_name], (name,))
            elif location == "querystring":
                value = _parse_query_param(
                    member, [text for key, text in query if key == wire_name], query, (name,)
                )
            elif location == "header" and wire_name.lower() in request.headers:
                value = _parse_header_param(member, request.header(wire_name.lower()), (name,))
            elif location == "headers":
                value = {
                    key[len(wire_name) :]: text
                    for key, text in request.headers.items()
                    if key.startswith(wire_name.lower())
                }
            if value is not None and value != {}:
                parsed[name] = value
        return parsed

    def unmodelled_params(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        shape: Any = operation.input_shape
        if shape is None:
            return []
        names = [] if shape.serialization.get("payload") else super().unmodelled_params(request, operation)
        in_query = {
            member.serialization.get("name", name): member
            for name, member in shape.members.items()
            if member.serialization.get("location") == "querystring"
        }
        if any(member.type_name == "map" for member in in_query.values()):
            return names  # The map accepts every field of the query string.
        # Some SDKs name the operation in `x-id`.
        known = {*in_query, *self._build_route(operation.name).required_query, "x-id"}
        return names + [
            name
            for name, text in parse_query_string(request.query)
            if name not in known and text not in ("", "false") and not name.startswith("X-Amz-")
        ]

    def _parse_body_params(self, request: HttpRequest, shape: Any, payload: str | None) -> dict[str, Any]:
        if payload is not None:
            member = shape.members[payload]
            if member.type_name in ("blob", "string"):
                body: Any = (
                    request.body if member.type_name == "blob" else request.body.decode("utf-8", "replace")
                )
                return {payload: body} if request.body else {}
            return (
                {payload: decode_value(member, parse_json_body(request.body), (payload,))}
                if request.body
                else {}
            )
        document = parse_json_body(request.body)
        if not isinstance(document, dict):
            raise InvalidInputError(ParamViolation((), "type", document, TYPE_DESCRIPTIONS["structure"]))
        parsed: dict[str, Any] = {}
        for name, member in shape.members.items():
            item = document.get(member.serialization.get("name", name))
            if item is not None and member.serialization.get("location") not in NON_BODY_LOCATIONS:
                parsed[name] = decode_value(member, item, (name,))
        return parsed

    def serialize_result(
        self, output: dict[str, Any], operation: OperationModel, request_id: str
    ) -> HttpResponse:
        """Distribute the output over status, headers and body, as the model specifies."""
        status = int(operation.http.get("responseCode", 200))
        headers = {"Content-Type": "application/json", "x-amzn-RequestId": request_id}
        shape: Any = operation.output_shape
        if shape is None:
            return HttpResponse(status, b"{}", headers)
        body: dict[str, Any] = {}
        for name, member in shape.members.items():
            if (item := output.get(name)) is None:
                continue
            wire_name = member.serialization.get("name", name)
            location = member.serialization.get("location")
            if location == "header":
                headers[wire_name] = format_scalar(member, item, "rfc822")
            elif location == "headers":
                headers |= {f"{wire_name}{key}": str(text) for key, text in item.items()}
            elif location == "statusCode":
                status = int(item)
            else:
                body[wire_name] = encode_value(member, item)
        payload = shape.serialization.get("payload")
        if payload is not None:
            member = shape.members[payload]
            item = output.get(payload)
            if member.type_name in ("blob", "string"):
                data = item if isinstance(item, bytes) else str(item or "").encode()
                return HttpResponse(status, data, headers)
            return HttpResponse(
                status, json.dumps(encode_value(member, item or {}), allow_nan=False).encode(), headers
            )
        return HttpResponse(status, json.dumps(body, allow_nan=False).encode(), headers)


def _parse_scalar_param(shape: Any, text: str, path: ParamPath, time_format: str = "iso8601") -> Any:
    try:
        return parse_scalar(shape, text, time_format)
    except TypeMismatchError as error:
        raise InvalidInputError(
            ParamViolation(path, "type", text, TYPE_DESCRIPTIONS[shape.type_name])
        ) from error


def _parse_query_param(shape: Any, values: list[str], query: list[tuple[str, str]], path: ParamPath) -> Any:
    if shape.type_name == "map":
        return dict(query) or None
    if not values:
        return None
    if shape.type_name == "list":
        return [
            _parse_scalar_param(shape.member, text, (*path, index))
            for index, text in enumerate(values, start=1)
        ]
    return _parse_scalar_param(shape, values[0], path)


def _parse_header_param(shape: Any, text: str, path: ParamPath) -> Any:
    if shape.type_name == "list":
        items = enumerate(text.split(","), start=1)
        return [_parse_scalar_param(shape.member, item.strip(), (*path, index)) for index, item in items]
    return _parse_scalar_param(shape, text, path, "rfc822")
