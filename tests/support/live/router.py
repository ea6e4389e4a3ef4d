"""Real PostgreSQL backends, a router in front of them, and clients, for the endpoints' tests."""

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
from support.live.cluster import MASTER, make_cluster_factory

DNS_ID, REGION = "c7tj4example", "us-west-2"

WRITER_HOST = names.cluster_endpoint("shop", DNS_ID, REGION)
READER_HOST = names.reader_endpoint("shop", DNS_ID, REGION)
CUSTOM_HOST = names.custom_endpoint("reports", DNS_ID, REGION)
ONE_HOST = names.instance_endpoint("one", DNS_ID, REGION)
TWO_HOST = names.instance_endpoint("two", DNS_ID, REGION)
EMPTY_HOST = names.cluster_endpoint("empty", DNS_ID, REGION)

INSTANCE_ID_SQL = "SELECT aurora_db_instance_identifier()"


@dataclass
class Backends:
    """Running PostgreSQL servers, and the folder with their binaries."""

    bin_folder: Path
    targets: tuple[Target, ...]


@contextmanager
def start_backends(runtime: Runtime, authority: CertificateAuthority) -> Iterator[Backends]:
    """Start a writer, `one`, and its reader, `two`."""
    with make_cluster_factory(runtime, authority=authority) as factory, factory.cluster() as cluster:
        cluster.start(readers=1)
        targets = [
            Target(instance.identifier, *cluster.address(instance)) for instance in (cluster.one, cluster.two)
        ]
        yield Backends(find_binaries().folder, tuple(targets))


def _base_environment() -> dict[str, str]:
    return {"PATH": "/usr/bin:/bin", "HOME": "/", "LC_ALL": "C"}


def free_port() -> int:
    """Return a port that was free when this was called."""
    with socket.create_server(("127.0.0.1", 0)) as probe:
        port: int = probe.getsockname()[1]
        return port


def connect(host: str, port: int, authority: CertificateAuthority, **options: Any) -> psycopg.Connection[Any]:
    return psycopg.connect(**connection_params(host, port, authority, **options))


def connection_params(
    host: str, port: int, authority: CertificateAuthority, **options: Any
) -> dict[str, Any]:
    """Return the connection parameters that a region's environment would set."""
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
class RouterHarness:
    """A router with its DNS zone and resolver. Tests may set `ttl`."""

    authority: CertificateAuthority
    zone: Zone
    resolver: Resolver
    router: Router
    port: int
    ttl: float = 0.0
    records: dict[str, Record] = field(default_factory=dict)

    def set_record(self, name: str, *targets: Target, fallback: str = "") -> None:
        self.records[name] = Record(name, targets, fallback)
        self.zone.replace_records(self.records)

    def connect(self, host: str, **options: Any) -> psycopg.Connection[Any]:
        return connect(host, self.port, self.authority, **options)

    def connected_instance(self, host: str, **options: Any) -> str:
        with self.connect(host, **options) as connection:
            row = connection.execute(INSTANCE_ID_SQL).fetchone()
            assert row
            return str(row[0])

    def expect_connection_error(self, host: str, **options: Any) -> str:
        with pytest.raises(psycopg.OperationalError) as caught:
            self.connect(host, **options)
        return str(caught.value)

    def refusal_counts(self) -> dict[str, int]:
        """Return the number of connections that the router has refused, by reason."""
        return dict(self.router.statistics().refused)

    def run_psql(
        self, program: Path, *arguments: str, **environment: str
    ) -> subprocess.CompletedProcess[str]:
        with self.start_psql(program, *arguments, **environment) as process:
            stdout, stderr = process.communicate(timeout=30)
        return subprocess.CompletedProcess(process.args, process.returncode, stdout, stderr)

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
            **_base_environment(),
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
def start_router(
    authority: CertificateAuthority, targets: tuple[Target, ...], **options: Any
) -> Iterator[RouterHarness]:
    """Start a router in front of `targets`, which are the writer and the reader. The custom endpoint has both."""
    zone = Zone()
    harness: RouterHarness
    resolver = Resolver(zone, lambda: harness.ttl)
    router = Router(
        resolver,
        lambda: [
            (target.host, target.port) for record in harness.records.values() for target in record.targets
        ],
        authority.certificate,
        authority.key,
        tls_context=authority.tls_context,
        **options,
    )
    harness = RouterHarness(authority, zone, resolver, router, 0)
    if targets:
        one, two = targets
        harness.set_record(WRITER_HOST, one)
        harness.set_record(READER_HOST, two)
        harness.set_record(CUSTOM_HOST, one, two)
        harness.set_record(ONE_HOST, one)
        harness.set_record(TWO_HOST, two)
    harness.set_record(
        EMPTY_HOST, fallback="cluster empty has no instance yet: create one with create-db-instance"
    )
    harness.port = router.start()
    try:
        yield harness
    finally:
        router.close()
