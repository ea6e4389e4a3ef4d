"""A region's HTTP server with stub providers, and helpers that call it.

`python -m support.api.stub_server` serves stubs of all services that the region implements itself, and prints its
port.
"""

import http.client
import io
import random
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from typing import Any
from xml.etree import ElementTree

import boto3
import pytest
from botocore import xform_name
from botocore.config import Config
from botocore.exceptions import ClientError

from aurora_lab.common.home import DEFAULT_REGION
from aurora_lab.emulator.controlplane.api.application import ApiApplication
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.api.models import service_model
from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from support.api.fuzzing import authorization_header
from support.api.random_values import random_value

NATIVE_SERVICES = ("rds", "application-autoscaling", "dsql", "rds-data")
WAITER_USER_AGENT = "Boto3/1 md/Botocore#1 ua/2.1 m/D,B,b cfg/retry-mode#legacy"


class StubProvider:
    """Returns random outputs for all Describe operations, and for two thirds of the others."""

    def __init__(self, service: str) -> None:
        model = service_model(service)
        self._operations = {
            xform_name(name): model.operation_model(name)
            for number, name in enumerate(model.operation_names)
            if number % 3 or name.startswith("Describe")
        }

    def __getattr__(self, name: str) -> Callable[..., dict[str, Any]]:
        if name.startswith("_") or name not in self._operations:
            raise AttributeError(name)
        shape = self._operations[name].output_shape
        return lambda **_: random_value(shape, random.Random(name)) if shape else {}


def stub_application(providers: Mapping[str, object], moto: Any = None, lab: Any = None) -> ApiApplication:
    slots = LongPollSlots()
    moto = moto or MotoMount(long_poll_slots=slots)
    return ApiApplication(providers, moto, lab, region=DEFAULT_REGION, long_poll_slots=slots)


@contextmanager
def serve_providers(providers: Mapping[str, object], **options: Any) -> Iterator[HttpServer]:
    server = start_http_server(stub_application(providers, **options))
    try:
        yield server
    finally:
        server.close()


@cache
def _session() -> boto3.session.Session:
    # Shared, so that each service's model is read once.
    return boto3.session.Session()


def boto_client(server: HttpServer, service: str, region: str = "us-west-2", **config: Any) -> Any:
    """Return a boto3 client for `server`. It doesn't retry, so that a test sees the first response."""
    return _session().client(
        service,
        region_name=region,
        endpoint_url=f"http://127.0.0.1:{server.port}",
        aws_access_key_id="AURORALABDUMMYKEY",
        aws_secret_access_key="dummy",
        config=Config(retries={"total_max_attempts": 1}, max_pool_connections=60, **config),
    )


def call_wsgi(
    app: ApiApplication,
    body: str | bytes = "",
    *,
    method: str = "POST",
    path: str = "/",
    query: str = "",
    **headers: str,
) -> tuple[int, dict[str, str], bytes]:
    """Call the WSGI application without a server. A header set to an empty string is omitted."""
    data = body.encode() if isinstance(body, str) else body
    all_headers = {
        "Authorization": authorization_header(),
        "Content_Type": "application/x-www-form-urlencoded",
        "Content_Length": str(len(data)),
    } | headers
    environ: dict[str, Any] = {
        "REQUEST_METHOD": method,
        "PATH_INFO": path,
        "QUERY_STRING": query,
        "REQUEST_URI": path + (f"?{query}" if query else ""),
        "wsgi.input": io.BytesIO(data),
        "wsgi.url_scheme": "http",
    }
    for name, value in all_headers.items():
        if value:
            is_unprefixed = name.upper() in ("CONTENT_TYPE", "CONTENT_LENGTH")
            environ[name.upper() if is_unprefixed else f"HTTP_{name.upper()}"] = value
    response_head: list[Any] = []

    def start_response(status: str, items: list[tuple[str, str]], _: Any = None) -> Callable[[bytes], None]:
        response_head.extend(
            (int(status.split(maxsplit=1)[0]), {name.lower(): value for name, value in items})
        )
        return lambda _: None

    response_body = b"".join(app(environ, start_response))
    return response_head[0], response_head[1], response_body


def parse_xml_error(response: tuple[int, dict[str, str], bytes]) -> tuple[int, str, str]:
    """Return the HTTP status, code and message of an XML error response."""
    status, _, body = response
    fields = {e.tag.rpartition("}")[2]: e.text or "" for e in ElementTree.fromstring(body).iter()}
    return status, fields["Code"], fields["Message"]


def expect_client_error(call: Callable[..., Any], **params: Any) -> tuple[str, str]:
    """Make a boto3 call that must fail, and return the error's code and message."""
    with pytest.raises(ClientError) as caught:
        call(**params)
    error = caught.value.response["Error"]
    return error["Code"], error["Message"]


def rds_error(app: ApiApplication, action: str, fields: str = "", **headers: str) -> tuple[int, str, str]:
    """Call an RDS action that must fail, and return the HTTP status, code and message."""
    return parse_xml_error(call_wsgi(app, f"Action={action}&Version=2014-10-31&{fields}", **headers))


def post_rds(port: int, body: str, agent: str = "test", timeout: float = 30.0) -> tuple[int, bytes]:
    """Send an RDS request, and return the status and body. It uses no SDK, so that many calls are still cheap."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)
    try:
        headers = {
            "Authorization": authorization_header(),
            "Content-Type": "application/x-www-form-urlencoded",
            "User-Agent": agent,
        }
        connection.request("POST", "/", body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


if __name__ == "__main__":
    stub = start_http_server(
        stub_application({service: StubProvider(service) for service in NATIVE_SERVICES})
    )
    print(stub.port, flush=True)
    sys.stdin.read()  # until the parent closes the pipe or exits
    stub.close()
