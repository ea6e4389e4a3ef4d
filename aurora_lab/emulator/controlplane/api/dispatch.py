"""One operation of one of the region's own services: from a request to a provider's method and back."""

from __future__ import annotations

import base64
import binascii
import inspect
import re
import zlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from botocore import xform_name

from aurora_lab.emulator.controlplane.api.codec.base import (
    OFF,
    Codec,
    HttpRequest,
    HttpResponse,
    InvalidInputError,
    Problem,
    shown,
    validate,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError, not_implemented
from aurora_lab.emulator.controlplane.api.models import paginators, service_model

if TYPE_CHECKING:
    from botocore.model import OperationModel

Method = Callable[..., dict[str, Any] | None]

KNOWN_PARAMETERS = Path(__file__).with_name("known_parameters.txt")
"""The parameters that the actions were written for; see `known_parameters.py`."""
SDK_HEADER = "amz-sdk-invocation-id"
"""AWS's SDKs and its CLI send it with every request."""


def method_name(operation: str) -> str:
    """The name of the provider's method for an operation: `describe_db_clusters`."""
    return xform_name(operation)


def answer(
    codec: Codec, provider: object, operation: OperationModel, request: HttpRequest, request_id: str
) -> HttpResponse:
    """Call the provider's method for an operation. Raises AwsError, and any error of the provider."""
    method: Method | None = getattr(provider, method_name(operation.name), None)
    if method is None:
        raise not_implemented(f"The operation {operation.name}")
    try:
        parameters = codec.parse(request, operation)
        validate(parameters, operation.input_shape)
        pages = _pages(operation, method)
        start, size = pages.window(parameters) if pages else (0, 0)
    except InvalidInputError as error:
        raise codec.refuse(error.problems, operation) from error
    _refuse_newer(codec, operation, request, parameters)
    if pages:
        parameters = {k: v for k, v in parameters.items() if k not in (pages.marker, pages.limit)}
    refuse_unknown(method, operation, parameters)
    output = method(**parameters) or {}
    if pages:
        output = pages.cut(output, start, size)
    return codec.result(output, operation, request_id)


def _refuse_newer(
    codec: Codec, operation: OperationModel, request: HttpRequest, parameters: Mapping[str, Any]
) -> None:
    """Refuse parameters that are newer than the actions: from the region's botocore, or from the client's SDK."""
    service = operation.service_model.service_name
    newer = _new_parameters(service, operation.name, operation.input_shape, parameters)
    # AWS ignores fields that it doesn't know. An SDK sends none, so what our model lacks is a feature of AWS's.
    if request.header(SDK_HEADER):
        newer += codec.unmodelled(request, operation)
    if newer:
        raise not_implemented(f"The parameter {shown(newer[0])} of {operation.name}")


@cache
def known_parameters(service: str, operation: str) -> frozenset[str] | None:
    """An operation's parameters, nested ones as `Tags.Key`; None for an operation that the file doesn't list."""
    # Only the operations in use are kept in memory.
    with KNOWN_PARAMETERS.open(encoding="ascii") as file:
        for line in file:
            if line.startswith(f"{service} {operation}:"):
                return frozenset(line.partition(":")[2].split())
    return None


def _new_parameters(service: str, operation: str, shape: Any, parameters: Mapping[str, Any]) -> list[str]:
    """Those of a request's parsed parameters that the pinned botocore doesn't have."""
    known = known_parameters(service, operation)
    if known is None or shape is None:
        return []
    return [path for path in _requested(shape, parameters, "", ()) if path not in known]


def _requested(shape: Any, value: Any, prefix: str, outer: tuple[str, ...]) -> Iterator[str]:
    if shape.type_name in ("list", "map"):
        for item in value.values() if shape.type_name == "map" else value:
            yield from _requested(element_of(shape), item, prefix, outer)
    elif shape.type_name == "structure" and not shape.is_document_type and shape.name not in outer:
        for name, item in value.items():
            if item not in OFF:
                yield f"{prefix}{name}"
                yield from _requested(shape.members[name], item, f"{prefix}{name}.", (*outer, shape.name))


def element_of(shape: Any) -> Any:
    """The shape of a list's items, or of a map's values."""
    return shape.value if shape.type_name == "map" else shape.member


def _pages(operation: OperationModel, method: Method) -> Pages | None:
    """The paging rules; None if the method has a parameter for the marker: then it does the paging."""
    pages = pages_of(operation.service_model.service_name, operation.name)
    return None if pages and pages.marker in _accepted(method)[0] else pages


def refuse_unknown(method: Method, operation: OperationModel, parameters: Mapping[str, Any]) -> None:
    """Refuse parameters that AWS knows and the provider's method does not, rather than ignore them."""
    names, more = _accepted(method)
    unknown = [] if more else [name for name in parameters if name not in names]
    if unknown:
        raise not_implemented(f"The parameter {unknown[0]} of {operation.name}")


def _accepted(method: Method) -> tuple[frozenset[str], bool]:
    return _signature(getattr(method, "__func__", method))


@lru_cache(maxsize=512)
def _signature(function: Method) -> tuple[frozenset[str], bool]:
    """The names of the keyword parameters, and whether the function accepts any others."""
    parameters = inspect.signature(function).parameters.values()
    names = frozenset(p.name for p in parameters if p.kind in (p.KEYWORD_ONLY, p.POSITIONAL_OR_KEYWORD))
    return names, any(p.kind is p.VAR_KEYWORD for p in parameters)


def provider_mistakes(service: str, provider: type) -> list[str]:
    """The differences between a provider's methods and the service's model; for the provider's tests."""
    model = service_model(service)
    operations = {method_name(name): model.operation_model(name) for name in model.operation_names}
    mistakes = []
    for name, function in inspect.getmembers(provider, inspect.isfunction):
        if name.startswith("_"):
            continue
        if name not in operations:
            mistakes.append(f"{name}: {service} has no such operation")
            continue
        shape: Any = operations[name].input_shape
        known, required = (set(shape.members), set(shape.required_members)) if shape else (set(), set())
        for parameter in inspect.signature(function).parameters.values():
            if parameter.kind is not parameter.KEYWORD_ONLY:
                continue
            if parameter.name not in known:
                mistakes.append(f"{name}: {parameter.name} is not a parameter of the operation")
            elif parameter.default is parameter.empty and parameter.name not in required:
                mistakes.append(f"{name}: {parameter.name} needs a default, clients may leave it out")
    return mistakes


# Pages of long answers: providers return everything, and botocore's paginators say how to divide it.

RDS_LIMITS = (20, 100, 100)
"""The smallest, the largest and the default page of an RDS operation, unless its documentation has others."""
OTHER_DEFAULT = 50
TAGS = re.compile(r"<[^>]*>")
LOW = re.compile(r"[Mm]inimum(?: of)? (\d+)")
HIGH = re.compile(r"(?:maximum|exceed) (\d+)")
USUAL = re.compile(r"Default: (\d+)")
BETWEEN = re.compile(r"between 1 and (\d+)")


@dataclass(frozen=True, slots=True)
class Pages:
    """The paging rules of one operation."""

    operation: str
    marker: str
    """The parameter for the position to continue from, `Marker`."""
    limit: str
    """The parameter for the page size, `MaxRecords`; may be empty."""
    next_marker: tuple[str, ...]
    """The path of the next marker in the output."""
    items: tuple[str, ...]
    """The path of the list in the output."""
    low: int
    high: int
    usual: int

    def window(self, parameters: Mapping[str, Any]) -> tuple[int, int]:
        """The first item and the number of items requested. Raises InvalidInputError."""
        size = parameters.get(self.limit, self.usual)
        if not self.low <= size <= self.high:
            raise InvalidInputError(Problem((self.limit,), "range", size, low=self.low, high=self.high))
        marker = parameters.get(self.marker)
        if marker is None:
            return 0, size
        start = self._start(marker)
        if start is None:
            raise InvalidInputError(Problem((self.marker,), "marker", marker))
        return start, size

    def cut(self, output: dict[str, Any], start: int, size: int) -> dict[str, Any]:
        """One page of an output. An output that already names its next page is left alone."""
        holder = _holder(output, self.items)
        items = holder.get(self.items[-1])
        if _holder(output, self.next_marker).get(self.next_marker[-1]) or not isinstance(items, list):
            return output
        if start == 0 and len(items) <= size:
            return output
        page = _put(output, self.items, items[start : start + size])
        if start + size < len(items):
            page = _put(page, self.next_marker, self._marker(start + size))
        return page

    def _marker(self, start: int) -> str:
        text = f"{start}:{self.operation}".encode()
        return base64.urlsafe_b64encode(zlib.crc32(text).to_bytes(4) + text).decode("ascii")

    def _start(self, marker: str) -> int | None:
        try:
            data = base64.b64decode(marker.encode("ascii"), altchars=b"-_", validate=True)
        except (ValueError, binascii.Error):
            return None
        start, _, operation = data[4:].partition(b":")
        if data[:4] != zlib.crc32(data[4:]).to_bytes(4) or operation != self.operation.encode():
            return None
        return int(start) if start.isdigit() and len(start) < 10 else None


@lru_cache(maxsize=512)
def pages_of(service: str, operation: str) -> Pages | None:
    """An operation's paging rules, or None. If its output is no list (log files), the provider does it."""
    model = service_model(service).operation_model(operation)
    known = paginators(service).get(operation)
    if known is None or "more_results" in known:
        known = _unlisted(model) if known is None else None
    if known is None:
        return None
    marker, items = _first(known["input_token"]), _first(known["result_key"])
    limit = known.get("limit_key", "")
    low, high, usual = _limits(service, model, limit)
    output = tuple(_first(known["output_token"]).split("."))
    return Pages(operation, marker, limit, output, tuple(items.split(".")), low, high, usual)


def _unlisted(model: OperationModel) -> dict[str, Any] | None:
    """Rules for operations with pages but without a paginator (DescribeDBShardGroups)."""
    given: Any = model.input_shape.members if model.input_shape else {}
    output: Any = model.output_shape.members if model.output_shape else {}
    lists = [name for name, shape in output.items() if shape.type_name == "list"]
    if {"Marker", "MaxRecords"} <= set(given) and "Marker" in output and len(lists) == 1:
        return {
            "input_token": "Marker",
            "output_token": "Marker",
            "limit_key": "MaxRecords",
            "result_key": lists[0],
        }
    return None


def _limits(service: str, model: OperationModel, limit: str) -> tuple[int, int, int]:
    members: Any = model.input_shape.members if model.input_shape else {}
    if limit not in members:
        return 1, 1 << 30, OTHER_DEFAULT
    shape = members[limit]
    # RDS and Application Auto Scaling state the range in their documentation only.
    text = TAGS.sub("", shape.documentation)
    if service != "rds":
        most = int(between[1]) if (between := BETWEEN.search(text)) else shape.metadata.get("max", 1 << 30)
        return 1, most, min(OTHER_DEFAULT, most)
    found = [expression.search(text) for expression in (LOW, HIGH, USUAL)]
    low, high, usual = (int(f[1]) if f else d for f, d in zip(found, RDS_LIMITS, strict=True))
    return low, high, usual


def _first(value: str | list[str]) -> str:
    return value if isinstance(value, str) else value[0]


def _holder(output: dict[str, Any], path: tuple[str, ...]) -> dict[str, Any]:
    for step in path[:-1]:
        output = output.get(step) or {}
    return output


def _put(output: dict[str, Any], path: tuple[str, ...], value: Any) -> dict[str, Any]:
    if len(path) == 1:
        return {**output, path[0]: value}
    return {**output, path[0]: _put(output.get(path[0]) or {}, path[1:], value)}


# How each parameter of a request is treated: a table next to the action.
#
# A parameter is `done` (it affects servers, endpoints or later answers), `recorded` (it is only returned, as on AWS),
# or `refused` by its name, with the reason. None is accepted and ignored: a test compares each table with the
# service's own model, and fails if AWS has a parameter that the table lacks.


class RequestRules:
    """The parameters of one operation."""

    def __init__(
        self,
        operation: str,
        *,
        done: str = "",
        recorded: str = "",
        refused: Mapping[str, str] | None = None,
        service: str = "rds",
    ) -> None:
        """`done` and `recorded` are names separated by blanks, `refused` has the reasons by name."""
        self.operation, self.service = operation, service
        self.done, self.recorded = frozenset(done.split()), frozenset(recorded.split())
        self.refused = dict(refused or {})

    def check(self, asked: Mapping[str, Any]) -> None:
        """Raises AwsError for the first parameter that this region refuses."""
        for name, reason in self.refused.items():
            if asked.get(name) not in OFF:
                code = "InvalidParameterCombination" if self.service == "rds" else "ValidationException"
                raise AwsError(code, f"{name} is not offered by this local region: {reason}.")

    def mistakes(self) -> list[str]:
        """The differences between the table and AWS's model; for the tests."""
        # Not the installed botocore's: what that has added is refused before any action sees it.
        members = {name for name in known_parameters(self.service, self.operation) or () if "." not in name}
        named = [*self.done, *self.recorded, *self.refused]
        return [
            *(f"{name}: nobody has decided what becomes of it" for name in sorted(members - set(named))),
            *(f"{name}: the operation has no such member" for name in sorted(set(named) - members)),
            *(f"{name}: decided twice" for name in sorted({name for name in named if named.count(name) > 1})),
        ]
