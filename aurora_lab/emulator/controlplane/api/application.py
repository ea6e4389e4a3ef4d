"""The WSGI application on the region's single HTTP port.

It routes each AWS request by the service and Region in its signature.
"""

import json
import logging
import re
import uuid
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Protocol
lazy from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from aurora_lab.common.home import LESSON_APP_ID_PREFIX
from aurora_lab.emulator.controlplane.api.access_control import (
    LAB_API_PREFIX,
    UNAUTHORIZED_UID_KEY,
    AccessControl,
    GuestList,
)
from aurora_lab.emulator.controlplane.api.codec.error_responses import (
    WireProtocol,
    build_error_response,
    guess_protocol,
)
from aurora_lab.emulator.controlplane.api.codec.select import select_codec
from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    HttpResponse,
    read_request_body,
    read_request_head,
    send_response,
)
from aurora_lab.emulator.controlplane.api.credential_scope import read_credential_scope
from aurora_lab.emulator.controlplane.api.dispatch import dispatch_request
from aurora_lab.emulator.controlplane.api.errors import (
    AwsError,
    internal_failure_error,
    not_implemented_error,
    region_down_error,
)
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots, long_poll_context
from aurora_lab.emulator.controlplane.api.models import service_protocol
from aurora_lab.emulator.controlplane.store import USER, created_by

log = logging.getLogger(__name__)


ErrorSerializer = Callable[[AwsError], HttpResponse]
RegionLookup = Callable[[str], "ApiApplication | None"]
"""Returns the application of another AWS Region by name, or None if there is none."""

LESSON_APP_ID = re.compile(rf"{LESSON_APP_ID_PREFIX}([0-9]{{2}})")
BOTOCORE_NAMES = {"monitoring": "cloudwatch", "tagging": "resourcegroupstaggingapi"}
"""Services whose signing name differs from botocore's name."""

GLOBAL_SERVICES = {"iam": "us-east-1", "sts": "us-east-1", "s3": "us-east-1"}
"""Global services, each with a Region that a request may be signed for even if the client uses another one."""


class FallbackServices(Protocol):
    """Serves the AWS services that the emulator doesn't implement itself."""

    def supports(self, service: str) -> bool:
        """Return whether it serves a service, given botocore's name for it."""
        ...

    def respond(self, service: str, environ: WSGIEnvironment) -> HttpResponse:
        """Handle a request. Raise AwsError."""


class LazyServiceMap[V](Mapping[str, V]):
    """A mapping by service name that creates each value on first access. Thread-safe."""

    def __init__(self, services: Collection[str], factory: Callable[[str], V]) -> None:
        self._services = services
        self._factory = factory
        self._values: dict[str, V] = {}

    def __getitem__(self, service: str) -> V:
        if service not in self._values:
            self._values.setdefault(service, self._factory(service))
        return self._values[service]

    def __contains__(self, service: object) -> bool:
        return service in self._services

    def __iter__(self) -> Iterator[str]:
        return iter(self._services)

    def __len__(self) -> int:
        return len(self._services)


class ApiApplication:
    """The WSGI application of one Region."""

    def __init__(
        self,
        providers: Mapping[str, object],
        fallback: FallbackServices,
        lab_api: WSGIApplication,
        *,
        region: str,
        long_poll_slots: LongPollSlots,
        find_region: RegionLookup = lambda _region: None,
        is_down: Callable[[], bool] = lambda: False,
        guests: GuestList | None = None,
    ) -> None:
        """`providers` has the services that the emulator implements, by botocore's names.

        `find_region` returns the applications of other Regions. While `is_down()` is true, the Region's services
        return an error.
        """
        self._providers = providers
        self._fallback = fallback
        self._lab_api = lab_api
        self._region = region
        self._long_poll_slots = long_poll_slots
        self._find_region = find_region
        self._is_down = is_down
        self._access_control = AccessControl(guests or GuestList())

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        path = environ.get("PATH_INFO", "")
        is_head = environ["REQUEST_METHOD"] == "HEAD"
        is_lab_request = f"{path}/".startswith(LAB_API_PREFIX)
        request = read_request_head(environ)
        request_id = str(uuid.uuid4())
        try:
            self._access_control.authorize(request, environ.get(UNAUTHORIZED_UID_KEY))
        except AwsError as error:
            log.warning("refused %s %s: %s", request.method, request.path, error.message)
            response = (
                _lab_api_error_response(error)
                if is_lab_request
                else self._access_denied_response(error, request, request_id)
            )
            return send_response(response, start_response, is_head=is_head)
        if is_lab_request:
            return self._lab_api(environ, start_response)
        lesson = LESSON_APP_ID.search(request.header("user-agent"))
        with created_by(lesson[1] if lesson else USER):
            return send_response(self._respond(environ, request_id), start_response, is_head=is_head)

    def close(self) -> None:
        """End the long polls of SDK waiters, because the region is stopping."""
        self._long_poll_slots.close()

    def _respond(self, environ: WSGIEnvironment, request_id: str) -> HttpResponse:
        request = read_request_head(environ)
        protocol = guess_protocol(request)
        serialize: ErrorSerializer = lambda error: build_error_response(error, protocol, request_id)  # noqa: E731
        try:
            scope = read_credential_scope(request)
            service = BOTOCORE_NAMES.get(scope.service, scope.service)
            serialize = self._error_serializer(service, protocol, request_id)
            is_implemented = service in self._providers
            if not is_implemented and not self._fallback.supports(service):
                raise not_implemented_error(f"The service {scope.service}")
            if scope.region not in ("", self._region, GLOBAL_SERVICES.get(service)):
                return self._application_for_region(scope.region)._respond(environ, request_id)
            if self._is_down():
                raise region_down_error(self._region)
            if is_implemented:
                return self._call_provider(service, request, environ, request_id)
            return self._fallback.respond(service, environ)
        except AwsError as error:
            return serialize(error)
        except Exception as error:
            log.exception("request %s failed: %s %s", request_id, request.method, request.path)
            return serialize(internal_failure_error("the request", error))

    def _access_denied_response(self, error: AwsError, request: HttpRequest, request_id: str) -> HttpResponse:
        """Serialize an access error in the format of the service that the client called."""
        protocol = guess_protocol(request)
        with suppress(AwsError):
            service = read_credential_scope(request).service
            return self._error_serializer(BOTOCORE_NAMES.get(service, service), protocol, request_id)(error)
        return build_error_response(error, protocol, request_id)

    def _error_serializer(
        self, service: str, guessed_protocol: WireProtocol, request_id: str
    ) -> ErrorSerializer:
        """Return a function that serializes errors for a service's clients."""
        if service in self._providers:
            codec = select_codec(service, guessed_protocol)
            return lambda error: codec.serialize_error(error, request_id)
        # Headers don't distinguish the query protocols from REST XML, so consult the model in that case.
        modelled = service_protocol(service) if guessed_protocol is WireProtocol.QUERY else None
        protocol = WireProtocol(modelled) if modelled in set(WireProtocol) else guessed_protocol
        return lambda error: build_error_response(error, protocol, request_id)

    def _application_for_region(self, region: str) -> ApiApplication:
        """Return another Region's application. Raise AwsError if the lab can't have that Region."""
        application = self._find_region(region)
        if application is None:
            raise AwsError(
                "SignatureDoesNotMatch",
                f"Credential should be scoped to a valid Region, not '{region}'. This lab is in {self._region}: "
                "specify that Region (with --region, region_name or AWS_REGION), or any other Region that has RDS.",
                403,
            )
        return application

    def _call_provider(
        self, service: str, head: HttpRequest, environ: WSGIEnvironment, request_id: str
    ) -> HttpResponse:
        codec = select_codec(service, guess_protocol(head))
        request = replace(head, body=read_request_body(environ, codec.max_body_bytes))
        operation = codec.resolve_operation(request)
        try:
            with long_poll_context(request.header("user-agent"), self._long_poll_slots):
                return dispatch_request(codec, self._providers[service], operation, request, request_id)
        except AwsError:
            raise
        except Exception as error:
            log.exception("request %s failed: %s of %s", request_id, operation.name, service)
            raise internal_failure_error(operation.name, error) from error


def _lab_api_error_response(error: AwsError) -> HttpResponse:
    body = json.dumps({"error": error.message}).encode()
    return HttpResponse(error.status, body, {"Content-Type": "application/json"})
