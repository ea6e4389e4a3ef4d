"""AWS services that the course needs but does not teach, by moto, behind the region's own port.

moto is imported at the first call to one of them (0.4 s, 20 MB), never before. Its state lives in memory and
ends with the region's process.
"""

from __future__ import annotations

import importlib
import inspect
import logging
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any, Final

from aurora_lab.emulator.controlplane.api.application import ApiApplication, FallbackServices
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError, not_implemented_error
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.autoscaling.keeper import Alarm
from aurora_lab.emulator.controlplane.home import ACCOUNT, DEFAULT_REGION
from aurora_lab.emulator.controlplane.moto.rules import (
    correct_cloudwatch,
    correct_kms,
    correct_sns,
    correct_sqs,
)
from aurora_lab.emulator.controlplane.notifications import correct_events
from aurora_lab.emulator.controlplane.security_groups.ec2 import same_names
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, Metrics, Sample
from aurora_lab.emulator.runtime.lazy_imports import botocore_model

if TYPE_CHECKING:
    from _typeshed.wsgi import WSGIApplication, WSGIEnvironment

log = logging.getLogger(__name__)

SERVICES = frozenset(
    {"kms", "s3", "sts", "iam", "cloudwatch", "secretsmanager", "logs", "ec2", "sqs", "sns", "events"}
)
"""Mounted services, by botocore's names. moto's versions of Aurora's own services behave unlike Aurora."""

HANDS_ON: Final[Mapping[str, Sequence[str]]] = {"sns": ("sqs",), "events": ("sns", "logs")}
"""The services to which a service passes messages on: moto needs them loaded by then."""

KEPT_DATA = 100_000
"""How many values CloudWatch keeps, the newest ones: moto would never drop any."""


class MotoMount:
    """moto's services. Its backends are not thread-safe, so one request is answered at a time."""

    def __init__(
        self,
        metrics: Metrics | None = None,
        account: str = ACCOUNT,
        region: str = DEFAULT_REGION,
        alarms: Callable[[], Sequence[Alarm]] = tuple,
        beside: MotoMount | None = None,
        *,
        before: Mapping[str, Callable[[Any], None]] | None = None,
        after: Mapping[str, Callable[[Any], None]] | None = None,
        holds: LongPollSlots | None = None,
    ) -> None:
        """`metrics` and `alarms`: the region's own, which CloudWatch is given before it answers.

        `before` and `after`: by service, a function that gets moto's backend before or after each answer.
        `beside`: the mount of another Region of this process; moto answers one of them at a time.
        `holds`: how many answers may wait for a message at once.
        """
        self._metrics, self._account, self._region, self._alarms = metrics, account, region, alarms
        self._before, self._after = before or {}, after or {}
        self._shown: set[str] = set()
        self._holds = holds or LongPollSlots()
        self._lock: threading.Condition = beside._lock if beside is not None else threading.Condition()
        """Notified after each answer, so that requests waiting for a message check again."""
        self._apps: dict[str, WSGIApplication] = {}

    def supports(self, service: str) -> bool:
        return service in SERVICES

    def respond(self, service: str, environ: WSGIEnvironment) -> HttpResponse:
        """moto's answer. Raises AwsError where moto does not implement the operation."""
        # moto reads the path as it was sent; PATH_INFO has lost encoded slashes and spaces.
        environ = {**environ, "RAW_URI": environ.get("REQUEST_URI") or environ.get("PATH_INFO", "/")}
        try:
            with self._ready(service) as app:
                response = _call(app, environ)
        except NotImplementedError as error:
            raise not_implemented_error(f"This operation of {service}") from error
        except AssertionError as error:
            if not isinstance(error.__context__, botocore_model.OperationNotFoundError):
                raise
            raise _no_operation(service) from error
        kind = response.headers.get("Content-Type", "")
        if response.status >= 400 and kind.startswith("text/html"):
            # Flask's error page, for people: no AWS client can read it.
            log.warning("moto answered %s with a page: HTTP %d", service, response.status)
            raise _no_operation(service)
        return response

    @contextmanager
    def opened(self, service: str) -> Iterator[Any]:
        """moto's backend of a service in this Region, to read or change it directly."""
        with self._ready(service):
            yield self._backend(service)

    @contextmanager
    def _ready(self, service: str) -> Iterator[WSGIApplication]:
        """The WSGI application of a service; meanwhile, nobody else reads or changes moto's data."""
        with self._lock, ExitStack() as others:
            for other in HANDS_ON.get(service, ()):
                others.enter_context(self._ready(other))
            app = self._app(service)
            if service == "cloudwatch" and self._metrics is not None:
                self._publish(self._metrics.drain())
                self._show(self._alarms())
            if service in self._before:
                self._before[service](self._backend(service))
            yield app
            if service in self._after:
                self._after[service](self._backend(service))
            self._lock.notify_all()

    def _publish(self, samples: list[Sample]) -> None:
        backend = self._backend("cloudwatch")
        data = [
            {
                "MetricName": sample.name,
                "Dimensions": [{"Name": name, "Value": value} for name, value in dimensions],
                "Timestamp": sample.at.replace(tzinfo=None),  # moto's times are in UTC and do not say so
                "Unit": sample.unit,
                **_values(sample),
            }
            for sample in samples
            for dimensions in sample.about
        ]
        backend.put_metric_data(NAMESPACE, data)
        del backend.metric_data[:-KEPT_DATA]

    def _show(self, alarms: Sequence[Alarm]) -> None:
        """Make CloudWatch show these alarms in their present state, and remove those that are gone."""
        backend = self._backend("cloudwatch")
        names = {alarm.name for alarm in alarms}
        backend.delete_alarms(list(self._shown - names))
        self._shown = names
        for alarm in alarms:
            # Unwrapped, it skips the checks for users: Application Auto Scaling acts on its alarms itself.
            shown = inspect.unwrap(backend.put_metric_alarm)(**alarm.definition)
            # Set directly: moto would say that the state has changed now.
            shown.state_value, shown.state_reason = alarm.state, alarm.reason
            shown.state_updated_timestamp = alarm.since.replace(tzinfo=None)

    def _app(self, service: str) -> WSGIApplication:
        if service not in self._apps:
            module = importlib.import_module("moto.moto_server.werkzeug_app")
            self._apps[service] = module.create_backend_app(service)
            if service == "ec2":
                with same_names():
                    self._backend("ec2")
            elif service == "kms":
                correct_kms(self._backend("kms"), f"arn:aws:kms:{self._region}:{self._account}:")
            elif service == "cloudwatch":
                correct_cloudwatch(self._backend("cloudwatch"))
            elif service == "sqs":
                correct_sqs(self._backend("sqs"), self._lock, self._holds)
            elif service == "sns":
                correct_sns(self._backend("sns"))
            elif service == "events":
                correct_events(self._backend("events"), self._backend)
        return self._apps[service]

    def _backend(self, service: str) -> Any:
        backends = importlib.import_module("moto.backends").get_backend(service)
        of_account = backends[self._account]
        # Resources that belong to no Region are stored under their partition.
        return of_account[self._region if self._region in of_account.regions else "aws"]


def _values(sample: Sample) -> dict[str, Any]:
    if (spread := sample.spread) is None:
        return {"Value": sample.value}
    figures = {
        "Sum": spread.total,
        "Minimum": spread.low,
        "Maximum": spread.high,
        "SampleCount": spread.count,
    }
    return {"StatisticValues": figures}


def _no_operation(service: str) -> AwsError:
    return AwsError(
        "InvalidAction", f"{service} has no operation for this request in this local Aurora region."
    )


def _call(app: WSGIApplication, environ: WSGIEnvironment) -> HttpResponse:
    head: list[tuple[str, list[tuple[str, str]]]] = []
    early: list[bytes] = []

    def start(status: str, headers: list[tuple[str, str]], _exc_info: Any = None) -> Callable[[bytes], None]:
        head[:] = [(status, headers)]
        return early.append

    parts: Iterable[bytes] = app(environ, start)
    try:
        body = b"".join(parts)
    finally:
        if close := getattr(parts, "close", None):
            close()
    status, headers = head[0]
    # A HEAD's Content-Length describes a body that is not sent, so it stays; others are computed again.
    dropped = {"connection"} if environ["REQUEST_METHOD"] == "HEAD" else {"connection", "content-length"}
    kept = {name: value for name, value in headers if name.lower() not in dropped}
    return HttpResponse(int(status.split(" ", 1)[0]), b"".join(early) + body, kept)


def make_app(
    providers: Mapping[str, object],
    fallback: FallbackServices | None = None,
    lab: WSGIApplication | None = None,
    *,
    region: str = DEFAULT_REGION,
    account: str = ACCOUNT,
    held_answers: int = 32,
) -> ApiApplication:
    """The WSGI application for one region.

    `providers` has an object for each of the region's own services, by botocore's name: a method for each
    operation it implements, `def describe_db_clusters(self, context, *, DBClusterIdentifier=None, ...)`, that
    returns the output as a dict and raises AwsError. `fallback` answers for other services (default: moto's).
    `lab` answers below `/_lab/`. `held_answers` is how many answers `hold` may keep at once; the HTTP server
    must have more threads than that.
    """
    holds = LongPollSlots(held_answers)
    fallback = fallback or MotoMount(holds=holds)
    return ApiApplication(providers, fallback, lab, region=region, account=account, long_poll_slots=holds)
