"""Builds each Region's HTTP application: the AWS services and the lab API, all on one port."""

import threading
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, Final, NamedTuple

from aurora_lab.emulator.controlplane.api.access_control import GuestList
from aurora_lab.emulator.controlplane.api.application import ApiApplication, LazyServiceMap
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.clusters.stopping import wake_encrypted_databases
from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.notifications.publisher import EventPublisher
from aurora_lab.emulator.controlplane.proxies.controller import export_proxy_logs
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.server_logs.actions import export_server_logs
from aurora_lab.emulator.controlplane.state.outages import is_region_down
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document
lazy from aurora_lab.emulator.controlplane.autoscaling.provider import ScalingProvider
lazy from aurora_lab.emulator.controlplane.cloudwatch.provider import CloudWatchProvider
lazy from aurora_lab.emulator.controlplane.data_api.provider import DataApiProvider
lazy from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
lazy from aurora_lab.emulator.controlplane.insights.provider import InsightsProvider
lazy from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
lazy from aurora_lab.emulator.controlplane.savepoints.api import SavepointApi
lazy from aurora_lab.emulator.controlplane.secrets_manager import sync_secrets_to_moto
lazy from aurora_lab.emulator.controlplane.tagging import TaggingProvider

MAX_HELD_RESPONSES = 32
"""How many waiter calls may be held open at once, across all Regions. The HTTP server has more threads than this."""


_PROVIDER_LOADERS: Final[Mapping[str, Callable[[], type]]] = {
    "rds": lambda: RdsProvider,
    "application-autoscaling": lambda: ScalingProvider,
    "cloudwatch": lambda: CloudWatchProvider,
    "dsql": lambda: DsqlProvider,
    "rds-data": lambda: DataApiProvider,
    "pi": lambda: InsightsProvider,
    "resourcegroupstaggingapi": lambda: TaggingProvider,
}
PROVIDERS: Final = LazyServiceMap[type](_PROVIDER_LOADERS, lambda name: _PROVIDER_LOADERS[name]())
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
            before_hooks={
                "secretsmanager": lambda backend: sync_secrets_to_moto(region, backend),
                "logs": partial(_export_logs, region),
            },
            after_hooks={"kms": partial(wake_encrypted_databases, region)},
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


def _export_logs(region: RegionState, backend: Any) -> None:
    export_server_logs(region, backend)
    export_proxy_logs(region, backend)
