"""Serves supporting AWS services with moto on the region's port.

moto is imported lazily at the first request to one of them, which costs 0.4 s and 20 MB. Its state is in memory.
`persistence/` restores a service's resources at its first request, and commits each change before it is answered.
"""

import logging
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, nullcontext
from functools import partial
from typing import Any, Final
lazy from wsgiref.types import WSGIApplication, WSGIEnvironment

lazy import botocore.model as botocore_model
lazy from moto.backends import get_backend
lazy from moto.moto_server.werkzeug_app import create_backend_app

from aurora_lab.common.home import ACCOUNT, DEFAULT_REGION
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError, not_implemented_error
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.moto.version import require_tested_moto
from aurora_lab.emulator.controlplane.security_groups.ec2 import patch_default_vpc_ids
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind, created_by
lazy from aurora_lab.emulator.controlplane.moto import patches
lazy from aurora_lab.emulator.controlplane.moto.aws_managed_keys import patch_aws_managed_keys
lazy from aurora_lab.emulator.controlplane.moto.lazy_tables import import_ec2, list_regions_without_models
lazy from aurora_lab.emulator.controlplane.moto.managed_policies import patch_iam
lazy from aurora_lab.emulator.controlplane.moto.persistence import (
    ec2,
    events,
    iam,
    kms,
    logs,
    s3,
    secretsmanager,
    sns,
    sqs,
)
lazy from aurora_lab.emulator.controlplane.moto.persistence.records import Persister
lazy from aurora_lab.emulator.controlplane.moto.s3_patches import patch_s3
lazy from aurora_lab.emulator.controlplane.moto.sns_patches import patch_sns
lazy from aurora_lab.emulator.controlplane.notifications.eventbridge import patch_eventbridge

log = logging.getLogger(__name__)

MOTO_SERVICES = frozenset(
    {"kms", "s3", "sts", "iam", "secretsmanager", "logs", "ec2", "sqs", "sns", "events"}
)
"""The services that moto serves, by botocore's names.

Aurora's own services are excluded, because moto's versions don't behave like Aurora.
"""

DOWNSTREAM_SERVICES: Final[Mapping[str, Sequence[str]]] = {"sns": ("sqs",), "events": ("sns", "logs")}
"""The services that each service delivers messages to. moto needs them to be loaded first."""

PERSISTERS: Final[Mapping[str, Callable[[], Callable[..., Persister]]]] = {
    "ec2": lambda: ec2.open_persister,
    "events": lambda: events.open_persister,
    "iam": lambda: iam.open_persister,
    "kms": lambda: kms.open_persister,
    "logs": lambda: logs.open_persister,
    "s3": lambda: s3.open_persister,
    "secretsmanager": lambda: secretsmanager.open_persister,
    "sns": lambda: sns.open_persister,
    "sqs": lambda: sqs.open_persister,
}
GLOBAL_SERVICES: Final = ("iam", "s3")
"""All Regions share one backend of these services, and so one persister."""
REPLICATED_SERVICES: Final = ("secretsmanager",)
"""These are restored in all Regions at once, because a replica is stored with its primary."""

RELATED_SERVICES: Final[Mapping[str, Mapping[str, str]]] = {
    "ec2": {"kms": "kms:Key", "iam": "iam:InstanceProfile"},
    "logs": {"s3": "s3:Bucket"},
    "s3": {"sqs": "SqsQueue", "sns": "SnsTopic", "events": "EventRule"},
    "sts": {"iam": "iam:User"},
}
"""The services whose backends moto uses directly. Each is restored, too, if it has records of the given kind."""


class MotoMount:
    """Dispatches requests to moto, one at a time, because its backends are not thread-safe."""

    def __init__(
        self,
        account: str = ACCOUNT,
        region: str = DEFAULT_REGION,
        share_lock_with: MotoMount | None = None,
        *,
        before_hooks: Mapping[str, Callable[[Any], None]] | None = None,
        after_hooks: Mapping[str, Callable[[Any], None]] | None = None,
        long_poll_slots: LongPollSlots | None = None,
        persist_in: RegionState | None = None,
    ) -> None:
        """Set up moto for one AWS Region.

        `before_hooks` and `after_hooks` map a service to a function that is called with moto's backend around each
        request.

        `share_lock_with` is another Region's mount, because moto serves one request at a time in all Regions.
        `long_poll_slots` limits how many long polls may wait for a message at once.
        Without `persist_in`, resources are kept only in memory.
        """
        self._account = account
        self._region = region
        self._before_hooks = before_hooks or {}
        self._after_hooks = after_hooks or {}
        self._long_poll_slots = long_poll_slots or LongPollSlots()
        self._lock: threading.Condition = (
            share_lock_with._lock if share_lock_with is not None else threading.Condition()
        )
        """Notified after each request, so that long polls check for a message again."""
        self._apps: dict[str, WSGIApplication] = {}
        self._persist_in = persist_in
        self._persisters: dict[tuple[str, str], Persister] = (
            share_lock_with._persisters if share_lock_with is not None else {}
        )
        """The persisters of all Regions, by `_persister_key`."""

    def supports(self, service: str) -> bool:
        return service in MOTO_SERVICES

    def respond(self, service: str, environ: WSGIEnvironment) -> HttpResponse:
        """Return moto's response. Raises AwsError if moto does not implement the operation."""
        # moto reads the path as it was sent; PATH_INFO has lost encoded slashes and spaces.
        environ = {**environ, "RAW_URI": environ.get("REQUEST_URI") or environ.get("PATH_INFO", "/")}
        try:
            with self._locked_app(service) as app:
                persister = self._find_persister(service)
                handler = partial(_call_wsgi_app, app)
                response = persister.serve(environ, handler) if persister else handler(environ)
        except NotImplementedError as error:
            raise not_implemented_error(f"This operation of {service}") from error
        except AssertionError as error:
            if not isinstance(error.__context__, botocore_model.OperationNotFoundError):
                raise
            raise _invalid_action_error(service) from error
        content_type = response.headers.get("Content-Type", "")
        if response.status >= 400 and content_type.startswith("text/html"):
            # No AWS client can parse Flask's HTML error page.
            log.warning("moto returned an HTML error page for %s: HTTP %d", service, response.status)
            raise _invalid_action_error(service)
        return response

    @contextmanager
    def locked_backend(self, service: str) -> Iterator[Any]:
        """Yield moto's backend for a service in this Region, for direct access under the lock."""
        with self._locked_app(service):
            persister = self._find_persister(service)
            with persister.transaction() if persister else nullcontext():
                yield self._get_backend(service)

    def replace_records(self, service: str, records: Mapping[tuple[str, str], Document | None]) -> None:
        """See `RecordPersister.replace`. The records of a service that moto doesn't serve are plain documents."""
        if service in MOTO_SERVICES:
            with self.locked_backend(service):
                persister: Any = self._find_persister(service)
                persister.replace(records)
        elif (region := self._persist_in) is not None:
            for (kind, name), record in records.items():
                if record is None:
                    region.store.delete(kind, name)
                else:
                    region.store.put(Kind(kind), name, record)

    @contextmanager
    def _locked_app(self, service: str) -> Iterator[WSGIApplication]:
        """Yield a service's WSGI application while holding the lock on moto's data, and run the hooks around it."""
        with self._lock, ExitStack() as stack:
            for downstream in DOWNSTREAM_SERVICES.get(service, ()):
                stack.enter_context(self._locked_app(downstream))
            app = self._load_app(service)
            if service in self._before_hooks:
                self._before_hooks[service](self._get_backend(service))
            try:
                yield app
            finally:  # A request that fails may have changed another service first.
                for name in (*DOWNSTREAM_SERVICES.get(service, ()), *RELATED_SERVICES.get(service, ())):
                    if persister := self._find_persister(name):
                        persister.flush()
            if service in self._after_hooks:
                self._after_hooks[service](self._get_backend(service))
            self._lock.notify_all()

    def _load_app(self, service: str) -> WSGIApplication:
        if service not in self._apps:
            require_tested_moto()
            with list_regions_without_models():
                if service == "ec2":
                    import_ec2()
                    # Creating the application would create us-east-1's backend, with random ids.
                    for region in (self._region, "us-east-1"):
                        with patch_default_vpc_ids():
                            self._get_backend("ec2", region)
                app = create_backend_app(service)
            if service == "ec2":
                patches.patch_vpc_endpoint_services()
                patches.patch_vpcs(self._get_backend("ec2"))
                patches.patch_regions(self._get_backend("ec2"))
            elif service == "iam":
                patch_iam(self._get_backend("iam"))
            elif service == "kms":
                patches.patch_kms(self._get_backend("kms"), f"arn:aws:kms:{self._region}:{self._account}:")
                patch_aws_managed_keys(self._get_backend("kms"))
            elif service == "s3":
                patch_s3()
            elif service == "sqs":
                patches.patch_sqs(self._get_backend("sqs"), self._lock, self._long_poll_slots)
            elif service == "sns":
                patch_sns(self._get_backend("sns"))
            elif service == "events":
                patch_eventbridge(self._get_backend("events"), self._get_backend)
            with created_by(""):  # moto's default resources are everybody's
                self._restore(service, app)
            self._apps[service] = app
            self._restore_related(service)
        return self._apps[service]

    def _restore(self, service: str, app: WSGIApplication) -> None:
        if self._persist_in is None or service not in PERSISTERS:
            return
        for region in (
            self._persist_in.regions.all() if service in REPLICATED_SERVICES else [self._persist_in]
        ):
            if (key := _persister_key(service, region.name)) not in self._persisters:
                backend = self._get_backend(service, region.name)
                self._persisters[key] = PERSISTERS[service]()(region, backend, app)

    def _restore_related(self, service: str) -> None:
        if (region := self._persist_in) is None:
            return
        for related, kind in RELATED_SERVICES.get(service, {}).items():
            owner = region.regions.first if related in GLOBAL_SERVICES else region
            if related not in self._apps and owner.store.all(Kind(kind)):
                with self._locked_app(related):
                    log.debug("restored %s for %s", related, service)

    def _find_persister(self, service: str) -> Persister | None:
        return self._persisters.get(_persister_key(service, self._region))

    def _get_backend(self, service: str, region: str = "") -> Any:
        region = region or self._region
        backends: Any = get_backend(service)
        account_backends = backends[self._account]
        # Resources that belong to no Region are stored under their partition.
        return account_backends[region if region in account_backends.regions else "aws"]


def _persister_key(service: str, region: str) -> tuple[str, str]:
    return service, "" if service in GLOBAL_SERVICES else region


def _invalid_action_error(service: str) -> AwsError:
    return AwsError(
        "InvalidAction", f"The request matches no operation of {service} in this local Aurora region."
    )


def _call_wsgi_app(app: WSGIApplication, environ: WSGIEnvironment) -> HttpResponse:
    head: list[tuple[str, list[tuple[str, str]]]] = []
    written: list[bytes] = []

    def start_response(
        status: str, headers: list[tuple[str, str]], _exc_info: Any = None
    ) -> Callable[[bytes], None]:
        head[:] = [(status, headers)]
        return written.append

    chunks: Iterable[bytes] = app(environ, start_response)
    try:
        body = b"".join(chunks)
    finally:
        if close := getattr(chunks, "close", None):
            close()
    status, headers = head[0]
    # Keep Content-Length for HEAD, where it describes the omitted body. Otherwise it is recomputed.
    dropped = {"connection"} if environ["REQUEST_METHOD"] == "HEAD" else {"connection", "content-length"}
    response_headers = {name: value for name, value in headers if name.lower() not in dropped}
    return HttpResponse(int(status.split(" ", 1)[0]), b"".join(written) + body, response_headers)
