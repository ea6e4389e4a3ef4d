"""The query protocol of RDS, STS and IAM: form fields in, XML out."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from aurora_lab.emulator.controlplane.api.codec.base import (
    WANTED,
    XML,
    HttpRequest,
    HttpResponse,
    InvalidInputError,
    NotOfTypeError,
    Path,
    Problem,
    Style,
    from_text,
    operation_or_none,
    shown,
    split_query,
    to_text,
    write_error,
    xml_text,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError

if TYPE_CHECKING:
    from botocore.model import OperationModel, ServiceModel, Shape

DEPTH = 12
"""The maximum depth of a field's name; no operation needs as much."""

MAX_FIELDS = 10_000
"""The maximum number of fields of a request, many times what a list of all parameters of a group needs."""

POSITION = re.compile(r"[1-9][0-9]{0,9}")

EMPTY_IS_NONE = ("Describe", "Create", "Restore")
"""In these operations, an empty text counts as missing. In a modification it may mean: remove the value."""

NOT_PARAMETERS = frozenset({"Action", "Version", "DestinationRegion", "SourceRegion"})
"""Fields of the protocol, and those that SDKs add by themselves to copy from another Region."""
OFF_TEXTS = (None, "", "false", "0")


class Node:
    """A form field and the fields whose names continue its name."""

    __slots__ = ("children", "value")

    def __init__(self) -> None:
        self.value: str | None = None
        self.children: dict[str, Node] = {}


class QueryCodec:
    """The query protocol of one service."""

    body_limit = 1 << 20

    def __init__(self, service: ServiceModel) -> None:
        self.service = service
        self.namespace = str(service.metadata.get("xmlNamespace", ""))

    def operation(self, request: HttpRequest) -> OperationModel:
        """The operation in the field `Action`; `Version` has to be the API's only version."""
        if request.method not in ("GET", "POST"):
            raise AwsError(
                "MethodNotAllowed",
                f"The method {shown(request.method)} is not allowed: use POST or GET.",
                405,
            )
        fields = _fields(request)
        action, version = fields.get("Action"), fields.get("Version") or "NO_VERSION_SPECIFIED"
        if not action:
            raise AwsError("MissingAction", "The request must contain the parameter Action")
        found = operation_or_none(self.service, action)
        if found is None or version != self.service.api_version:
            raise AwsError(
                "InvalidAction", f"Could not find operation {shown(action)} for version {shown(version)}"
            )
        return found

    def parse(self, request: HttpRequest, operation: OperationModel) -> dict[str, Any]:
        """The parameters. Fields that the model does not know are ignored, as AWS ignores them.

        So are empty optional ones in operations that list or create something: a tool with an empty option
        gets the whole list, and Terraform sends empty texts for a version or a database that isn't set.
        """
        shape = operation.input_shape
        if shape is None:
            return {}
        parameters = _structure(shape, _tree(_fields(request)), ())
        if not operation.name.startswith(EMPTY_IS_NONE):
            return parameters
        return {
            name: value for name, value in parameters.items() if value != "" or name in shape.required_members
        }

    def unmodelled(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        fields = {
            name: value
            for name, value in _fields(request).items()
            if value not in OFF_TEXTS and name not in NOT_PARAMETERS and not name.startswith("X-Amz-")
        }
        shape = operation.input_shape
        return list(fields if shape is None else _unmodelled(shape, _tree(fields), ""))

    def refuse(self, problems: Sequence[Problem], _operation: OperationModel) -> AwsError:
        """The error for the first problem, worded as RDS does."""
        problem = next((p for p in problems if p.rule == "required"), problems[0])
        name = _field_name(problem.path)
        if problem.rule == "required":
            return AwsError("MissingParameter", f"The request must contain the parameter {name}")
        return AwsError("InvalidParameterValue", _sentence(problem, name))

    def result(self, output: dict[str, Any], operation: OperationModel, request_id: str) -> HttpResponse:
        """The output in its wrapper, with the request's id."""
        name, shape = operation.name, operation.output_shape
        parts: list[str] = []
        if shape is not None:
            wrapper = shape.serialization.get("resultWrapper", f"{name}Result")
            _write_structure(parts, wrapper, shape, output)
        body = (
            f'<{name}Response xmlns="{xml_text(self.namespace)}">{"".join(parts)}'
            f"<ResponseMetadata><RequestId>{request_id}</RequestId></ResponseMetadata></{name}Response>"
        )
        return HttpResponse(200, body.encode(), {"Content-Type": XML, "x-amzn-RequestId": request_id})

    def error(self, error: AwsError, request_id: str) -> HttpResponse:
        return write_error(error, Style.QUERY, request_id, self.namespace)


def _fields(request: HttpRequest) -> Mapping[str, str]:
    """The fields of the form and of the query string. Raises AwsError if they are malformed."""
    found: dict[str, str] = {}
    if request.query.count("&") + request.body.count(b"&") > MAX_FIELDS:
        raise AwsError("MalformedQueryString", f"The request has more than {MAX_FIELDS} parameters.", 404)
    try:
        for source in (request.query, request.body.decode("utf-8")):
            for name, value in split_query(source):
                if name in found:
                    raise AwsError(
                        "MalformedQueryString", f"The parameter {shown(name)} is given more than once.", 404
                    )
                found[name] = value
    except ValueError as error:
        raise AwsError("MalformedQueryString", "The request is not a form in UTF-8.", 404) from error
    return found


def _tree(fields: Mapping[str, str]) -> Node:
    root = Node()
    for name, value in fields.items():
        if name.count(".") > DEPTH:
            continue
        node = root
        for step in name.split("."):
            node = node.children.setdefault(step, Node())
        node.value = value
    return root


def _unmodelled(shape: Any, node: Node, prefix: str) -> Iterator[str]:
    if shape.type_name == "list":
        for holder in [node] if shape.serialization.get("flattened") else node.children.values():
            for item in holder.children.values():
                yield from _unmodelled(shape.member, item, prefix)
    elif shape.type_name == "structure":
        members = {_wire_name(member, name): member for name, member in shape.members.items()}
        for name, child in node.children.items():
            if name in members:
                yield from _unmodelled(members[name], child, f"{prefix}{name}.")
            else:
                yield f"{prefix}{name}"


def _value(shape: Any, node: Node, path: Path) -> Any:
    kind = shape.type_name
    if kind == "structure":
        return _structure(shape, node, path)
    if kind == "list":
        return _list(shape, node, path)
    if kind == "map":
        return _map(shape, node, path)
    if node.value is None:
        raise _not_of_type(shape, "a structure", path)
    try:
        return from_text(shape, node.value)
    except NotOfTypeError as error:
        raise _not_of_type(shape, node.value, path) from error


def _structure(shape: Any, node: Node, path: Path) -> dict[str, Any]:
    _only_children(shape, node, path)
    parsed = {}
    for name, member in shape.members.items():
        child = node.children.get(_wire_name(member, name))
        if child is not None:
            parsed[name] = _value(member, child, (*path, name))
    return parsed


def _list(shape: Any, node: Node, path: Path) -> list[Any]:
    _only_children(shape, node, path)
    flat = shape.serialization.get("flattened")
    # RDS uses its own names for items (`Tags.Tag.1`), its documentation mostly `Tags.member.1`: both work.
    item_name = shape.member.serialization.get("name", "member")
    holders = [node] if flat else [node.children[n] for n in {item_name, "member"} if n in node.children]
    items: dict[int, Node] = {}
    for holder in holders:
        for key, child in holder.children.items():
            if not POSITION.fullmatch(key) or int(key) in items:
                raise _not_of_type(shape, key, path)
            items[int(key)] = child
    if not items and node.children:
        raise _not_of_type(shape, next(iter(node.children)), path)
    # Positions may have gaps; only their order counts.
    return [_value(shape.member, items[at], (*path, at)) for at in sorted(items)]


def _map(shape: Any, node: Node, path: Path) -> dict[str, Any]:
    _only_children(shape, node, path)
    holder = node if shape.serialization.get("flattened") else node.children.get("entry", Node())
    key_name, value_name = _wire_name(shape.key, "key"), _wire_name(shape.value, "value")
    parsed = {}
    for position, entry in holder.children.items():
        key, value = entry.children.get(key_name), entry.children.get(value_name)
        if not POSITION.fullmatch(position) or key is None or value is None:
            raise _not_of_type(shape, position, path)
        name = _value(shape.key, key, (*path, "key"))
        parsed[name] = _value(shape.value, value, (*path, name))
    if not parsed and node.children:
        raise _not_of_type(shape, next(iter(node.children)), path)
    return parsed


def _only_children(shape: Shape, node: Node, path: Path) -> None:
    # An empty value is how clients send an empty list; any other value is not a list or a structure.
    if node.value:
        raise _not_of_type(shape, node.value, path)


def _wire_name(shape: Shape, name: str) -> str:
    return str(shape.serialization.get("name", name))


def _not_of_type(shape: Any, value: str, path: Path) -> InvalidInputError:
    wanted = WANTED[shape.type_name]
    if shape.type_name == "list" and not shape.serialization.get("flattened"):
        name, item = _field_name(path), shape.member.serialization.get("name", "member")
        wanted = f"a list, as {name}.{item}.1, {name}.{item}.2"
    return InvalidInputError(Problem(path, "type", value, wanted))


def _field_name(path: Path) -> str:
    return ".".join(f"member.{step}" if isinstance(step, int) else step for step in path)


def _sentence(problem: Problem, name: str) -> str:
    value, low, high = shown(problem.value), problem.low, problem.high
    if low is not None and high is not None:
        bounds = f"between {low} and {high}"
    else:
        bounds = f"at least {low}" if low is not None else f"at most {high}"
    if problem.rule == "range":
        return f"Invalid value {value} for {name}. Must be {bounds}"
    if problem.rule == "length":
        if problem.value == "":
            return f"The parameter {name} must be provided and must not be blank."
        unit = "items" if isinstance(problem.value, list) else "characters"
        return f"Invalid length of the parameter {name}: {len(problem.value)} {unit}. Must be {bounds}"
    return f"Invalid value {value} for {name}. " + {
        "enum": f"Must be one of: {problem.wanted}",
        "pattern": f"Must match the pattern {problem.wanted}",
        "union": f"Must have exactly one of: {problem.wanted}",
        "marker": "Must be a marker that an earlier answer to this operation returned",
    }.get(problem.rule, f"Must be {problem.wanted}")


def _write(parts: list[str], name: str, shape: Any, value: Any) -> None:
    kind = shape.type_name
    if kind == "structure":
        _write_structure(parts, name, shape, value)
    elif kind == "list":
        _write_list(parts, name, shape, value)
    elif kind == "map":
        _write_map(parts, name, shape, value)
    else:
        parts.append(f"<{name}>{xml_text(to_text(shape, value))}</{name}>")


def _write_structure(parts: list[str], name: str, shape: Any, value: Mapping[str, Any]) -> None:
    parts.append(f"<{name}>")
    for key, member in shape.members.items():
        if (item := value.get(key)) is not None:
            _write(parts, _wire_name(member, key), member, item)
    parts.append(f"</{name}>")


def _write_list(parts: list[str], name: str, shape: Any, value: Sequence[Any]) -> None:
    if isinstance(value, (str, bytes, Mapping)):
        raise TypeError(f"{name} must be a list, not {type(value).__name__}")
    if shape.serialization.get("flattened"):
        for item in value:
            _write(parts, shape.member.serialization.get("name", name), shape.member, item)
        return
    parts.append(f"<{name}>")
    for item in value:
        _write(parts, shape.member.serialization.get("name", "member"), shape.member, item)
    parts.append(f"</{name}>")


def _write_map(parts: list[str], name: str, shape: Any, value: Mapping[str, Any]) -> None:
    flat = shape.serialization.get("flattened")
    if not flat:
        parts.append(f"<{name}>")
    for key, item in value.items():
        parts.append(f"<{name}>" if flat else "<entry>")
        _write(parts, _wire_name(shape.key, "key"), shape.key, key)
        _write(parts, _wire_name(shape.value, "value"), shape.value, item)
        parts.append(f"</{name}>" if flat else "</entry>")
    if not flat:
        parts.append(f"</{name}>")
