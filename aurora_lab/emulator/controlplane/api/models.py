"""The descriptions of AWS's services that botocore ships: read once, shared, never changed.

botocore is imported with the first of them: it takes a fifth of a region's start.
"""

from __future__ import annotations

import gzip
import json
from functools import cache, partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from aurora_lab.emulator.runtime.lazy_imports import botocore_exceptions, botocore_loaders, botocore_model

if TYPE_CHECKING:
    from botocore.model import ServiceModel, Shape

DOCUMENTED = frozenset({"Filters", "MaxRecords", "MaxResults"})
"""The parameters whose limits AWS states only in their documentation."""


class _Files:
    """Reads botocore's files without the rest of their documentation, which is half of their memory."""

    def exists(self, name: str) -> bool:
        return Path(f"{name}.json").is_file() or Path(f"{name}.json.gz").is_file()

    def load_file(self, name: str) -> Any:
        if not self.exists(name):
            return None
        plain = Path(f"{name}.json")
        text = plain.read_bytes() if plain.is_file() else gzip.decompress(Path(f"{plain}.gz").read_bytes())
        return json.loads(text, object_hook=partial(_undocumented, {}))


def _undocumented(references: dict[str, dict[str, Any]], items: dict[str, Any]) -> dict[str, Any]:
    """Most of what is left are references to a few shapes, such as {"shape": "String"}: each is kept once."""
    for name, item in items.items():
        if type(item) is not dict:
            continue
        if name not in DOCUMENTED and type(item.get("documentation")) is str:
            del item["documentation"]
        if len(item) == 1 and type(shape := item.get("shape")) is str:
            items[name] = references.setdefault(shape, item)
    return items


def _loader() -> Any:
    loader: Any = botocore_loaders.Loader
    # Only botocore's own files: a learner's ~/.aws/models must not change the region's API.
    return loader([loader.BUILTIN_DATA_PATH], file_loader=_Files(), include_default_search_paths=False)


def partitions() -> list[dict[str, Any]]:
    """AWS's partitions, with their Regions and services. The file is large, so it is read for each call."""
    return list(_loader().load_data("endpoints")["partitions"])


@cache
def service_model(service: str) -> ServiceModel:
    """The model of a service by botocore's name for it (`rds`, `application-autoscaling`).

    Raises botocore's UnknownServiceError. The first call for a service reads its file (0.1 s for RDS).
    """
    return botocore_model.ServiceModel(
        _loader().load_service_model(service, "service-2"), service_name=service
    )


@cache
def paginators(service: str) -> dict[str, dict[str, Any]]:
    """The rules of botocore's paginators for a service, by operation."""
    try:
        found: dict[str, dict[str, Any]] = _loader().load_service_model(service, "paginators-1")["pagination"]
    except botocore_exceptions.DataNotFoundError:
        return {}
    return found


@cache
def protocol_of(service: str) -> str | None:
    """The protocol of any AWS service, or None if botocore has no such service. Its model is not kept."""
    try:
        model = _loader().load_service_model(service, "service-2")
    except botocore_exceptions.DataNotFoundError:
        return None
    return str(model["metadata"]["protocol"])


@cache
def error_shapes(service: str) -> dict[str, Shape]:
    """The service's modelled errors by shape name and, where that differs, by error code too."""
    shapes = service_model(service).error_shapes
    by_code: dict[str, Shape] = {error_code(shape): shape for shape in shapes}
    return by_code | {shape.name: shape for shape in shapes}


def error_code(shape: Shape) -> str:
    """The `Code` under which the error travels: RDS shortens some (`DBInstanceNotFound`)."""
    return str(shape.metadata.get("error", {}).get("code") or shape.name)
