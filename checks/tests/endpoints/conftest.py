"""What the endpoints' tests have in common: a region's certificates, PostgreSQL servers, a router before them."""

from __future__ import annotations

import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.runtime.base import Runtime
from support.routed import DNS_ID, REGION, Routed, Servers, routed, servers


@pytest.fixture(scope="session")
def authority() -> Iterator[CertificateAuthority]:
    with tempfile.TemporaryDirectory(prefix="al-certificates-") as folder:
        made = CertificateAuthority(Path(folder), DNS_ID, REGION)
        made.ensure_certificates()
        yield made


@pytest.fixture(scope="session")
def postgresql(embedded_runtime: Runtime, authority: CertificateAuthority) -> Iterator[Servers]:
    """Two PostgreSQL servers with TLS, `one` and `two`."""
    with servers(embedded_runtime, authority) as started:
        yield started


@pytest.fixture
def lab(authority: CertificateAuthority, postgresql: Servers) -> Iterator[Routed]:
    """A router before both servers, with the names that `routed` says."""
    with routed(authority, postgresql.targets) as made:
        yield made


@pytest.fixture
def doors(authority: CertificateAuthority) -> Iterator[Routed]:
    """A router with nothing behind it yet, for servers of the test's own; short deadlines."""
    with routed(authority, (), handshake_timeout=0.4, backend_timeout=0.4) as made:
        yield made
