"""The query protocol of RDS and CloudWatch: form fields in, XML out. Neither has flattened lists or maps."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

lazy from botocore.model import OperationModel, ServiceModel

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.base import find_operation, wire_name
from aurora_lab.emulator.controlplane.api.codec.error_responses import (
    XML_CONTENT_TYPE,
    WireProtocol,
    build_error_response,
    escape_xml,
    truncate_value,
)
from aurora_lab.emulator.controlplane.api.codec.scalars import (
    TYPE_DESCRIPTIONS,
    TypeMismatchError,
    format_scalar,
    parse_scalar,
)
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamPath, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse, parse_query_string
from aurora_lab.emulator.controlplane.api.errors import AwsError

MAX_FIELD_DEPTH = 12
"""The maximum number of dots in a field's name. No operation needs this many."""

MAX_FIELDS = 10_000
"""Far more than are needed to set all parameters of a parameter group in one request."""

LIST_INDEX_PATTERN = re.compile(r"[1-9][0-9]{0,9}")

EMPTY_MEANS_UNSET_PREFIXES = ("Describe", "Create", "Restore")
"""In these operations, an empty string counts as missing. In a modification, it may mean "remove the value"."""

PROTOCOL_FIELDS = frozenset({"Action", "Version", "DestinationRegion", "SourceRegion"})
"""The protocol's own fields, and those that SDKs add when they copy from another Region."""
UNSET_FIELD_VALUES = (None, "", "false", "0")


class FieldNode:
    """A node in the tree of dotted form field names, such as `Tags.Tag.1.Key`."""

    __slots__ = ("children", "value")

    def __init__(self) -> None:
        self.value: str | None = None
        self.children: dict[str, FieldNode] = {}


class QueryCodec:
    """The query protocol of one service."""

    max_body_bytes = 1 << 20

    def __init__(self, service: ServiceModel) -> None:
        self.service = service
        self.namespace = str(service.metadata.get("xmlNamespace", ""))

    def resolve_operation(self, request: HttpRequest) -> OperationModel:
        """Return the operation named by the field `Action`. The field `Version` must be the API's only version."""
        if request.method not in ("GET", "POST"):
            raise AwsError(
                "MethodNotAllowed",
                f"The method {truncate_value(request.method)} is not allowed: use POST or GET.",
                405,
            )
        fields = _read_fields(request)
        action = fields.get("Action")
        version = fields.get("Version") or "NO_VERSION_SPECIFIED"
        if not action:
            raise AwsError("MissingAction", "The request must contain the parameter Action")
        operation = find_operation(self.service, action)
        if operation is None or version != self.service.api_version:
            raise AwsError(
                "InvalidAction",
                f"Could not find operation {truncate_value(action)} for version {truncate_value(version)}",
            )
        return operation

    def parse_params(self, request: HttpRequest, operation: OperationModel) -> Document:
        """Return the parameters. Fields that the model doesn't know are ignored, as on AWS.

        Empty optional fields are ignored, too, in operations that list or create something. So a client that describes
        resources with an empty identifier gets all of them, and Terraform can send empty strings for a version or
        database that isn't set.
        """
        shape = operation.input_shape
        if shape is None:
            return {}
        params = _parse_structure(shape, _build_field_tree(_read_fields(request)), ())
        if not operation.name.startswith(EMPTY_MEANS_UNSET_PREFIXES):
            return params
        return {
            name: value for name, value in params.items() if value != "" or name in shape.required_members
        }

    def unmodelled_params(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        fields = {
            name: value
            for name, value in _read_fields(request).items()
            if value not in UNSET_FIELD_VALUES
            and name not in PROTOCOL_FIELDS
            and not name.startswith("X-Amz-")
        }
        shape = operation.input_shape
        return list(fields if shape is None else _find_unmodelled(shape, _build_field_tree(fields), ""))

    def validation_error(self, violations: Sequence[ParamViolation], _operation: OperationModel) -> AwsError:
        """Return the error for the first violation, in RDS's wording. A missing parameter takes precedence."""
        violation = next((p for p in violations if p.rule == "required"), violations[0])
        name = _field_name(violation.path)
        if violation.rule == "required":
            return AwsError("MissingParameter", f"The request must contain the parameter {name}")
        return AwsError("InvalidParameterValue", _format_violation(violation, name))

    def serialize_result(self, output: Document, operation: OperationModel, request_id: str) -> HttpResponse:
        """Return the output in its XML wrapper, with the request id."""
        name = operation.name
        shape = operation.output_shape
        parts: list[str] = []
        if shape is not None:
            wrapper = shape.serialization.get("resultWrapper", f"{name}Result")
            _write_value(parts, wrapper, shape, output)
        body = (
            f'<{name}Response xmlns="{escape_xml(self.namespace)}">{"".join(parts)}'
            f"<ResponseMetadata><RequestId>{request_id}</RequestId></ResponseMetadata></{name}Response>"
        )
        return HttpResponse(
            200, body.encode(), {"Content-Type": XML_CONTENT_TYPE, "x-amzn-RequestId": request_id}
        )

    def serialize_error(self, error: AwsError, request_id: str) -> HttpResponse:
        return build_error_response(error, WireProtocol.QUERY, request_id, self.namespace)


def _read_fields(request: HttpRequest) -> Mapping[str, str]:
    """Return the fields of the query string and the form. Raise AwsError if they are malformed."""
    fields: dict[str, str] = {}
    if request.query.count("&") + request.body.count(b"&") > MAX_FIELDS:
        raise AwsError("MalformedQueryString", f"The request has more than {MAX_FIELDS} parameters.", 404)
    try:
        for source in (request.query, request.body.decode("utf-8")):
            for name, value in parse_query_string(source):
                if name in fields:
                    raise AwsError(
                        "MalformedQueryString",
                        f"The parameter {truncate_value(name)} is given more than once.",
                        404,
                    )
                fields[name] = value
    except ValueError as error:
        raise AwsError("MalformedQueryString", "The request is not valid UTF-8 form data.", 404) from error
    return fields


def _build_field_tree(fields: Mapping[str, str]) -> FieldNode:
    root = FieldNode()
    for name, value in fields.items():
        if name.count(".") > MAX_FIELD_DEPTH:
            continue
        node = root
        for step in name.split("."):
            node = node.children.setdefault(step, FieldNode())
        node.value = value
    return root


def _find_unmodelled(shape: Any, node: FieldNode, prefix: str) -> Iterator[str]:
    if shape.type_name == "list":
        for container in node.children.values():
            for item in container.children.values():
                yield from _find_unmodelled(shape.member, item, prefix)
    elif shape.type_name == "structure":
        members = {wire_name(member, name): member for name, member in shape.members.items()}
        for name, child in node.children.items():
            if name in members:
                yield from _find_unmodelled(members[name], child, f"{prefix}{name}.")
            else:
                yield f"{prefix}{name}"


def _parse_value(shape: Any, node: FieldNode, path: ParamPath) -> Any:
    kind = shape.type_name
    # An empty value is how clients send an empty list.
    if node.value and kind in ("structure", "list", "map"):
        raise _type_error(shape, node.value, path)
    if kind == "structure":
        return _parse_structure(shape, node, path)
    if kind == "list":
        return _parse_list(shape, node, path)
    if kind == "map":
        return _parse_map(shape, node, path)
    if node.value is None:
        raise _type_error(shape, "a structure", path)
    try:
        return parse_scalar(shape, node.value)
    except TypeMismatchError as error:
        raise _type_error(shape, node.value, path) from error


def _parse_structure(shape: Any, node: FieldNode, path: ParamPath) -> Document:
    parsed = {}
    for name, member in shape.members.items():
        child = node.children.get(wire_name(member, name))
        if child is not None:
            parsed[name] = _parse_value(member, child, (*path, name))
    return parsed


def _parse_list(shape: Any, node: FieldNode, path: ParamPath) -> list[Any]:
    # RDS has its own item names (`Tags.Tag.1`), but its documentation mostly uses `Tags.member.1`. Accept both.
    item_name = wire_name(shape.member, "member")
    containers = [node.children[n] for n in {item_name, "member"} if n in node.children]
    items: dict[int, FieldNode] = {}
    for container in containers:
        for key, child in container.children.items():
            if not LIST_INDEX_PATTERN.fullmatch(key) or int(key) in items:
                raise _type_error(shape, key, path)
            items[int(key)] = child
    if not items and node.children:
        raise _type_error(shape, next(iter(node.children)), path)
    # Positions may have gaps; only their order counts.
    return [_parse_value(shape.member, items[index], (*path, index)) for index in sorted(items)]


def _parse_map(shape: Any, node: FieldNode, path: ParamPath) -> Document:
    container = node.children.get("entry", FieldNode())
    key_name = wire_name(shape.key, "key")
    value_name = wire_name(shape.value, "value")
    parsed = {}
    for position, entry in container.children.items():
        key = entry.children.get(key_name)
        value = entry.children.get(value_name)
        if not LIST_INDEX_PATTERN.fullmatch(position) or key is None or value is None:
            raise _type_error(shape, position, path)
        name = _parse_value(shape.key, key, (*path, "key"))
        parsed[name] = _parse_value(shape.value, value, (*path, name))
    if not parsed and node.children:
        raise _type_error(shape, next(iter(node.children)), path)
    return parsed


def _type_error(shape: Any, value: str, path: ParamPath) -> InvalidInputError:
    expected = TYPE_DESCRIPTIONS[shape.type_name]
    if shape.type_name == "list":
        name = _field_name(path)
        item = wire_name(shape.member, "member")
        expected = f"a list, written as {name}.{item}.1, {name}.{item}.2"
    return InvalidInputError(ParamViolation(path, "type", value, expected))


def _field_name(path: ParamPath) -> str:
    return ".".join(f"member.{step}" if isinstance(step, int) else step for step in path)


def _format_violation(violation: ParamViolation, name: str) -> str:
    value = truncate_value(violation.value)
    low = violation.minimum
    high = violation.maximum
    if low is not None and high is not None:
        bounds = f"between {low} and {high}"
    else:
        bounds = f"at least {low}" if low is not None else f"at most {high}"
    if violation.rule == "range":
        return f"Invalid value {value} for {name}. Must be {bounds}"
    if violation.rule == "length":
        if violation.value == "":
            return f"The parameter {name} must be provided and must not be blank."
        unit = "items" if isinstance(violation.value, list) else "characters"
        return f"Invalid length of the parameter {name}: {len(violation.value)} {unit}. Must be {bounds}"
    return f"Invalid value {value} for {name}. " + {
        "enum": f"Must be one of: {violation.expected}",
        "pattern": f"Must match the pattern {violation.expected}",
        "union": f"Must have exactly one of: {violation.expected}",
        "marker": "Must be a marker that this operation returned earlier",
    }.get(violation.rule, f"Must be {violation.expected}")


def _write_value(parts: list[str], name: str, shape: Any, value: Any) -> None:
    kind = shape.type_name
    if kind not in ("structure", "list", "map"):
        parts.append(f"<{name}>{escape_xml(format_scalar(shape, value))}</{name}>")
        return
    parts.append(f"<{name}>")
    if kind == "structure":
        for key, member in shape.members.items():
            if (item := value.get(key)) is not None:
                _write_value(parts, wire_name(member, key), member, item)
    elif kind == "list":
        if isinstance(value, (str, bytes, Mapping)):
            raise TypeError(f"{name} must be a list, not {type(value).__name__}")
        for item in value:
            _write_value(parts, wire_name(shape.member, "member"), shape.member, item)
    else:
        for key, item in value.items():
            parts.append("<entry>")
            _write_value(parts, wire_name(shape.key, "key"), shape.key, key)
            _write_value(parts, wire_name(shape.value, "value"), shape.value, item)
            parts.append("</entry>")
    parts.append(f"</{name}>")
