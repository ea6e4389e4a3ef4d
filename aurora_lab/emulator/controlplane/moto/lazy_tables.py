"""Makes moto read its large tables only when a request needs them. EC2's alone would triple a region's memory."""

from collections import UserList
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, cached_property, partial
from typing import Any

from botocore.loaders import Loader
from botocore.session import Session
from moto.core.utils import get_service_model
from moto.utilities import utils
from moto.utilities.utils import load_resource
lazy from moto.ec2.models import amis, instance_types

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.api.errors import not_implemented_error
from aurora_lab.emulator.controlplane.api.models import CompactFileLoader, load_partitions


class _LazyList(UserList[Any]):
    def __init__(self, load: Callable[[], list[Any]]) -> None:
        self._load = load

    @cached_property
    def data(self) -> list[Any]:  # type: ignore[override]
        return self._load()


@contextmanager
def list_regions_without_models() -> Iterator[None]:
    """Load a service in this block. To list its Regions, botocore would read its whole model, and keep that."""
    with (
        patched(Session, "get_available_partitions", lambda _: list(_regions("ec2"))),
        patched(
            Session,
            "get_available_regions",
            lambda _session, service_name, partition_name, **_: _regions(service_name)[partition_name],
        ),
    ):
        yield


@cache
def _regions(service: str) -> dict[str, list[str]]:
    return {
        item["partition"]: [
            name for name in item["services"].get(service, {}).get("endpoints", ()) if name in item["regions"]
        ]
        for item in load_partitions()
    }


@cache
def import_ec2() -> None:
    """Import moto's EC2 without its documentation, instance types, their offerings, and images."""
    # Not for S3 and SQS: moto edits their models, whose compact form has shared parts.
    with patched(Loader, "FILE_LOADER_CLASS", CompactFileLoader):
        get_service_model("ec2")
    with patched(utils, "load_resource", lambda path: {} if "instance_type" in path else load_resource(path)):
        offerings = instance_types.INSTANCE_TYPE_OFFERINGS
    for kind, regions in offerings.items():
        regions.update({region: _LazyList(partial(_load_offerings, kind, region)) for region in regions})
    instance_types.InstanceTypeBackend.instance_types = property(lambda _: _load_types())  # type: ignore[assignment]
    backend_class: Any = amis.AmiBackend
    backend_class.__getattr__ = _load_images
    backend_class.load_default_images, backend_class._load_amis = backend_class._load_amis, _defer_images


def _load_offerings(kind: str, region: str) -> list[Any]:
    offerings = load_resource(f"ec2/{instance_types.offerings_path}/{kind}/{region}.json")
    return [item | {"LocationType": kind} for item in offerings]


@cache
def _load_types() -> list[Any]:
    instance_types.INSTANCE_TYPES.update(load_resource("ec2/resources/instance_types.json"))
    return list(map(instance_types.InstanceType, instance_types.INSTANCE_TYPES))


def _defer_images(backend: Any) -> None:
    del backend.amis, backend.snapshots
    # Every other action that makes an image or a snapshot goes through one of these.
    backend.create_snapshot = backend.copy_snapshot = _refuse_snapshot


def _load_images(backend: Any, attribute: str) -> Any:
    """Supply the attributes that `_defer_images` has deleted."""
    if attribute in ("amis", "snapshots"):
        backend.amis, backend.snapshots = {}, {}
        with patched(backend, "create_snapshot", partial(type(backend).create_snapshot, backend)):
            backend.load_default_images()
    return object.__getattribute__(backend, attribute)


def _refuse_snapshot(*_: Any, **__: Any) -> None:
    """They can't be stored, because moto keeps them among thousands of its own, whose ids are random."""
    raise not_implemented_error("Creating an AMI or an EBS snapshot")
