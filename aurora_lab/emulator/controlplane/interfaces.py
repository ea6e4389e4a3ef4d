"""Builds each Region's HTTP application: the AWS services and the lab API, all on one port."""

import threading
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pkgutil import resolve_name
from typing import Any, Final, NamedTuple

from aurora_lab.emulator.controlplane.api.access_control import GuestList
from aurora_lab.emulator.controlplane.api.application import ApiApplication, LazyServiceMap
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.components import COMPONENTS
from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.state.component import Component
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

MAX_HELD_RESPONSES = 32
"""How many waiter calls may be held open at once, across all Regions. The HTTP server has more threads than this."""


_PROVIDER_PATHS: Final = {
    "rds": "aurora_lab.emulator.controlplane.rds_api.provider:RdsProvider",
    "application-autoscaling": "aurora_lab.emulator.controlplane.autoscaling.provider:ScalingProvider",
    "cloudwatch": "aurora_lab.emulator.controlplane.cloudwatch.provider:CloudWatchProvider",
    "dsql": "aurora_lab.emulator.controlplane.dsql.provider:DsqlProvider",
    "rds-data": "aurora_lab.emulator.controlplane.data_api.provider:DataApiProvider",
    "pi": "aurora_lab.emulator.controlplane.insights.provider:InsightsProvider",
    "resourcegroupstaggingapi": "aurora_lab.emulator.controlplane.tagging:TaggingProvider",
}
PROVIDERS: Final = LazyServiceMap[type](_PROVIDER_PATHS, lambda name: resolve_name(_PROVIDER_PATHS[name]))
"""The provider classes by botocore service name. Each is imported at its first request."""


class _RegionServices(NamedTuple):
    app: ApiApplication
    lab_api: LabApi
    moto: MotoMount


class HttpApplications:
    """Holds one application per Region. `app` is the first Region's, and forwards requests for the others."""

    def __init__(
        self, first_region: Region, runtime_reason: str, version: Callable[[], str], stop: Callable[[], None]
    ) -> None:
        """`runtime_reason` says why this runtime was chosen. `stop` shuts the lab down."""
        self._regions = first_region.regions
        self._lab_api_args = (runtime_reason, version, stop)
        self._long_poll_slots = LongPollSlots(MAX_HELD_RESPONSES)
        self._guests = GuestList(
            first_region.home.guests_file, allow_short_names=first_region.frontend.published is not None
        )
        self._lock = threading.Lock()
        self._savepoints: Callable[[Document], Any] | None = None
        self._by_region: dict[str, _RegionServices] = {}
        self.app = self._get_or_build(first_region).app

    def _serve_savepoints(self, body: Document) -> Any:
        from aurora_lab.emulator.controlplane.savepoints.api import SavepointApi

        with self._lock:
            self._savepoints = self._savepoints or SavepointApi(
                self._regions.first, lambda region: self._get_or_build(region).moto
            )
        return self._savepoints(body)

    def _open_application(self, name: str) -> ApiApplication | None:
        """Return a Region's application, opening the Region if necessary."""
        region = self._regions.open(name)
        return self._get_or_build(region).app if region is not None else None

    def _find_lab_api(self, name: str) -> LabApi | None:
        region = self._regions.get(name)
        return self._get_or_build(region).lab_api if region is not None else None

    def _get_or_build(self, region: RegionState) -> _RegionServices:
        with self._lock:
            if region.name not in self._by_region:
                self._by_region[region.name] = self._build_services(region)
            return self._by_region[region.name]

    def _build_services(self, region: RegionState) -> _RegionServices:
        first = self._by_region.get(self._regions.first.name)  # None for the first Region itself
        moto = MotoMount(
            region.account,
            region.name,
            first.moto if first else None,
            before_hooks=_collect_moto_hooks(region, lambda component: component.before_moto_hooks),
            after_hooks=_collect_moto_hooks(region, lambda component: component.after_moto_hooks),
            long_poll_slots=self._long_poll_slots,
            persist_in=region,
        )
        region.component(EventPublisher).attach_moto(moto.locked_backend)
        lab_routes = None if first else {"savepoints": self._serve_savepoints}
        lab_api = LabApi(region, *self._lab_api_args, self._find_lab_api, lab_routes=lab_routes)
        app = ApiApplication(
            LazyServiceMap(PROVIDERS, lambda service: PROVIDERS[service](region)),
            moto,
            lab_api,
            region=region.name,
            long_poll_slots=self._long_poll_slots,
            find_region=self._open_application,
            is_down=partial(is_region_down, region),
            guests=self._guests,
        )
        return _RegionServices(app, lab_api, moto)


def _collect_moto_hooks(
    region: RegionState, get_hooks: Callable[[type[Component]], Mapping[str, str]]
) -> dict[str, Callable[[Any], None]]:
    """Return, for each moto service, one function that runs all components' hooks on its backend."""
    hooks: dict[str, list[str]] = {}
    for component in COMPONENTS:
        for service, name in get_hooks(component).items():
            hooks.setdefault(service, []).append(name)
    return {service: partial(_run_moto_hooks, names, region) for service, names in hooks.items()}


def _run_moto_hooks(hooks: Sequence[str], region: RegionState, backend: Any) -> None:
    for name in hooks:
        resolve_name(name)(region, backend)
