"""The HTTP server: what it refuses itself, its port, its end, and what it costs."""

from __future__ import annotations

import os
import socket
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
from aurora_lab.emulator.controlplane.moto.mount import create_wsgi_app
from support import TESTS_FOLDER
from support.api.fuzzing import build_request
from support.api.raw_http import RawRequest, find_response_problem, parse_response, send_raw
from support.api.stub_server import StubProvider, boto_client, post_rds, serve_providers
from support.commands import run_command

ASK = b"Action=DescribeDBClusters&Version=2014-10-31"


class Clusters:
    def describe_db_clusters(self) -> dict[str, Any]:
        return {"DBClusters": []}


@pytest.fixture
def server() -> Iterator[HttpServer]:
    with serve_providers({"rds": Clusters()}) as running:
        yield running


@pytest.mark.parametrize(
    ("data", "status", "code"),
    [
        (b"nonsense\r\n\r\n", 400, "BadRequest"),
        (b"GET http://[ HTTP/1.1\r\nHost: x\r\n\r\n", 400, "BadRequest"),
        (build_request(ASK, Content_Length="9" * 5000), 400, "BadRequest"),
        (build_request(ASK, Content_Length=str(10**12)), 413, "RequestEntityTooLarge"),
        (build_request(ASK, Transfer_Encoding="gzip"), 400, "BadRequest"),
        (
            build_request(ASK, Content_Length=None, Transfer_Encoding="chunked") + b"zz\r\n\r\n",
            400,
            "BadRequest",
        ),
    ],
)
def test_broken_http_is_answered_in_xml(server: HttpServer, data: bytes, status: int, code: str) -> None:
    answer = send_raw("127.0.0.1", server.port, RawRequest("broken", data))
    assert find_response_problem(RawRequest("broken", data), answer) is None
    found, _, body = parse_response(answer)
    assert found == status
    assert f"<Code>{code}</Code>".encode() in body


def test_headers_without_end_are_refused(server: HttpServer) -> None:
    answer = send_raw("127.0.0.1", server.port, RawRequest("long", b"GET / HTTP/1.1\r\nX: " + b"y" * 262_144))
    assert parse_response(answer)[0] == 431


def test_broken_http_of_a_json_client_is_answered_in_json(server: HttpServer) -> None:
    data = build_request(
        b"{}", Content_Type="application/x-amz-json-1.1", X_Amz_Target="A.B", Content_Length="x"
    )
    status, headers, body = parse_response(send_raw("127.0.0.1", server.port, RawRequest("json", data)))
    assert (status, headers["content-type"]) == (400, "application/x-amz-json-1.1")
    assert b"BadRequest" in body


def test_one_connection_serves_many_requests(server: HttpServer) -> None:
    with socket.create_connection(("127.0.0.1", server.port), timeout=10) as connection:
        for _ in range(3):
            connection.sendall(build_request(ASK))
            data = b""
            while b"</DescribeDBClustersResponse>" not in data:
                data += connection.recv(65536)
            assert data.startswith(b"HTTP/1.1 200 OK")
        assert b"server:" not in data.lower()


def test_a_hundred_clients_at_once(server: HttpServer) -> None:
    with ThreadPoolExecutor(100) as pool:
        answers = list(pool.map(lambda _: post_rds(server.port, ASK.decode()), range(300)))
    assert {status for status, _ in answers} == {200}


def test_a_port_that_is_taken_is_left_alone(server: HttpServer) -> None:
    other = start_http_server(create_wsgi_app({}), "127.0.0.1", server.port)
    try:
        assert other.port != server.port
        assert post_rds(other.port, ASK.decode())[0] == 501
    finally:
        other.close()


def test_an_address_that_is_not_ours_is_an_error() -> None:
    with pytest.raises(OSError, match="assign"):
        start_http_server(create_wsgi_app({}), "192.0.2.1", 0)


def test_closing_frees_port_and_threads() -> None:
    before = set(threading.enumerate())
    server = start_http_server(create_wsgi_app({"rds": Clusters()}))
    with socket.create_connection(("127.0.0.1", server.port), timeout=10) as idle:
        assert post_rds(server.port, ASK.decode())[0] == 200
        server.close()
        server.close()
        assert idle.recv(1) == b""
    assert set(threading.enumerate()) <= before
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", server.port), timeout=5)
    again = start_http_server(create_wsgi_app({"rds": Clusters()}), port=server.port)
    assert again.port == server.port
    again.close()


def test_the_app_alone_is_light() -> None:
    """Start in a process of its own: no moto, few megabytes, and moto only when one of its services is asked for."""
    program = """
import sys
from aurora_lab.emulator.controlplane.moto.mount import make_app
from aurora_lab.emulator.controlplane.api.server import start_http_server
from support.api.stub_server import boto_client, post_rds
class Clusters:
    def describe_db_clusters(self):
        return {}
server = start_http_server(make_app({"rds": Clusters()}))
status, _ = post_rds(server.port, "Action=DescribeDBClusters&Version=2014-10-31")
assert status == 200, status
post_rds(server.port, "Action=CreateDBCluster&Version=2014-10-31&DBClusterIdentifier=a&Engine=b")
assert not any(name.split(".")[0] in ("moto", "flask", "werkzeug") for name in sys.modules), "imported too early"
assert boto_client(server, "sts").get_caller_identity()["Account"] == "123456789012"
assert "moto" in sys.modules
server.close()
"""
    done = run_command(
        [sys.executable, "-c", program],
        env={**os.environ, "PYTHONPATH": str(TESTS_FOLDER)},
        timeout=120,
    )
    assert done.returncode == 0, done.stderr


def test_memory_of_the_app_alone() -> None:
    program = """
import psutil
from aurora_lab.emulator.controlplane.moto.mount import make_app
from aurora_lab.emulator.controlplane.api.server import start_http_server
from aurora_lab.emulator.controlplane.api.models import service_model
server = start_http_server(make_app({}))
service_model("rds")
print(psutil.Process().memory_full_info().uss)
server.close()
"""
    done = run_command([sys.executable, "-c", program], timeout=120, check=True)
    assert int(done.stdout) < 45_000_000


def test_the_judge_of_answers_is_not_blind() -> None:
    """The fuzzer's judge says no to what an AWS client could not read."""
    case = RawRequest("any", b"POST / HTTP/1.1\r\n\r\n")
    page = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 13\r\n\r\n<html></html>"
    assert "not readable" in str(find_response_problem(case, page))
    failure = (
        b"<ErrorResponse><Error><Code>InternalFailure</Code><Message>x</Message></Error></ErrorResponse>"
    )
    assert "InternalFailure" in str(find_response_problem(case, b"HTTP/1.1 500 X\r\n\r\n" + failure))
    assert "no answer" in str(find_response_problem(case, b""))
    assert "not HTTP" in str(find_response_problem(case, b"junk"))
    assert "not readable" in str(find_response_problem(case, b"HTTP/1.1 200 OK\r\n\r\nhello"))
    empty = failure.replace(b"x", b"")
    assert "with code" in str(find_response_problem(case, b"HTTP/1.1 400 X\r\n\r\n" + empty))
    assert find_response_problem(case, b"HTTP/1.1 400 X\r\n\r\n" + failure) is None


def test_stub_provider_answers(server: HttpServer) -> None:
    del server
    with serve_providers({"rds": StubProvider("rds")}) as stub:
        client = boto_client(stub, "rds")
        assert "ResponseMetadata" in client.describe_db_instances()
