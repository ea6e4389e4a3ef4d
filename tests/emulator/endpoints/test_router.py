"""Tests the router in front of real PostgreSQL servers, with psycopg, psql and pgbench as clients."""

import errno
import re
import shutil
import signal
import socket
import threading
from dataclasses import replace
from ipaddress import ip_address
from pathlib import Path

import psycopg
import pytest
from psycopg import pq

from aurora_lab.emulator.endpoints import addresses
from aurora_lab.emulator.endpoints.addresses import create_listener as listen_anywhere
from aurora_lab.emulator.endpoints.certificates import CertificateAuthority
from aurora_lab.emulator.endpoints.dns import Target
from support import marks
from support.commands import run_command
from support.live.router import (
    CUSTOM_HOST,
    EMPTY_HOST,
    INSTANCE_ID_SQL,
    ONE_HOST,
    READER_HOST,
    REGION,
    TWO_HOST,
    WRITER_HOST,
    Backends,
    RouterHarness,
    connect,
    free_port,
    start_router,
)
from support.waiting import eventually

pytestmark = pytest.mark.extended

OTHER_REGION_HOST = "shop.cluster-c7tj4example.eu-north-1.rds.amazonaws.com"
PSQL_PROGRAMS = {"bundled": None, "debian": Path("/usr/lib/postgresql/15/bin/psql")}


@pytest.fixture(params=PSQL_PROGRAMS)
def psql(request: pytest.FixtureRequest, backend_servers: Backends) -> Path:
    """Each installed psql: the bundled one (libpq 17), and Debian's (libpq 15) if it exists."""
    program = PSQL_PROGRAMS[request.param] or backend_servers.bin_folder / "psql"
    if not program.exists():
        pytest.skip(f"this machine has no {program}")
    return program


@pytest.mark.parametrize("host", [WRITER_HOST, READER_HOST, ONE_HOST, TWO_HOST, WRITER_HOST.upper()])
@pytest.mark.essential
def test_endpoint_name_routes_to_its_instance(endpoint_router: RouterHarness, host: str) -> None:
    assert endpoint_router.connected_instance(host) == ("two" if host in (READER_HOST, TWO_HOST) else "one")


def test_psql_connects_with_verify_full_and_channel_binding(
    endpoint_router: RouterHarness, psql: Path
) -> None:
    result = endpoint_router.run_psql(psql, "-h", WRITER_HOST, "-c", INSTANCE_ID_SQL)
    assert (result.stdout, result.stderr) == ("one\n", "")
    # Channel binding proves that the backend terminates TLS, and not the router.
    result = endpoint_router.run_psql(
        psql, "-h", READER_HOST, "-c", INSTANCE_ID_SQL, PGCHANNELBINDING="require"
    )
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_client_with_other_ca_fails_certificate_verification(
    endpoint_router: RouterHarness, tmp_path: Path
) -> None:
    other = CertificateAuthority(tmp_path, "other", REGION)
    other.ensure_certificates()
    assert "certificate verify failed" in endpoint_router.expect_connection_error(
        WRITER_HOST, sslrootcert=str(other.ca_file)
    )


def test_direct_tls_connection_is_routed_by_sni(
    endpoint_router: RouterHarness, backend_servers: Backends
) -> None:
    if pq.version() >= 170000:
        assert endpoint_router.connected_instance(WRITER_HOST, sslnegotiation="direct") == "one"
        assert "could not translate" in endpoint_router.expect_connection_error(
            OTHER_REGION_HOST, sslnegotiation="direct"
        )
    psql = backend_servers.bin_folder / "psql"
    result = endpoint_router.run_psql(
        psql, "-h", READER_HOST, "-c", INSTANCE_ID_SQL, PGSSLNEGOTIATION="direct"
    )
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_custom_endpoint_spreads_connections_over_all_members(endpoint_router: RouterHarness) -> None:
    # The chance that 40 random choices miss one of two members is 2e-12.
    assert {endpoint_router.connected_instance(CUSTOM_HOST) for _ in range(40)} == {"one", "two"}


def test_connections_within_ttl_reach_same_instance(endpoint_router: RouterHarness) -> None:
    endpoint_router.ttl = 3600
    assert len({endpoint_router.connected_instance(CUSTOM_HOST) for _ in range(6)}) == 1


def test_stale_dns_answer_routes_to_stopped_instance_until_cache_is_flushed(
    endpoint_router: RouterHarness, backend_servers: Backends
) -> None:
    endpoint_router.ttl = 3600
    endpoint_router.set_record(WRITER_HOST, Target("shop-old", "127.0.0.1", free_port()))
    message = endpoint_router.expect_connection_error(WRITER_HOST)
    assert 'instance "shop-old" is not accepting connections: connection refused' in message
    assert WRITER_HOST in message
    assert "TTL" in message
    endpoint_router.set_record(WRITER_HOST, backend_servers.targets[0])
    assert 'instance "shop-old"' in endpoint_router.expect_connection_error(WRITER_HOST), (
        "the answer is cached for its TTL"
    )
    endpoint_router.resolver.flush_cache()
    assert endpoint_router.connected_instance(WRITER_HOST) == "one"
    assert endpoint_router.refusal_counts() == {"instance not accepting connections": 2}


def test_on_connect_is_called_only_for_established_connections(
    authority: CertificateAuthority, backend_servers: Backends
) -> None:
    connections: list[tuple[str, str]] = []
    record = lambda name, instance, _: connections.append((name, instance))  # noqa: E731
    with start_router(authority, backend_servers.targets, on_connect=record) as harness:
        harness.set_record("old.example", Target("old", "127.0.0.1", free_port()))
        harness.expect_connection_error("old.example")
        harness.connected_instance(WRITER_HOST)
        harness.connected_instance(READER_HOST)
    assert connections == [(WRITER_HOST, "one"), (READER_HOST, "two")]


def test_multi_host_client_skips_unavailable_endpoints(endpoint_router: RouterHarness) -> None:
    endpoint_router.set_record(ONE_HOST, Target("one", "127.0.0.1", free_port()))
    assert (
        endpoint_router.connected_instance(
            f"{ONE_HOST},{EMPTY_HOST},{TWO_HOST}", hostaddr="127.0.0.1,127.0.0.1,127.0.0.1"
        )
        == "two"
    )


@pytest.mark.parametrize("mode", ["require", "verify-full"])
@pytest.mark.parametrize(
    ("host", "fragments", "reason"),
    [
        (
            EMPTY_HOST,
            ["no instance is behind", "create one with create-db-instance"],
            "nothing behind the name",
        ),
        (
            WRITER_HOST.replace("shop", "shap"),
            ['translate host name "shap.cluster-', WRITER_HOST],
            "unknown name",
        ),
        (OTHER_REGION_HOST, [f'translate host name "{OTHER_REGION_HOST}"', WRITER_HOST], "unknown name"),
        ("127.0.0.1", ["sni was not received", "describe-db-clusters"], "no server name"),
        (
            "localhost",
            ['translate host name "localhost"', "NAME.cluster-ID.REGION", WRITER_HOST],
            "unknown name",
        ),
    ],
)
def test_unroutable_host_gets_explanatory_fatal_error_over_tls(
    endpoint_router: RouterHarness, mode: str, host: str, fragments: list[str], reason: str
) -> None:
    message = endpoint_router.expect_connection_error(host, sslmode=mode)
    assert "FATAL:" in message
    for fragment in fragments:
        assert fragment in message
    assert endpoint_router.refusal_counts() == {reason: 1}


def test_psql_prints_error_for_endpoint_without_instance(endpoint_router: RouterHarness, psql: Path) -> None:
    result = endpoint_router.run_psql(psql, "-h", EMPTY_HOST, "-c", "SELECT 1")
    assert result.returncode == 2
    assert "no instance is behind" in result.stderr
    # With sslmode=prefer, psql retries without TLS and prints both errors.
    result = endpoint_router.run_psql(psql, "-h", EMPTY_HOST, "-c", "SELECT 1", PGSSLMODE="prefer")
    assert "no instance is behind" in result.stderr


def test_sslmode_disable_is_refused_but_allow_and_prefer_connect(endpoint_router: RouterHarness) -> None:
    message = endpoint_router.expect_connection_error(WRITER_HOST, sslmode="disable")
    assert 'no pg_hba.conf entry for host "127.0.0.1", user "teacher", database "postgres"' in message
    assert "no encryption" in message
    assert "AWS requires TLS too" in message
    assert re.search("HINT: .*sslmode=verify-full", message)
    assert endpoint_router.refusal_counts() == {"no TLS": 1}
    assert endpoint_router.connected_instance(WRITER_HOST, sslmode="allow") == "one"
    assert endpoint_router.connected_instance(WRITER_HOST, sslmode="prefer") == "one"


def test_ctrl_c_in_psql_cancels_query_through_router(endpoint_router: RouterHarness, psql: Path) -> None:
    """psql sends a plaintext CancelRequest. It has no host name, so the router sends it to every backend."""
    with (
        endpoint_router.connect(READER_HOST) as watcher,
        endpoint_router.start_psql(psql, "-h", READER_HOST, "-c", "SELECT pg_sleep(60)") as shell,
    ):
        query = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        eventually(lambda: watcher.execute(query).fetchone(), "the query is running")
        shell.send_signal(signal.SIGINT)
        _, error = shell.communicate(timeout=20)
        assert "canceling statement due to user request" in error


def test_cancel_request_over_tls_cancels_query(endpoint_router: RouterHarness) -> None:
    if pq.version() < 170000:
        pytest.skip("libpq before 17 sends cancel requests without TLS only")
    with endpoint_router.connect(ONE_HOST) as connection:
        timer = threading.Timer(0.2, connection.cancel_safe)
        timer.start()
        with pytest.raises(psycopg.errors.QueryCanceled):
            connection.execute("SELECT pg_sleep(60)")
        timer.join()


def test_statistics_count_open_and_accepted_connections(endpoint_router: RouterHarness) -> None:
    with (
        endpoint_router.connect(ONE_HOST),
        endpoint_router.connect(ONE_HOST),
        endpoint_router.connect(TWO_HOST),
    ):
        assert endpoint_router.router.statistics().open == {"one": 2, "two": 1}
    eventually(lambda: endpoint_router.router.statistics().open == {}, "all connections are closed")
    eventually(lambda: endpoint_router.router.statistics().handshaking == 0, "no handshake is pending")


def test_listen_adds_port_that_routes_connections(endpoint_router: RouterHarness) -> None:
    port = endpoint_router.router.listen(0)
    assert endpoint_router.router.ports() == (endpoint_router.port, port)
    assert endpoint_router.router.listen(port) == port
    with connect(TWO_HOST, port, endpoint_router.authority) as connection:
        assert connection.execute(INSTANCE_ID_SQL).fetchone() == ("two",)


def test_endpoint_with_custom_port_refuses_connections_on_other_port(endpoint_router: RouterHarness) -> None:
    port = endpoint_router.router.listen(0)
    endpoint_router.records[TWO_HOST] = replace(endpoint_router.records[TWO_HOST], port=port)
    endpoint_router.zone.replace_records(endpoint_router.records)
    message = endpoint_router.expect_connection_error(TWO_HOST)
    assert f"{TWO_HOST} accepts connections on port {port}, not on {endpoint_router.port}" in message
    with connect(TWO_HOST, port, endpoint_router.authority) as connection:
        assert connection.execute(INSTANCE_ID_SQL).fetchone() == ("two",)
    # If the router doesn't listen on the endpoint's port, the endpoint is served on the default port.
    endpoint_router.records[TWO_HOST] = replace(endpoint_router.records[TWO_HOST], port=free_port())
    endpoint_router.zone.replace_records(endpoint_router.records)
    assert endpoint_router.connected_instance(TWO_HOST) == "two"


def test_pgbench_with_reconnecting_clients_completes_all_transactions(
    endpoint_router: RouterHarness, backend_servers: Backends
) -> None:
    program = shutil.which("pgbench", path=str(backend_servers.bin_folder))
    assert program
    result = run_command(
        [program, "-n", "-C", "-c", "8", "-t", "5", "-f", "-", "-h", WRITER_HOST],
        input="SELECT 1;",
        env=endpoint_router.environment(),
    )
    assert "transactions actually processed: 40/40" in result.stdout, result.stderr


@marks.needs_loopback_range
def test_client_without_sni_is_routed_by_destination_ip(endpoint_router: RouterHarness) -> None:
    """pgloader and libpq before 14 send no SNI."""
    ip_by_host = endpoint_router.router.ip_addresses()
    assert len(set(ip_by_host.values())) == len(ip_by_host)
    assert all(ip_address(address).is_loopback for address in ip_by_host.values())
    for host, server in {WRITER_HOST: "one", READER_HOST: "two"}.items():
        no_sni = {"hostaddr": ip_by_host[host], "sslsni": 0, "sslmode": "require"}
        assert endpoint_router.connected_instance(host, **no_sni) == server
        assert "sni was not received" in endpoint_router.expect_connection_error(
            host, **{**no_sni, "hostaddr": "127.0.0.1"}
        )
    # SNI takes precedence over the destination address.
    assert endpoint_router.connected_instance(WRITER_HOST, hostaddr=ip_by_host[READER_HOST]) == "one"
    # The backend decides whether TLS is required.
    assert "no encryption" in endpoint_router.expect_connection_error(
        WRITER_HOST, hostaddr=ip_by_host[WRITER_HOST], sslmode="disable"
    )


def test_published_port_routes_non_aurora_host_names_to_its_endpoint(
    authority: CertificateAuthority, backend_servers: Backends
) -> None:
    """Clients of a region in a container connect to localhost or to the container's name."""
    first, second = free_port(), free_port()
    with start_router(
        authority, backend_servers.targets, endpoints_by_port={first: WRITER_HOST, second: READER_HOST}
    ) as harness:
        harness.router.listen(first)
        harness.router.listen(second)
        # The published port may differ from the endpoint's port.
        harness.records[READER_HOST] = replace(harness.records[READER_HOST], port=first)
        harness.zone.replace_records(harness.records)
        assert "could not translate host name" in harness.expect_connection_error(
            "localhost", sslmode="require"
        )
        for harness.port, server in {first: "one", second: "two"}.items():
            assert harness.connected_instance("localhost", sslmode="require") == server
            assert harness.connected_instance("database", sslmode="verify-ca") == server
            assert harness.connected_instance("localhost", sslmode="require", sslsni=0) == server
            assert harness.connected_instance(TWO_HOST) == "two"
            assert "could not translate host name" in harness.expect_connection_error(f"typo-{WRITER_HOST}")
            assert "no encryption" in harness.expect_connection_error("localhost", sslmode="disable")


@marks.needs_loopback_range
def test_endpoint_ip_is_stable_per_name_and_closed_when_record_is_removed(
    endpoint_router: RouterHarness, authority: CertificateAuthority
) -> None:
    before = endpoint_router.router.ip_addresses()
    with start_router(authority, ()) as other:
        # A second region on this machine with the same names: first on another port, then on the same one.
        assert other.router.ip_addresses()[EMPTY_HOST] == before[EMPTY_HOST], (
            "a router on another port gives the name the same IP address"
        )
        other.router.close()
        other.router.start("127.0.0.2", endpoint_router.port)
        fallback_ip = other.router.ip_addresses()[EMPTY_HOST]
        assert fallback_ip not in before.values()
    removed = endpoint_router.records.pop(CUSTOM_HOST)
    endpoint_router.zone.replace_records(endpoint_router.records)
    assert endpoint_router.router.ip_addresses() == {
        name: address for name, address in before.items() if name != CUSTOM_HOST
    }
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((before[CUSTOM_HOST], endpoint_router.port), 5)
    endpoint_router.set_record(CUSTOM_HOST, *removed.targets)
    assert endpoint_router.router.ip_addresses() == before


def test_with_single_loopback_ip_client_without_sni_is_routed_by_port(
    authority: CertificateAuthority, backend_servers: Backends, monkeypatch: pytest.MonkeyPatch
) -> None:
    """macOS has only 127.0.0.1."""

    def listen(host: str, port: int) -> socket.socket:
        if host != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
        return listen_anywhere(host, port)

    monkeypatch.setattr(addresses, "create_listener", listen)
    with start_router(authority, backend_servers.targets) as harness:
        assert set(harness.router.ip_addresses().values()) == {"127.0.0.1"}
        assert harness.connected_instance(READER_HOST) == "two"
        # Each endpoint gets a separate port for clients without SNI.
        harness.records[READER_HOST] = replace(harness.records[READER_HOST], port=harness.port)
        harness.zone.replace_records(harness.records)
        no_sni = {"sslsni": 0, "sslmode": "require"}
        for host, server in {WRITER_HOST: "one", READER_HOST: "two"}.items():
            address, port = harness.router.socket_addresses()[host]
            with connect(host, port, harness.authority, hostaddr=address, **no_sni) as connection:
                assert connection.execute(INSTANCE_ID_SQL).fetchone() == (server,)
        del harness.records[READER_HOST]
        harness.zone.replace_records(harness.records)
        assert READER_HOST not in harness.router.socket_addresses()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((address, port), 5)
