"""The JSON 1.0 and 1.1 protocols and their CBOR variant, and the conversion of documents by their shapes."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, NoReturn

lazy import cbor2
lazy from botocore.model import OperationModel, ServiceModel

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.base import (
    UNSET_VALUES,
    find_operation,
    json_validation_error,
    wire_name,
)
from aurora_lab.emulator.controlplane.api.codec.error_responses import (
    WireProtocol,
    build_error_response,
    truncate_value,
)
from aurora_lab.emulator.controlplane.api.codec.scalars import (
    INTEGER_BITS,
    TYPE_DESCRIPTIONS,
    TypeMismatchError,
    decode_base64,
    encode_base64,
    parse_timestamp,
    require_finite,
    require_integer_range,
    require_storable_text,
    to_epoch_seconds,
)
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamPath, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.api.models import error_shapes

JSON_TYPES: Mapping[str, tuple[type, ...]] = {
    "structure": (dict,),
    "map": (dict,),
    "list": (list,),
    **dict.fromkeys((*INTEGER_BITS, "float", "double"), (int, float)),
    "boolean": (bool,),
    "timestamp": (str, int, float),
}
"""The JSON values that each type of shape accepts. All other types are written as strings."""

MAX_NESTING_DEPTH = 64
"""The maximum depth of a request's document. A limit is needed because some shapes are recursive."""

CBOR_HEADERS = {"Content-Type": "application/cbor", "smithy-protocol": "rpc-v2-cbor"}


def parse_json_body(body: bytes) -> Any:
    """Parse a request's body. An empty body counts as `{}`. Raise AwsError if it isn't JSON."""
    if not body:
        return {}
    try:
        return json.loads(body.decode("utf-8"), parse_constant=_reject_constant)
    except (ValueError, RecursionError) as error:
        raise AwsError("SerializationException", "The request's body is not valid JSON in UTF-8.") from error


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(name)


def decode_value(shape: Any, value: Any, path: ParamPath = ()) -> Any:
    """Convert a JSON value to its shape's type, leaving out null and unknown members.

    Raise InvalidInputError.
    """
    if len(path) > MAX_NESTING_DEPTH:
        raise InvalidInputError(
            ParamViolation(path[:3], "type", "...", f"nested at most {MAX_NESTING_DEPTH} levels deep")
        )

    try:
        return _decode(shape, value, path)
    except TypeMismatchError as error:
        raise InvalidInputError(
            ParamViolation(path, "type", value, TYPE_DESCRIPTIONS[shape.type_name])
        ) from error


def _find_unmodelled(shape: Any, value: Any, prefix: str = "") -> list[str]:
    """Return the unknown members of a document that `decode_value` has accepted."""
    names = []
    if shape.type_name == "list":
        for item in value:
            names += _find_unmodelled(shape.member, item, prefix)
    elif shape.type_name == "map":
        for item in value.values():
            names += _find_unmodelled(shape.value, item, prefix)
    elif shape.type_name == "structure" and not shape.is_document_type:
        members = {wire_name(member, name): member for name, member in shape.members.items()}
        for name, item in value.items():
            if item in UNSET_VALUES:
                continue
            if name not in members:
                names.append(f"{prefix}{name}")
            elif "location" not in members[name].serialization:
                names += _find_unmodelled(members[name], item, f"{prefix}{name}.")
    return names


def _decode(shape: Any, value: Any, path: ParamPath) -> Any:
    """Raise TypeMismatchError for this value, and InvalidInputError for one inside it."""
    kind = shape.type_name
    if kind == "structure" and shape.is_document_type:
        return value
    if type(value) not in JSON_TYPES.get(kind, (str,)):  # For isinstance, a boolean would be an integer.
        raise TypeMismatchError
    if kind == "structure":
        return {
            name: decode_value(member, item, (*path, name))
            for name, member in shape.members.items()
            if (item := value.get(wire_name(member, name))) is not None
        }
    if kind == "list":
        return [decode_value(shape.member, item, (*path, index)) for index, item in enumerate(value, start=1)]
    if kind == "map":
        return {
            decode_value(shape.key, key, (*path, "key")): decode_value(shape.value, item, (*path, key))
            for key, item in value.items()
        }
    return _decode_scalar(kind, value)


def _decode_scalar(kind: str, value: Any) -> Any:
    if kind in INTEGER_BITS:
        if isinstance(value, float) and not value.is_integer():
            raise TypeMismatchError
        return require_integer_range(kind, int(value))
    if kind in ("float", "double"):
        try:
            return require_finite(float(value))
        except OverflowError as error:
            raise TypeMismatchError from error
    if kind == "timestamp":
        return parse_timestamp(value)
    if kind == "blob":
        return decode_base64(value)
    return value if kind == "boolean" else require_storable_text(value)


def encode_value(shape: Any, value: Any) -> Any:
    """Convert an output value to JSON's types, leaving out members that are None or not in the shape."""
    kind = shape.type_name
    if kind == "structure":
        if shape.is_document_type:
            return value
        return {
            wire_name(member, name): encode_value(member, item)
            for name, member in shape.members.items()
            if (item := value.get(name)) is not None
        }
    if kind == "list":
        if isinstance(value, (str, bytes, Mapping)) or not isinstance(value, Sequence):
            raise TypeError(f"{shape.name} must be a list, not {type(value).__name__}")
        return [None if item is None else encode_value(shape.member, item) for item in value]
    if kind == "map":
        return {key: encode_value(shape.value, item) for key, item in value.items()}
    if kind == "timestamp":
        return to_epoch_seconds(value)
    return encode_base64(value) if kind == "blob" else value


class JsonCodec:
    """JSON 1.0 and 1.1 (Application Auto Scaling): a header names the operation, and both bodies are JSON."""

    max_body_bytes = 4 << 20
    protocol = WireProtocol.JSON

    def __init__(self, service: ServiceModel) -> None:
        self.service = service
        self.target_prefix = str(service.metadata.get("targetPrefix", ""))
        self.content_type = f"application/x-amz-json-{service.metadata.get('jsonVersion', '1.0')}"

    def resolve_operation(self, request: HttpRequest) -> OperationModel:
        """Return the operation named by the header X-Amz-Target, as `Prefix.Operation`."""
        if request.method != "POST":
            raise AwsError(
                "MethodNotAllowed",
                f"The method {truncate_value(request.method)} is not allowed: use POST.",
                405,
            )
        target = request.header("x-amz-target")
        prefix, _, name = target.rpartition(".")
        operation = find_operation(self.service, name)
        if operation is None or prefix != self.target_prefix:
            raise AwsError("InvalidAction", f"There is no operation {truncate_value(target)}.")
        return operation

    def parse_params(self, request: HttpRequest, operation: OperationModel) -> Document:
        """Return the parameters, ignoring those that the model doesn't know."""
        document = self.parse_body(request.body)
        if operation.input_shape is None:
            return {}
        params: Document = decode_value(operation.input_shape, document)
        return params

    def unmodelled_params(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        shape = operation.input_shape
        return [] if shape is None else _find_unmodelled(shape, self.parse_body(request.body))

    def parse_body(self, body: bytes) -> Any:
        """Return the document in a request's body. Raise AwsError."""
        return parse_json_body(body)

    def validation_error(self, violations: Sequence[ParamViolation], operation: OperationModel) -> AwsError:
        return json_validation_error(violations, operation)

    def serialize_result(self, output: Document, operation: OperationModel, request_id: str) -> HttpResponse:
        shape = operation.output_shape
        document = {} if shape is None else encode_value(shape, output)
        headers = {"Content-Type": self.content_type, "x-amzn-RequestId": request_id}
        status = int(operation.http.get("responseCode", 200))
        return HttpResponse(status, json.dumps(document, allow_nan=False).encode(), headers)

    def serialize_error(self, error: AwsError, request_id: str) -> HttpResponse:
        if "awsQueryCompatible" not in self.service.metadata:
            return build_error_response(error, self.protocol, request_id)
        # A service that began with the query protocol names the shape in the body, and its old code in a header.
        shape = error_shapes(self.service.service_name).get(error.shape_name or error.code)
        renamed = error if shape is None else AwsError(shape.name, error.message, error.status)
        response = build_error_response(renamed, self.protocol, request_id)
        query_error = f"{error.code};{'Sender' if error.sender else 'Receiver'}"
        return replace(response, headers={**response.headers, "x-amzn-query-error": query_error})


class CborCodec(JsonCodec):
    """The RPC protocol with CBOR (Performance Insights), which is a binary encoding of the same documents."""

    protocol = WireProtocol.CBOR

    def resolve_operation(self, request: HttpRequest) -> OperationModel:
        """Return the operation named by the path `/service/NAME/operation/Operation`."""
        operation = find_operation(self.service, request.path.rpartition("/")[2])
        if operation is None:
            raise AwsError("InvalidAction", f"There is no operation {truncate_value(request.path)}.")
        return operation

    def parse_body(self, body: bytes) -> Any:
        try:
            return _cbor_to_json(cbor2.loads(body)) if body else {}
        except (cbor2.CBORError, RecursionError, ValueError) as error:
            raise AwsError("SerializationException", "The request's body is not valid CBOR.") from error

    def serialize_result(self, output: Document, operation: OperationModel, request_id: str) -> HttpResponse:
        shape = operation.output_shape
        document = {} if shape is None else _tag_timestamps(shape, encode_value(shape, output))
        return HttpResponse(200, cbor2.dumps(document), {**CBOR_HEADERS, "x-amzn-RequestId": request_id})


def _cbor_to_json(value: Any) -> Any:
    """Convert a decoded CBOR value to JSON's types."""
    if isinstance(value, dict):
        return {str(name): _cbor_to_json(item) for name, item in value.items()}
    if isinstance(value, list):
        return [_cbor_to_json(item) for item in value]
    if isinstance(value, datetime):
        return value.timestamp()
    return encode_base64(value) if isinstance(value, bytes) else value


def _tag_timestamps(shape: Any, value: Any) -> Any:
    """Return the value with its timestamps in CBOR's format, which is tag 1 and the seconds since the epoch."""
    if shape.type_name == "timestamp":
        return cbor2.CBORTag(1, value)
    if shape.type_name == "structure":
        return {name: _tag_timestamps(shape.members[name], item) for name, item in value.items()}
    if shape.type_name == "list":
        return [_tag_timestamps(shape.member, item) for item in value]
    return value
