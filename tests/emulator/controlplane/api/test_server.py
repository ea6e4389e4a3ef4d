"""Tests the API's HTTP server: malformed requests, port selection, shutdown and memory use."""

import os
import socket
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from waitress.channel import HTTPChannel

from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
from support import TESTS_FOLDER
from support.api.fuzzing import build_request
from support.api.raw_http import RawRequest, find_response_problem, parse_response, send_raw
from support.api.stub_server import StubProvider, boto_client, post_rds, serve_providers, stub_application
from support.commands import run_command

pytestmark = pytest.mark.extended

DESCRIBE_CLUSTERS = b"Action=DescribeDBClusters&Version=2014-10-31"


class EmptyRds:
    def describe_db_clusters(self) -> dict[str, Any]:
        return {"DBClusters": []}


@pytest.fixture
def server() -> Iterator[HttpServer]:
    with serve_providers({"rds": EmptyRds()}) as running:
        yield running


@pytest.mark.parametrize(
    ("data", "status", "code"),
    [
        (b"nonsense\r\n\r\n", 400, "BadRequest"),
        (b"GET / HTTP/9.9\r\nHost: x\r\n\r\n", 400, "BadRequest"),
        (b"GET http://[ HTTP/1.1\r\nHost: x\r\n\r\n", 400, "BadRequest"),
        (build_request(DESCRIBE_CLUSTERS, Content_Length="9" * 5000), 400, "BadRequest"),
        (build_request(DESCRIBE_CLUSTERS, Content_Length=str(10**12)), 413, "RequestEntityTooLarge"),
        (build_request(DESCRIBE_CLUSTERS, Transfer_Encoding="gzip"), 400, "BadRequest"),
        (
            build_request(DESCRIBE_CLUSTERS, Content_Length=None, Transfer_Encoding="chunked")
            + b"zz\r\n\r\n",
            400,
            "BadRequest",
        ),
    ],
)
def test_malformed_http_gets_xml_error(server: HttpServer, data: bytes, status: int, code: str) -> None:
    response = send_raw("127.0.0.1", server.port, RawRequest("broken", data))
    assert find_response_problem(RawRequest("broken", data), response) is None
    actual_status, _, body = parse_response(response)
    assert actual_status == status
    assert f"<Code>{code}</Code>".encode() in body


def test_short_response_is_sent_in_one_piece(server, monkeypatch):
    sent, send = [], HTTPChannel.send
    monkeypatch.setattr(
        HTTPChannel, "send", lambda self, data, **options: sent.append(data) or send(self, data, **options)
    )
    response = send_raw("127.0.0.1", server.port, RawRequest("describe", build_request(DESCRIBE_CLUSTERS)))
    assert parse_response(response)[0] == 200
    assert sent == [response]


def test_oversized_headers_get_431(server: HttpServer) -> None:
    response = send_raw(
        "127.0.0.1", server.port, RawRequest("long", b"GET / HTTP/1.1\r\nX: " + b"y" * 262_144)
    )
    assert parse_response(response)[0] == 431


def test_malformed_http_from_json_client_gets_json_error(server: HttpServer) -> None:
    data = build_request(
        b"{}", Content_Type="application/x-amz-json-1.1", X_Amz_Target="A.B", Content_Length="x"
    )
    status, headers, body = parse_response(send_raw("127.0.0.1", server.port, RawRequest("json", data)))
    assert (status, headers["content-type"]) == (400, "application/x-amz-json-1.1")
    assert b"BadRequest" in body


def test_keep_alive_connection_serves_several_requests(server: HttpServer) -> None:
    with socket.create_connection(("127.0.0.1", server.port), timeout=10) as connection:
        for _ in range(3):
            connection.sendall(build_request(DESCRIBE_CLUSTERS))
            data = b""
            while b"</DescribeDBClustersResponse>" not in data:
                data += connection.recv(65536)
            assert data.startswith(b"HTTP/1.1 200 OK")
        assert b"server:" not in data.lower()


def test_100_concurrent_clients_all_get_200(server: HttpServer) -> None:
    with ThreadPoolExecutor(100) as pool:
        responses = list(pool.map(lambda _: post_rds(server.port, DESCRIBE_CLUSTERS.decode()), range(300)))
    assert {status for status, _ in responses} == {200}


def test_server_picks_other_port_if_requested_port_is_in_use(server: HttpServer) -> None:
    other = start_http_server(stub_application({}), "127.0.0.1", server.port)
    try:
        assert other.port != server.port
        assert post_rds(other.port, DESCRIBE_CLUSTERS.decode())[0] == 501
    finally:
        other.close()


def test_binding_to_non_local_address_raises_os_error() -> None:
    with pytest.raises(OSError, match="assign"):
        start_http_server(stub_application({}), "192.0.2.1", 0)


def test_close_releases_port_threads_and_idle_connections() -> None:
    before = set(threading.enumerate())
    server = start_http_server(stub_application({"rds": EmptyRds()}))
    with socket.create_connection(("127.0.0.1", server.port), timeout=10) as idle:
        assert post_rds(server.port, DESCRIBE_CLUSTERS.decode())[0] == 200
        server.close()
        server.close()
        assert idle.recv(1) == b""
    assert set(threading.enumerate()) <= before
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", server.port), timeout=5)
    again = start_http_server(stub_application({"rds": EmptyRds()}), port=server.port)
    assert again.port == server.port
    again.close()


def test_moto_is_imported_only_on_first_request_to_moto_service() -> None:
    program = """
import sys
from support.api.stub_server import stub_application
from aurora_lab.emulator.controlplane.api.server import start_http_server
from support.api.stub_server import boto_client, post_rds
class Clusters:
    def describe_db_clusters(self):
        return {}
server = start_http_server(stub_application({"rds": Clusters()}))
status, _ = post_rds(server.port, "Action=DescribeDBClusters&Version=2014-10-31")
assert status == 200, status
post_rds(server.port, "Action=CreateDBCluster&Version=2014-10-31&DBClusterIdentifier=a&Engine=b")
assert not any(name.split(".")[0] in ("moto", "flask", "werkzeug") for name in sys.modules), "imported too early"
assert boto_client(server, "sts").get_caller_identity()["Account"] == "123456789012"
assert "moto" in sys.modules
server.close()
"""
    result = run_command(
        [sys.executable, "-c", program],
        env={**os.environ, "PYTHONPATH": str(TESTS_FOLDER)},
        timeout=120,
    )
    assert result.returncode == 0, result.stderr


def test_server_with_rds_model_uses_under_45_mb() -> None:
    program = """
import psutil
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.controlplane.api.application import ApiApplication
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.api.server import start_http_server
from aurora_lab.emulator.controlplane.api.models import service_model
app = ApiApplication({}, MotoMount(), None, region="us-west-2", long_poll_slots=LongPollSlots())
server = start_http_server(app)
service_model("rds")
print(psutil.Process().memory_full_info().uss)
server.close()
"""
    result = run_command([sys.executable, "-c", program], timeout=120, check=True)
    assert int(result.stdout) < 45_000_000


def test_fuzzer_response_check_flags_unparsable_responses_and_server_errors() -> None:
    request = RawRequest("any", b"POST / HTTP/1.1\r\n\r\n")
    page = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 13\r\n\r\n<html></html>"
    assert "not readable" in str(find_response_problem(request, page))
    failure = (
        b"<ErrorResponse><Error><Code>InternalFailure</Code><Message>x</Message></Error></ErrorResponse>"
    )
    assert "InternalFailure" in str(find_response_problem(request, b"HTTP/1.1 500 X\r\n\r\n" + failure))
    assert "no answer" in str(find_response_problem(request, b""))
    assert "not HTTP" in str(find_response_problem(request, b"junk"))
    assert "not readable" in str(find_response_problem(request, b"HTTP/1.1 200 OK\r\n\r\nhello"))
    empty = failure.replace(b"x", b"")
    assert "with code" in str(find_response_problem(request, b"HTTP/1.1 400 X\r\n\r\n" + empty))
    assert find_response_problem(request, b"HTTP/1.1 400 X\r\n\r\n" + failure) is None


def test_boto3_parses_random_output_of_stub_provider() -> None:
    with serve_providers({"rds": StubProvider("rds")}) as stub:
        client = boto_client(stub, "rds")
        assert "ResponseMetadata" in client.describe_db_instances()
