"""Loads and caches botocore's service models. They are shared, and must not be modified.

botocore is imported only when the first model is loaded, because it takes a fifth of a region's start-up time.
"""

import gzip
import json
from functools import cache, partial
from pathlib import Path
from typing import Any

lazy import botocore.exceptions as botocore_exceptions
lazy import botocore.loaders as botocore_loaders
lazy import botocore.model as botocore_model
lazy from botocore.model import ServiceModel, Shape

from aurora_lab.common.type_aliases import Document

PARAMS_WITH_DOCUMENTED_LIMITS = frozenset({"Filters", "MaxRecords", "MaxResults"})
"""The parameters whose limits AWS states only in their documentation."""


class CompactFileLoader:
    """Loads botocore's JSON files without most of their documentation, which would double their memory use."""

    def exists(self, name: str) -> bool:
        return Path(f"{name}.json").is_file() or Path(f"{name}.json.gz").is_file()

    def load_file(self, name: str) -> Any:
        if not self.exists(name):
            return None
        path = Path(f"{name}.json")
        text = path.read_bytes() if path.is_file() else gzip.decompress(Path(f"{path}.gz").read_bytes())
        return json.loads(text, object_hook=partial(_compact_object, {}))


def _compact_object(references: dict[str, Document], items: Document) -> Document:
    """Drop documentation, and intern shape references such as {"shape": "String"}, which use most of the remaining
    memory.
    """
    for name, item in items.items():
        if type(item) is not dict:
            continue
        if name not in PARAMS_WITH_DOCUMENTED_LIMITS and type(item.get("documentation")) is str:
            del item["documentation"]
        if len(item) == 1 and type(shape := item.get("shape")) is str:
            items[name] = references.setdefault(shape, item)
    return items


def _create_loader() -> Any:
    loader: Any = botocore_loaders.Loader
    # Only botocore's own files: a learner's ~/.aws/models must not change the region's API.
    return loader(
        [loader.BUILTIN_DATA_PATH], file_loader=CompactFileLoader(), include_default_search_paths=False
    )


def load_partitions() -> list[Document]:
    """Return AWS's partitions, with their Regions and services. The file is large, so it isn't cached."""
    return list(_create_loader().load_data("endpoints")["partitions"])


@cache
def service_model(service: str) -> ServiceModel:
    """Return a service's model, given botocore's name for it (`rds`, `application-autoscaling`).

    Raise botocore's UnknownServiceError. The first call for a service reads its file, which takes 0.1 s for RDS.
    """
    return botocore_model.ServiceModel(
        _create_loader().load_service_model(service, "service-2"), service_name=service
    )


@cache
def paginator_configs(service: str) -> dict[str, Document]:
    """Return botocore's paginator definitions for a service, by operation."""
    try:
        configs: dict[str, Document] = _create_loader().load_service_model(service, "paginators-1")[
            "pagination"
        ]
    except botocore_exceptions.DataNotFoundError:
        return {}
    return configs


@cache
def service_protocol(service: str) -> str | None:
    """Return the protocol of any AWS service, or None if botocore doesn't know it. The model isn't cached."""
    try:
        model = _create_loader().load_service_model(service, "service-2")
    except botocore_exceptions.DataNotFoundError:
        return None
    return str(model["metadata"]["protocol"])


@cache
def error_shapes(service: str) -> dict[str, Shape]:
    """Return the service's modelled errors, keyed by both shape name and error code."""
    shapes = service_model(service).error_shapes
    by_code: dict[str, Shape] = {error_code(shape): shape for shape in shapes}
    return by_code | {shape.name: shape for shape in shapes}


def error_code(shape: Shape) -> str:
    """Return the error's `Code` on the wire, which can be shorter than the shape's name (`DBInstanceNotFound`)."""
    return str(shape.metadata.get("error", {}).get("code") or shape.name)
