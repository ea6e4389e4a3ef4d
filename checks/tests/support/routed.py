"""Helpers of the endpoints' tests: real PostgreSQL servers, a router before them, clients to connect with."""

from __future__ import annotations

import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Record, Resolver, Target, Zone
from aurora_lab.emulator.endpoints.router import Router
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.binaries import find_binaries
from support.small_cluster import MASTER, make_ground

DNS_ID, REGION = "c7tj4example", "us-west-2"

WRITER = names.cluster_endpoint("shop", DNS_ID, REGION)
READER = names.reader_endpoint("shop", DNS_ID, REGION)
CUSTOM = names.custom_endpoint("reports", DNS_ID, REGION)
ONE = names.instance_endpoint("one", DNS_ID, REGION)
TWO = names.instance_endpoint("two", DNS_ID, REGION)
EMPTY = names.cluster_endpoint("empty", DNS_ID, REGION)

WHO = "SELECT aurora_db_instance_identifier()"


@dataclass
class Servers:
    """Running PostgreSQL servers, and the folder of their programs."""

    programs: Path
    targets: tuple[Target, ...]


@contextmanager
def servers(runtime: Runtime, authority: CertificateAuthority) -> Iterator[Servers]:
    """A writer, `one`, and its reader, `two`."""
    with make_ground(runtime, authority=authority) as ground, ground.cluster() as cluster:
        cluster.start(readers=1)
        targets = [Target(each.identifier, *cluster.address(each)) for each in (cluster.one, cluster.two)]
        yield Servers(find_binaries().folder, tuple(targets))


def _environment() -> dict[str, str]:
    return {"PATH": "/usr/bin:/bin", "HOME": "/", "LC_ALL": "C"}


def free_port() -> int:
    """A port that was free a moment ago."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port: int = probe.getsockname()[1]
        return port


def connect(host: str, port: int, authority: CertificateAuthority, **options: Any) -> psycopg.Connection[Any]:
    return psycopg.connect(**parameters(host, port, authority, **options))


def parameters(host: str, port: int, authority: CertificateAuthority, **options: Any) -> dict[str, Any]:
    """Connection parameters as the region's environment gives them."""
    return {
        "host": host,
        "hostaddr": "127.0.0.1",
        "port": port,
        "user": MASTER.username,
        "password": MASTER.password,
        "dbname": "postgres",
        "sslmode": "verify-full",
        "sslrootcert": str(authority.ca_file),
        "connect_timeout": 10,
        "autocommit": True,
        **options,
    }


@dataclass
class Routed:
    """A router, and what it answers from. `ttl` may be set."""

    authority: CertificateAuthority
    zone: Zone
    resolver: Resolver
    router: Router
    port: int
    ttl: float = 0.0
    records: dict[str, Record] = field(default_factory=dict)

    def set(self, name: str, *targets: Target, fallback: str = "") -> None:
        self.records[name] = Record(name, targets, fallback)
        self.zone.replace_records(self.records)

    def connect(self, host: str, **options: Any) -> psycopg.Connection[Any]:
        return connect(host, self.port, self.authority, **options)

    def where(self, host: str, **options: Any) -> str:
        with self.connect(host, **options) as connection:
            row = connection.execute(WHO).fetchone()
            assert row
            return str(row[0])

    def refusal(self, host: str, **options: Any) -> str:
        with pytest.raises(psycopg.OperationalError) as caught:
            self.connect(host, **options)
        return str(caught.value)

    def refused(self) -> dict[str, int]:
        """How many connections the router refused, by reason."""
        return dict(self.router.statistics().refused)

    def psql(self, program: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
        with self.start_psql(program, *arguments, **environment) as process:
            out, error = process.communicate(timeout=30)
        return subprocess.CompletedProcess(process.args, process.returncode, out, error)

    def start_psql(self, program: Path, *arguments: str, **environment: str) -> subprocess.Popen[str]:
        return subprocess.Popen(
            [str(program), "-XAt", *arguments],
            env=self.environment() | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def environment(self) -> dict[str, str]:
        return {
            **_environment(),
            "PGHOSTADDR": "127.0.0.1",
            "PGPORT": str(self.port),
            "PGUSER": MASTER.username,
            "PGPASSWORD": MASTER.password,
            "PGDATABASE": "postgres",
            "PGSSLMODE": "verify-full",
            "PGSSLROOTCERT": str(self.authority.ca_file),
            "PGCONNECT_TIMEOUT": "10",
        }


@contextmanager
def routed(authority: CertificateAuthority, targets: tuple[Target, ...], **options: Any) -> Iterator[Routed]:
    """A router before `targets`: `one` is the writer, `two` the reader; the custom endpoint has both."""
    zone = Zone()
    made: Routed
    resolver = Resolver(zone, lambda: made.ttl)
    router = Router(
        resolver,
        lambda: [(target.host, target.port) for record in made.records.values() for target in record.targets],
        authority.certificate,
        authority.key,
        context_for=authority.tls_context,
        **options,
    )
    made = Routed(authority, zone, resolver, router, 0)
    if targets:
        one, two = targets
        made.set(WRITER, one)
        made.set(READER, two)
        made.set(CUSTOM, one, two)
        made.set(ONE, one)
        made.set(TWO, two)
    made.set(EMPTY, fallback="cluster empty has no instance yet: create one with create-db-instance")
    made.port = router.start()
    try:
        yield made
    finally:
        router.close()
