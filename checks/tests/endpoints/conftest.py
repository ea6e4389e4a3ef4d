"""Fixtures for the endpoints' tests: a certificate authority, PostgreSQL backends and routers."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.runtime.base import Runtime
from support.live.router import DNS_ID, REGION, Backends, RouterHarness, start_backends, start_router


@pytest.fixture(scope="session")
def authority() -> Iterator[CertificateAuthority]:
    with tempfile.TemporaryDirectory(prefix="al-certificates-") as folder:
        ca = CertificateAuthority(Path(folder), DNS_ID, REGION)
        ca.ensure_certificates()
        yield ca


@pytest.fixture(scope="session")
def backend_servers(embedded_runtime: Runtime, authority: CertificateAuthority) -> Iterator[Backends]:
    """Two PostgreSQL servers with TLS, `one` and `two`."""
    with start_backends(embedded_runtime, authority) as backends:
        yield backends


@pytest.fixture
def endpoint_router(authority: CertificateAuthority, backend_servers: Backends) -> Iterator[RouterHarness]:
    """A router in front of both backends, with the DNS records that `start_router` creates."""
    with start_router(authority, backend_servers.targets) as harness:
        yield harness


@pytest.fixture
def empty_router(authority: CertificateAuthority) -> Iterator[RouterHarness]:
    """A router with short timeouts and no backends. The test adds its own."""
    with start_router(authority, (), handshake_timeout=0.4, backend_timeout=0.4) as harness:
        yield harness
