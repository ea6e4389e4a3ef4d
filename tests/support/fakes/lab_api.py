"""A stub of a region's lab API, which answers in this process or over HTTP."""

import json
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import click.testing
import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.controlplane.release import region_code_digest
from support.fakes.script import refuse, resolve_answer

RunCli = Callable[..., click.testing.Result]
"""Runs `aurora-lab` in the test's own process."""

TOKEN = "stand-in-token"
DOMAIN = "cabc123.us-west-2.rds.amazonaws.com"


def instance_status(name: str, role: str, **fields: Any) -> dict[str, Any]:
    """Return an instance's entry in `/_lab/status`."""
    return {
        "id": name,
        "role": role,
        "status": "available",
        "az": "us-west-2a",
        "tier": 1,
        "class": "db.r6g.large",
        "endpoint": f"{name}.{DOMAIN}",
        "server": "running",
        "lag_ms": None if role == "writer" else 3.2,
        "memory_bytes": 18 * 2**20,
        **fields,
    }


def cluster_status(name: str, *instances: dict[str, Any], **fields: Any) -> dict[str, Any]:
    """Return a cluster's entry in `/_lab/status`."""
    return {
        "id": name,
        "status": "available",
        "engine_version": "17.10",
        "master_username": "teacher",
        "database": "postgres",
        "endpoint": f"{name}.cluster-{DOMAIN}",
        "reader_endpoint": f"{name}.cluster-ro-{DOMAIN}",
        "port": 5432,
        "custom": [],
        "instances": list(instances),
        **fields,
    }


def rds_instance_status(name: str, **fields: Any) -> dict[str, Any]:
    """Return an RDS instance's entry in `/_lab/status`."""
    return {
        "id": name,
        "role": "primary",
        "source": None,
        "status": "available",
        "class": "db.r6g.large",
        "az": "us-west-2a",
        "master_username": "owner",
        "database": "sales",
        "endpoint": f"{name}.{DOMAIN}",
        "port": 5432,
        "server": "running",
        "lag_ms": None,
        "memory_bytes": 20 * 2**20,
        **fields,
    }


class StubLabApi:
    """Scripted responses, and a record of the POST requests. A route without an answer fails the test."""

    url = ""

    def __init__(self, calls: list[Any] | None = None) -> None:
        self.clusters: list[dict[str, Any]] = []
        self.databases: list[dict[str, Any]] = []
        self.status = {
            "region": "us-west-2",
            "version": "0.1.0",
            "releases": [region_code_digest()],
            "pid": os.getpid(),
            "runtime": "embedded",
            "runtime_reason": "embedded: no container engine answers",
            "postgresql": "17.10",
            "scale": 10.0,
            "replica_lag_ms": 20,
            "clock": "2026-01-02T03:04:05.000Z",
            "address": "127.0.0.1",
            "port": 5499,
            "memory_bytes": 60 * 2**20,
            "dsql": [],
        }
        self.answers: dict[str, Any] = {
            "status": lambda: self.status | {"clusters": self.clusters, "databases": self.databases},
            "clock": lambda: {"scale": self.status["scale"]},
            "roles": lambda: {
                cluster["id"]: {item["id"]: item["role"] == "reader" for item in cluster["instances"]}
                for cluster in resolve_answer(self.answers["status"])["clusters"]
            },
        }
        """By route: a response, an exception, or a function of the body's fields that returns either."""
        self.calls: list[Any] = [] if calls is None else calls

    def expect(self, *routes: str) -> None:
        """Accept POST requests to these routes, and answer each with its own body."""
        self.answers |= dict.fromkeys(routes, dict)

    def respond(self, route: str, body: dict[str, Any] | None = None) -> Any:
        """Return the response to a GET request (`body` is None) or a POST request."""
        if body is not None:
            self.calls.append((route, body))
        return resolve_answer(self.answers[route] if route in self.answers else refuse(route), **body or {})


@contextmanager
def serve_stub_lab_api(home: Home) -> Iterator[StubLabApi]:
    """Serve the stub from this process, and register it in `home` as the running region."""

    class Handler(BaseHTTPRequestHandler):
        def _respond(self, body: dict[str, Any] | None) -> None:
            try:
                status, response = 200, stub.respond(self.path.removeprefix("/_lab/").partition("?")[0], body)
            except pytest.fail.Exception as refusal:
                refusals.append(refusal)
                status, response = 404, {"error": str(refusal)}
            payload = json.dumps(response).encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(payload)))
            self.end_headers()
            self.wfile.write(payload)

        def do_GET(self) -> None:
            self._respond(None)

        def do_POST(self) -> None:
            assert self.headers["X-Aurora-Lab-Token"] == TOKEN
            self._respond(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

        def log_message(self, format: str, *args: Any) -> None:
            """Suppress the request log."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    stub = StubLabApi()
    stub.url = f"http://127.0.0.1:{server.server_port}"
    stub.expect("fault", "scale", "replica-lag", "global-lag")
    status = stub.answers["status"]
    stub.answers["live"] = lambda: status() | {"resources": [], "failovers": []}
    stub.answers |= {"names": {"names": {}}, "events": []}
    refusals: list[BaseException] = []
    home.folder.mkdir(parents=True, exist_ok=True)
    home.write_info(
        RegionInfo(os.getpid(), server.server_port, "127.0.0.1", 5499, TOKEN, "us-west-2", "embedded")
    )
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield stub
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
        home.info_file.unlink(missing_ok=True)
    assert refusals == []
