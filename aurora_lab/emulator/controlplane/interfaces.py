"""What each Region of the lab offers on the single HTTP port: AWS's services, and the lab's own interface."""

from __future__ import annotations

import inspect
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, partial
from importlib import import_module
from pkgutil import resolve_name, walk_packages
from typing import Any, Final

from aurora_lab.emulator import controlplane as region
from aurora_lab.emulator.controlplane.api.access_control import GuestList
from aurora_lab.emulator.controlplane.api.application import ApiApplication, LazyServiceMap
from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.pagination import find_paginator
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.autoscaling.keeper import cloudwatch_alarms
from aurora_lab.emulator.controlplane.clusters.requests import PRODUCT as AURORA
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.notifications import Notifications
from aurora_lab.emulator.controlplane.parts import PARTS
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.state.part import Part
from aurora_lab.emulator.controlplane.state.region_state import RegionState, is_down

HELD_ANSWERS = 32
"""Answers that may be held for waiters at once, in all Regions; the HTTP server has more threads than that."""


_PROVIDERS: Final = {
    "rds": "rds.provider:RdsProvider",
    "application-autoscaling": "reader_scaling.provider:ScalingProvider",
    "dsql": "dsql.provider:DsqlProvider",
    "rds-data": "data_api.provider:DataApiProvider",
    "pi": "insights:InsightsProvider",
    "resourcegroupstaggingapi": "tagging:TaggingProvider",
}
PROVIDERS: Final = LazyServiceMap[type](
    _PROVIDERS, lambda name: resolve_name(f"{region.__name__}.{_PROVIDERS[name]}")
)
"""The provider of each service, by botocore's name for the service. It is imported with its first request."""


class Interfaces:
    """One application for each Region; `app`, the first Region's, passes on requests for the others."""

    def __init__(
        self, first: Region, reason: str, version: Callable[[], str], stop: Callable[[], None]
    ) -> None:
        """`reason`: why this runtime was chosen. `stop` ends the lab."""
        self._regions = first.regions
        self._about = (reason, version, stop)
        self._holds = LongPollSlots(HELD_ANSWERS)
        self._guests = GuestList(first.home.guests_file, allow_short_names=first.front.published is not None)
        self._moto = self._mount(first)
        self._lock = threading.Lock()
        self._lab = LabApi(first, *self._about, self._lab_of)
        self._made: dict[str, tuple[ApiApplication, LabApi]] = {}
        self.app = self._application(first, self._moto, self._lab)

    def _mount(self, region: RegionState, beside: MotoMount | None = None) -> MotoMount:
        alarms = partial(cloudwatch_alarms, region)
        moto = MotoMount(
            region.metrics,
            region.account,
            region.name,
            alarms,
            beside,
            before=_told(region, lambda part: part.before_moto),
            after=_told(region, lambda part: part.after_moto),
            holds=self._holds,
        )
        region.part(Notifications).reach(moto.opened)
        return moto

    def _application(self, region: RegionState, moto: MotoMount, lab: LabApi) -> ApiApplication:
        return ApiApplication(
            LazyServiceMap(PROVIDERS, lambda service: PROVIDERS[service](region)),
            moto,
            lab,
            region=region.name,
            account=region.account,
            long_poll_slots=self._holds,
            find_region=self._application_of,
            is_down=partial(is_down, region),
            guests=self._guests,
        )

    def _application_of(self, name: str) -> ApiApplication | None:
        """A Region's application; opens the Region if the lab doesn't have it yet."""
        region = self._regions.open(name)
        return self._of(region)[0] if region is not None else None

    def _lab_of(self, name: str) -> LabApi | None:
        region = self._regions.get(name)
        return self._of(region)[1] if region is not None else None

    def _of(self, region: RegionState) -> tuple[ApiApplication, LabApi]:
        with self._lock:
            if region.name not in self._made:
                lab = LabApi(region, *self._about)
                app = self._application(region, self._mount(region, self._moto), lab)
                self._made[region.name] = (app, lab)
            return self._made[region.name]


def _told(
    region: RegionState, names: Callable[[type[Part]], Mapping[str, str]]
) -> dict[str, Callable[[Any], None]]:
    """By moto's service, the functions that a Region's parts call with its backend."""
    services = {service for part in PARTS for service in names(part)}
    return {
        service: partial(_tell, [names(part)[service] for part in PARTS if service in names(part)], region)
        for service in services
    }


def _tell(functions: Sequence[str], region: RegionState, backend: Any) -> None:
    for name in functions:
        resolve_name(name)(region, backend)


# Which parts of AWS's API the region has, read from its methods and its tables of request parameters.

MYSQL_LACKS = AuroraMySql.lacks


@dataclass(frozen=True)
class Decided:
    """How an action's parameters are treated; `product` is empty if all products treat them the same."""

    product: str
    done: frozenset[str]
    recorded: frozenset[str] = frozenset()
    refused: dict[str, str] = field(default_factory=dict)
    refused_for_mysql: dict[str, str] = field(default_factory=dict)
    """What is done for Aurora PostgreSQL alone."""


def operations(service: str) -> dict[str, bool]:
    """AWS's actions by name, and whether the region has each."""
    return {
        name: hasattr(PROVIDERS[service], provider_method_name(name))
        for name in service_model(service).operation_names
    }


def members(service: str, operation: str) -> list[Decided]:
    """How the parameters of an action are treated, for each product that it applies to."""
    found = [
        Decided(
            product,
            table.applied,
            table.recorded,
            table.refused,
            {name: why for name, why in MYSQL_LACKS.items() if product == AURORA and name in table.applied},
        )
        for product, table in _tables()
        if (table.service, table.operation) == (service, operation)
    ]
    return found or [_by_signature(service, operation)]


@cache
def _tables() -> list[tuple[str, RequestRules]]:
    """The tables of each resource, with the PRODUCT that they are for."""
    found: dict[int, tuple[str, RequestRules]] = {}
    for module in walk_packages(region.__path__, f"{region.__name__}."):
        names = vars(import_module(module.name))
        if "PRODUCT" in names:
            found |= {
                id(each): (names["PRODUCT"], each) for each in _rules_in(names) if id(each) not in found
            }
    return list(found.values())


def _rules_in(names: Mapping[str, object]) -> Iterator[RequestRules]:
    """The tables among a module's variables, alone or in a tuple."""
    for value in names.values():
        yield from (
            each for each in (value if type(value) is tuple else (value,)) if isinstance(each, RequestRules)
        )


def _by_signature(service: str, operation: str) -> Decided:
    """For an action without a table: its method acts on each parameter that it names; others are refused."""
    parameters = inspect.signature(
        getattr(PROVIDERS[service], provider_method_name(operation))
    ).parameters.values()
    shape: Any = service_model(service).operation_model(operation).input_shape
    known = set(shape.members) if shape is not None else set()
    pages = find_paginator(service, operation)
    named = {each.name for each in parameters} | ({pages.marker_param, pages.limit_param} if pages else set())
    if any(each.kind is each.VAR_KEYWORD for each in parameters):
        named = known
    missing = dict.fromkeys(sorted(known - named), "it is not there yet")
    return Decided("", frozenset(known & named), refused=missing)
