"""Paginates API responses. Providers return all items, and botocore's paginator definitions say how to split them."""

import base64
import re
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

lazy from botocore.model import OperationModel

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamViolation
from aurora_lab.emulator.controlplane.api.models import paginator_configs, service_model

RDS_PAGE_SIZES = (20, 100, 100)
"""The minimum, maximum and default page size of an RDS operation, unless its documentation gives others."""
DEFAULT_PAGE_SIZE = 50
FIXED_PAGE_SIZES = {"ListMetrics": 500, "ListDashboards": 1000}
"""The page sizes of CloudWatch's operations that have no parameter for it."""
HTML_TAG_PATTERN = re.compile(r"<[^>]*>")
MINIMUM_PATTERN = re.compile(r"[Mm]inimum(?: of)? (\d+)")
MAXIMUM_PATTERN = re.compile(r"(?:maximum|exceed) (\d+)")
DEFAULT_PATTERN = re.compile(r"Default: (\d+)")
RANGE_PATTERN = re.compile(r"between 1 and (\d+)")


@dataclass(frozen=True, slots=True)
class Paginator:
    """Splits the output of one operation into pages."""

    operation: str
    marker_param: str
    """The parameter with the position to continue from, such as `Marker`."""
    limit_param: str
    """The parameter with the page size, such as `MaxRecords`, or "" if there is none."""
    next_marker_path: tuple[str, ...]
    items_path: tuple[str, ...]
    min_size: int
    max_size: int
    default_size: int

    def requested_range(self, params: Mapping[str, Any]) -> tuple[int, int]:
        """Return the index of the first requested item, and the page size. Raise InvalidInputError."""
        size = params.get(self.limit_param, self.default_size)
        if not self.min_size <= size <= self.max_size:
            raise InvalidInputError(
                ParamViolation(
                    (self.limit_param,), "range", size, minimum=self.min_size, maximum=self.max_size
                )
            )
        marker = params.get(self.marker_param)
        if marker is None:
            return 0, size
        start = self._decode_marker(marker)
        if start is None:
            raise InvalidInputError(ParamViolation((self.marker_param,), "marker", marker))
        return start, size

    def slice_output(self, output: Document, start: int, size: int) -> Document:
        """Return one page of an output. An output that already has a next marker is returned unchanged.

        In place of a list without a limit, a provider returns a function of `start` and a count. That returns the
        items with their positions, which may have gaps.
        """
        items = _value_at(output, self.items_path)
        if _value_at(output, self.next_marker_path) or not (isinstance(items, list) or callable(items)):
            return output
        end = start + size + 1
        rows = items(start, size + 1) if callable(items) else list(enumerate(items[start:end], start))
        page = _with_value_at(output, self.items_path, [item for _, item in rows[:size]])
        if len(rows) > size:
            page = _with_value_at(page, self.next_marker_path, self._encode_marker(rows[size][0]))
        return page

    def _encode_marker(self, start: int) -> str:
        text = f"{start}:{self.operation}".encode()
        return base64.urlsafe_b64encode(zlib.crc32(text).to_bytes(4) + text).decode("ascii")

    def _decode_marker(self, marker: str) -> int | None:
        try:
            data = base64.b64decode(marker.encode("ascii"), altchars=b"-_", validate=True)
        except ValueError:
            return None
        start, _, operation = data[4:].partition(b":")
        if data[:4] != zlib.crc32(data[4:]).to_bytes(4) or operation != self.operation.encode():
            return None
        return int(start) if start.isdigit() and len(start) < 10 else None


@lru_cache(maxsize=512)
def find_paginator(service: str, operation: str) -> Paginator | None:
    """Return an operation's paginator, or None if it has no pages or its output isn't a list (log files)."""
    model = service_model(service).operation_model(operation)
    config = paginator_configs(service).get(operation) or _infer_paginator_config(model)
    if config is None or "more_results" in config:
        return None
    limit_param = config.get("limit_key", "")
    return Paginator(
        operation,
        _first(config["input_token"]),
        limit_param,
        tuple(_first(config["output_token"]).split(".")),
        tuple(_first(config["result_key"]).split(".")),
        *_page_sizes(service, model, limit_param),
    )


def _infer_paginator_config(model: OperationModel) -> Document | None:
    """Infer the definition of a paginator that botocore lacks (DescribeDBShardGroups)."""
    inputs: Any = model.input_shape.members if model.input_shape else {}
    output: Any = model.output_shape.members if model.output_shape else {}
    lists = [name for name, shape in output.items() if shape.type_name == "list"]
    if {"Marker", "MaxRecords"} <= set(inputs) and "Marker" in output and len(lists) == 1:
        return {
            "input_token": "Marker",
            "output_token": "Marker",
            "limit_key": "MaxRecords",
            "result_key": lists[0],
        }
    return None


def _page_sizes(service: str, model: OperationModel, limit_param: str) -> tuple[int, int, int]:
    members: Any = model.input_shape.members if model.input_shape else {}
    if limit_param not in members:
        return 1, 1 << 30, FIXED_PAGE_SIZES.get(model.name, DEFAULT_PAGE_SIZE)
    shape = members[limit_param]
    # RDS and Application Auto Scaling state the range in their documentation only.
    text = HTML_TAG_PATTERN.sub("", shape.documentation)
    if service != "rds":
        maximum = (
            int(range_match[1])
            if (range_match := RANGE_PATTERN.search(text))
            else shape.metadata.get("max", 1 << 30)
        )
        return 1, maximum, min(DEFAULT_PAGE_SIZE, maximum)
    matches = [expression.search(text) for expression in (MINIMUM_PATTERN, MAXIMUM_PATTERN, DEFAULT_PATTERN)]
    low, high, default = (
        int(match[1]) if match else fallback for match, fallback in zip(matches, RDS_PAGE_SIZES, strict=True)
    )
    return low, high, default


def _first(value: str | list[str]) -> str:
    return value if isinstance(value, str) else value[0]


def _value_at(value: Any, path: tuple[str, ...]) -> Any:
    for step in path:
        value = (value or {}).get(step)
    return value


def _with_value_at(output: Document, path: tuple[str, ...], value: Any) -> Document:
    if len(path) == 1:
        return {**output, path[0]: value}
    return {**output, path[0]: _with_value_at(output.get(path[0]) or {}, path[1:], value)}
