"""The `Codec` interface, and helpers that its implementations share."""

from collections.abc import Sequence
from typing import Protocol

lazy from botocore.model import OperationModel, ServiceModel, Shape

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.error_responses import truncate_value
from aurora_lab.emulator.controlplane.api.codec.validation import ParamPath, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.models import error_code

UNSET_VALUES: tuple[object, ...] = (None, False, 0, "", [], {})
"""Parameter values that are equivalent to leaving the parameter out."""


class Codec(Protocol):
    """Parses requests and serializes responses in one service's protocol."""

    max_body_bytes: int

    def resolve_operation(self, request: HttpRequest) -> OperationModel:
        """Return the operation that a request calls. Raise AwsError if there is none."""
        ...

    def parse_params(self, request: HttpRequest, operation: OperationModel) -> Document:
        """Return the request's parameters, converted to their types. Raise AwsError or InvalidInputError."""
        ...

    def unmodelled_params(self, request: HttpRequest, operation: OperationModel) -> list[str]:
        """Return the fields that are set in the request, but that `parse_params` skips because the model lacks them."""
        ...

    def validation_error(self, violations: Sequence[ParamViolation], operation: OperationModel) -> AwsError:
        """Return the error that reports invalid parameters in this protocol."""
        ...

    def serialize_result(self, output: Document, operation: OperationModel, request_id: str) -> HttpResponse:
        """Return the HTTP response for an operation's output."""

    def serialize_error(self, error: AwsError, request_id: str) -> HttpResponse:
        """Return the HTTP response for an error."""


def find_operation(service: ServiceModel, name: str) -> OperationModel | None:
    return service.operation_model(name) if name in service.operation_names else None


def wire_name(shape: Shape, default: str) -> str:
    """Return the name that a member or an item has in requests and responses."""
    return str(shape.serialization.get("name", default))


def json_validation_error(violations: Sequence[ParamViolation], operation: OperationModel) -> AwsError:
    """Return the JSON protocols' validation error, which lists the violations in AWS's wording."""
    marker_violation = next((p for p in violations if p.rule == "marker"), None)
    error_shapes = {error_code(shape): shape for shape in operation.error_shapes}
    service = operation.service_model.service_name
    for code in ("InvalidNextTokenException", "InvalidNextToken"):
        if marker_violation is not None and code in error_shapes:
            return aws_error(code, "The next token is not one that this operation returned.", service)
    if (violations[0].path, violations[0].rule) == (("sql",), "length"):  # the Data API's own wording
        limit = violations[0].maximum
        return AwsError("ValidationException", f"Number of characters in SQLStatement is longer than {limit}")
    count = len(violations)
    message = f"{count} validation error{'s' if count > 1 else ''} detected: " + "; ".join(
        f"Value {_format_value(p)} at '{_format_member_path(p.path)}' failed to satisfy constraint: "
        f"{_format_constraint(p)}"
        for p in violations[:10]
    )
    for code in ("ValidationException", "BadRequestException"):
        if code in error_shapes:
            return aws_error(code, message, service, **_reason_field(error_shapes[code]))
    is_query_compatible = "awsQueryCompatible" in operation.service_model.metadata
    return AwsError("ValidationError" if is_query_compatible else "ValidationException", message)


def _reason_field(shape: Shape) -> dict[str, str]:
    # In some services, a ValidationException needs a reason from a list.
    members = getattr(shape, "members", {})
    return {"reason": "fieldValidationFailed"} if "reason" in members else {}


def _format_value(violation: ParamViolation) -> str:
    return "null" if violation.rule == "required" else f"'{truncate_value(violation.value)}'"


def _format_member_path(path: ParamPath) -> str:
    steps = []
    for step in path:
        steps += [str(step), "member"] if isinstance(step, int) else [step[:1].lower() + step[1:]]
    return ".".join(steps)


def _format_constraint(violation: ParamViolation) -> str:
    if measure := {"range": "value", "length": "length"}.get(violation.rule):
        bounds = {"greater": violation.minimum, "less": violation.maximum}
        return ", ".join(
            f"Member must have {measure} {relation} than or equal to {bound}"
            for relation, bound in bounds.items()
            if bound is not None
        )
    return {
        "required": "Member must not be null",
        "enum": f"Member must satisfy enum value set: [{violation.expected}]",
        "pattern": f"Member must satisfy regular expression pattern: {violation.expected}",
        "union": f"Exactly one of these members must be set: {violation.expected}",
        "marker": "Member must be a token that this operation returned",
    }.get(violation.rule, f"Member must be {violation.expected}")
