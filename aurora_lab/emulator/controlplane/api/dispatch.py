"""Dispatches an API request to the provider's method for its operation, and refuses unsupported parameters."""

import inspect
from annotationlib import Format
from collections.abc import Callable, Iterator, Mapping
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from botocore import xform_name
lazy from botocore.model import OperationModel

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.base import UNSET_VALUES, Codec
from aurora_lab.emulator.controlplane.api.codec.error_responses import truncate_value
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, validate_params
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse
from aurora_lab.emulator.controlplane.api.errors import not_implemented_error
lazy from aurora_lab.emulator.controlplane.api.pagination import Paginator, find_paginator

ProviderMethod = Callable[..., Document | None]

KNOWN_PARAMETERS_FILE = Path(__file__).with_name("known_parameters.txt")
"""The parameters that the actions were written for; see `known_parameters.py`."""
SDK_HEADER = "amz-sdk-invocation-id"
"""AWS's SDKs and its CLI send this header with every request."""


def provider_method_name(operation: str) -> str:
    """Convert an operation's name to snake case, such as `describe_db_clusters`."""
    return xform_name(operation)


def dispatch_request(
    codec: Codec, provider: object, operation: OperationModel, request: HttpRequest, request_id: str
) -> HttpResponse:
    """Parse and validate a request, call the provider's method, and serialize its output.

    Raise AwsError, or any exception from the provider.
    """
    method: ProviderMethod | None = getattr(provider, provider_method_name(operation.name), None)
    if method is None:
        raise not_implemented_error(f"The operation {operation.name}")
    try:
        params = codec.parse_params(request, operation)
        validate_params(params, operation.input_shape)
        paginator = _paginator_for_method(operation, method)
        start, size = paginator.requested_range(params) if paginator else (0, 0)
    except InvalidInputError as error:
        raise codec.validation_error(error.violations, operation) from error
    _refuse_newer_params(codec, operation, request, params)
    if paginator:
        params = {k: v for k, v in params.items() if k not in (paginator.marker_param, paginator.limit_param)}
    refuse_unsupported_params(method, operation, params)
    output = method(**params) or {}
    if paginator:
        output = paginator.slice_output(output, start, size)
    return codec.serialize_result(output, operation, request_id)


def _refuse_newer_params(
    codec: Codec, operation: OperationModel, request: HttpRequest, params: Mapping[str, Any]
) -> None:
    """Refuse parameters that AWS added after the actions were written.

    Such a parameter can arrive once the installed botocore or the client's SDK has been updated.
    """
    service = operation.service_model.service_name
    newer = _find_newer_params(service, operation.name, operation.input_shape, params)
    # AWS ignores unknown fields. But an SDK sends only real ones, so one that our model lacks is a new feature.
    if request.header(SDK_HEADER):
        newer += codec.unmodelled_params(request, operation)
    if newer:
        raise not_implemented_error(f"The parameter {truncate_value(newer[0])} of {operation.name}")


@cache
def known_parameters(service: str, operation: str) -> frozenset[str] | None:
    """Return an operation's parameter names, or None if the file doesn't list the operation.

    Nested parameters have dotted names, such as `Tags.Key`.
    """
    # Only the operations in use are kept in memory.
    with KNOWN_PARAMETERS_FILE.open(encoding="ascii") as file:
        for line in file:
            if line.startswith(f"{service} {operation}:"):
                return frozenset(line.partition(":")[2].split())
    return None


def _find_newer_params(service: str, operation: str, shape: Any, params: Mapping[str, Any]) -> list[str]:
    """Return the request's parameters that the pinned botocore doesn't have."""
    known = known_parameters(service, operation)
    if known is None or shape is None:
        return []
    return [path for path in _used_parameter_paths(shape, params, "", ()) if path not in known]


def _used_parameter_paths(shape: Any, value: Any, prefix: str, ancestors: tuple[str, ...]) -> Iterator[str]:
    if shape.type_name in ("list", "map"):
        for item in value.values() if shape.type_name == "map" else value:
            yield from _used_parameter_paths(element_shape(shape), item, prefix, ancestors)
    elif shape.type_name == "structure" and not shape.is_document_type and shape.name not in ancestors:
        for name, item in value.items():
            if item not in UNSET_VALUES:
                yield f"{prefix}{name}"
                yield from _used_parameter_paths(
                    shape.members[name], item, f"{prefix}{name}.", (*ancestors, shape.name)
                )


def element_shape(shape: Any) -> Any:
    """Return the shape of a list's items, or of a map's values."""
    return shape.value if shape.type_name == "map" else shape.member


def _paginator_for_method(operation: OperationModel, method: ProviderMethod) -> Paginator | None:
    """Return the operation's paginator, or None if the method accepts the marker and so paginates by itself."""
    paginator = find_paginator(operation.service_model.service_name, operation.name)
    return None if paginator and paginator.marker_param in _accepted_keywords(method)[0] else paginator


def refuse_unsupported_params(
    method: ProviderMethod, operation: OperationModel, params: Mapping[str, Any]
) -> None:
    """Refuse parameters that AWS supports but the provider's method doesn't, instead of ignoring them."""
    names, accepts_any = _accepted_keywords(method)
    unsupported = [] if accepts_any else [name for name in params if name not in names]
    if unsupported:
        raise not_implemented_error(f"The parameter {unsupported[0]} of {operation.name}")


def _accepted_keywords(method: ProviderMethod) -> tuple[frozenset[str], bool]:
    return _inspect_keywords(getattr(method, "__func__", method))


@lru_cache(maxsize=512)
def _inspect_keywords(function: ProviderMethod) -> tuple[frozenset[str], bool]:
    """Return the names of the keyword parameters, and whether the function takes `**kwargs`."""
    signature_params = inspect.signature(function, annotation_format=Format.STRING).parameters.values()
    names = frozenset(p.name for p in signature_params if p.kind in (p.KEYWORD_ONLY, p.POSITIONAL_OR_KEYWORD))
    return names, any(p.kind is p.VAR_KEYWORD for p in signature_params)
