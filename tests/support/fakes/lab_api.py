"""A stub of a region's lab API, for testing the command line without a region."""

from __future__ import annotations

import json
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import click.testing

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.controlplane.release import region_code_digest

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
    """Canned responses that a test may change, and a record of the POST requests."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.clusters: list[dict[str, Any]] = []
        self.databases: list[dict[str, Any]] = []
        self.events: list[dict[str, Any]] = []
        self.ledger: dict[str, Any] = {}
        self.names: dict[str, str] = {}
        self.releases = [region_code_digest()]
        self.calls: list[tuple[str, dict[str, Any]]] = []

    def respond(self, route: str, body: dict[str, Any] | None) -> Any:
        """Return the response to a GET request (`body` is None) or a POST request."""
        if body is not None:
            self.calls.append((route, body))
            return body
        if route in ("events", "ledger"):
            return getattr(self, route)
        if route == "names":
            return {"names": self.names}
        return {
            "region": "us-west-2",
            "version": "0.1.0",
            "releases": self.releases,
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
            "clusters": self.clusters,
            "databases": self.databases,
        }


@contextmanager
def serve_stub_lab_api(home: Home) -> Iterator[StubLabApi]:
    """Serve the stub from this process, and register it in `home` as the running region."""

    class Handler(BaseHTTPRequestHandler):
        def _respond(self, body: dict[str, Any] | None) -> None:
            payload = json.dumps(stub.respond(self.path.removeprefix("/_lab/"), body)).encode()
            self.send_response(200)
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
    stub = StubLabApi(f"http://127.0.0.1:{server.server_port}")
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
