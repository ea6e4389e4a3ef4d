"""The REST JSON protocol (DSQL, the Data API). Parameters are in the path, query string and JSON body.

These services have no raw payloads, and return everything in the body.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qs, unquote

lazy from botocore.model import OperationModel, ServiceModel

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.base import wire_name
from aurora_lab.emulator.controlplane.api.codec.error_responses import WireProtocol, truncate_value
from aurora_lab.emulator.controlplane.api.codec.json import (
    JsonCodec,
    decode_value,
    parse_json_body,
)
from aurora_lab.emulator.controlplane.api.codec.scalars import (
    TYPE_DESCRIPTIONS,
    TypeMismatchError,
    parse_scalar,
)
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamPath, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    parse_query_string,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError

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

    def __init__(self, service: ServiceModel) -> None:
        super().__init__(service)
        self.content_type = "application/json"
        routes = map(self._build_route, service.operation_names)
        self.routes = sorted(
            routes, key=lambda route: (len(route.required_query), route.literal_length), reverse=True
        )
        """Every operation's route, the most specific first."""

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

    def parse_params(self, request: HttpRequest, operation: OperationModel) -> Document:
        """Collect each parameter from the part of the request that the model specifies."""
        shape: Any = operation.input_shape
        if shape is None:
            return {}
        labels = next(
            groups for route, groups in self._matching_routes(request) if route.operation == operation.name
        )
        try:
            fields_by_location = {
                "uri": [(name, unquote(text, errors="strict")) for name, text in labels.items()],
                "querystring": parse_query_string(request.query),
                # So that a header that AWS adds later is refused, and not ignored.
                "header": list(request.headers.items()),
            }
        except ValueError as error:
            raise AwsError("MalformedQueryString", "The request's URL is not valid UTF-8.", 400) from error
        document = parse_json_body(request.body)
        if not isinstance(document, dict):
            raise InvalidInputError(ParamViolation((), "type", document, TYPE_DESCRIPTIONS["structure"]))
        parsed = {}
        for name, member in shape.members.items():
            key = wire_name(member, name)
            location = member.serialization.get("location")
            if location is None and document.get(key) is not None:
                parsed[name] = decode_value(member, document[key], (name,))
            elif location in fields_by_location:
                key = key.lower() if location == "header" else key
                if texts := [text for field, text in fields_by_location[location] if field == key]:
                    parsed[name] = _parse_param(member, texts, (name,))
        return parsed

    def unmodelled_params(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        shape: Any = operation.input_shape
        if shape is None:
            return []
        in_query = (
            wire_name(member, name)
            for name, member in shape.members.items()
            if member.serialization.get("location") == "querystring"
        )
        # Some SDKs name the operation in `x-id`.
        known = {*in_query, *self._build_route(operation.name).required_query, "x-id"}
        return super().unmodelled_params(request, operation) + [
            name
            for name, text in parse_query_string(request.query)
            if name not in known and text not in ("", "false") and not name.startswith("X-Amz-")
        ]


def _parse_param(shape: Any, texts: list[str], path: ParamPath) -> Any:
    """Parse the values of a field outside the body. A list repeats its field for each item."""
    if shape.type_name == "list":
        return [
            _parse_param(shape.member, [text], (*path, index)) for index, text in enumerate(texts, start=1)
        ]
    try:
        return parse_scalar(shape, texts[0])
    except TypeMismatchError as error:
        raise InvalidInputError(
            ParamViolation(path, "type", texts[0], TYPE_DESCRIPTIONS[shape.type_name])
        ) from error
