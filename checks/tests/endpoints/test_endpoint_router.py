"""The router before real PostgreSQL servers, with the clients that a learner has."""

from __future__ import annotations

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

OTHER_REGION = "shop.cluster-c7tj4example.eu-north-1.rds.amazonaws.com"
CLIENTS = {"one with the servers": None, "Debian's": Path("/usr/lib/postgresql/15/bin/psql")}


@pytest.fixture(params=CLIENTS)
def psql(request: pytest.FixtureRequest, backend_servers: Backends) -> Path:
    """Each psql of this machine: the wheel's (libpq 17), and an older one where there is one (libpq 15)."""
    program = CLIENTS[request.param] or backend_servers.bin_folder / "psql"
    if not program.exists():
        pytest.skip(f"this machine has no {program}")
    return program


@pytest.mark.parametrize("host", [WRITER_HOST, READER_HOST, ONE_HOST, TWO_HOST, WRITER_HOST.upper()])
def test_names_lead_to_their_instances(endpoint_router: RouterHarness, host: str) -> None:
    assert endpoint_router.connected_instance(host) == ("two" if host in (READER_HOST, TWO_HOST) else "one")


def test_psql_with_full_verification(endpoint_router: RouterHarness, psql: Path) -> None:
    result = endpoint_router.run_psql(psql, "-h", WRITER_HOST, "-c", INSTANCE_ID_SQL)
    assert (result.stdout, result.stderr) == ("one\n", "")
    # Channel binding proves that TLS ends in the server itself.
    result = endpoint_router.run_psql(
        psql, "-h", READER_HOST, "-c", INSTANCE_ID_SQL, PGCHANNELBINDING="require"
    )
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_another_authority_is_not_trusted(endpoint_router: RouterHarness, tmp_path: Path) -> None:
    other = CertificateAuthority(tmp_path, "other", REGION)
    other.ensure_certificates()
    assert "certificate verify failed" in endpoint_router.expect_connection_error(
        WRITER_HOST, sslrootcert=str(other.ca_file)
    )


def test_direct_tls(endpoint_router: RouterHarness, backend_servers: Backends) -> None:
    if pq.version() >= 170000:
        assert endpoint_router.connected_instance(WRITER_HOST, sslnegotiation="direct") == "one"
        assert "could not translate" in endpoint_router.expect_connection_error(
            OTHER_REGION, sslnegotiation="direct"
        )
    psql = backend_servers.bin_folder / "psql"
    result = endpoint_router.run_psql(
        psql, "-h", READER_HOST, "-c", INSTANCE_ID_SQL, PGSSLNEGOTIATION="direct"
    )
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_a_custom_endpoint_reaches_each_member(endpoint_router: RouterHarness) -> None:
    # 40 answers at random of two: one of them missing has a chance of 2 in 10 to the 12.
    assert {endpoint_router.connected_instance(CUSTOM_HOST) for _ in range(40)} == {"one", "two"}


def test_connections_within_a_ttl_reach_one_instance(endpoint_router: RouterHarness) -> None:
    endpoint_router.ttl = 3600
    assert len({endpoint_router.connected_instance(CUSTOM_HOST) for _ in range(6)}) == 1


def test_an_old_answer_leads_to_an_instance_that_is_down(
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
        "the answer is kept for its TTL"
    )
    endpoint_router.resolver.flush_cache()
    assert endpoint_router.connected_instance(WRITER_HOST) == "one"
    assert endpoint_router.refusal_counts() == {"instance not accepting connections": 2}


def test_who_is_told_of_connections_hears_of_those_that_stand(
    authority: CertificateAuthority, backend_servers: Backends
) -> None:
    told: list[tuple[str, str]] = []
    note = lambda name, instance, _asked: told.append((name, instance))  # noqa: E731
    with start_router(authority, backend_servers.targets, on_connect=note) as lab:
        lab.set_record("old.example", Target("old", "127.0.0.1", free_port()))
        lab.expect_connection_error("old.example")
        lab.connected_instance(WRITER_HOST)
        lab.connected_instance(READER_HOST)
    assert told == [(WRITER_HOST, "one"), (READER_HOST, "two")]


def test_a_list_of_hosts_goes_on_after_an_instance_that_is_down(endpoint_router: RouterHarness) -> None:
    endpoint_router.set_record(ONE_HOST, Target("one", "127.0.0.1", free_port()))
    assert (
        endpoint_router.connected_instance(
            f"{ONE_HOST},{EMPTY_HOST},{TWO_HOST}", hostaddr="127.0.0.1,127.0.0.1,127.0.0.1"
        )
        == "two"
    )


@pytest.mark.parametrize("mode", ["require", "verify-full"])
@pytest.mark.parametrize(
    ("host", "words", "reason"),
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
        (OTHER_REGION, [f'translate host name "{OTHER_REGION}"', WRITER_HOST], "unknown name"),
        ("127.0.0.1", ["sni was not received", "describe-db-clusters"], "no server name"),
        (
            "localhost",
            ['translate host name "localhost"', "NAME.cluster-ID.REGION", WRITER_HOST],
            "unknown name",
        ),
    ],
)
def test_refusals_are_read_inside_tls(
    endpoint_router: RouterHarness, mode: str, host: str, words: list[str], reason: str
) -> None:
    message = endpoint_router.expect_connection_error(host, sslmode=mode)
    assert "FATAL:" in message
    for word in words:
        assert word in message
    assert endpoint_router.refusal_counts() == {reason: 1}


def test_refusals_in_psql(endpoint_router: RouterHarness, psql: Path) -> None:
    result = endpoint_router.run_psql(psql, "-h", EMPTY_HOST, "-c", "SELECT 1")
    assert result.returncode == 2
    assert "no instance is behind" in result.stderr
    # A client that prefers TLS tries without it after a refusal; it reads both.
    result = endpoint_router.run_psql(psql, "-h", EMPTY_HOST, "-c", "SELECT 1", PGSSLMODE="prefer")
    assert "no instance is behind" in result.stderr


def test_without_tls(endpoint_router: RouterHarness) -> None:
    message = endpoint_router.expect_connection_error(WRITER_HOST, sslmode="disable")
    assert 'no pg_hba.conf entry for host "127.0.0.1", user "teacher", database "postgres"' in message
    assert "no encryption" in message
    assert re.search("HINT: .*sslmode=verify-full", message)
    assert endpoint_router.refusal_counts() == {"no TLS": 1}
    # Clients that leave the choice to the server find their way.
    assert endpoint_router.connected_instance(WRITER_HOST, sslmode="allow") == "one"
    assert endpoint_router.connected_instance(WRITER_HOST, sslmode="prefer") == "one"


def test_cancel_requests_reach_the_right_server(endpoint_router: RouterHarness, psql: Path) -> None:
    """Ctrl-C in psql: a plain CancelRequest, which names no host and goes to every server."""
    with (
        endpoint_router.connect(READER_HOST) as watcher,
        endpoint_router.start_psql(psql, "-h", READER_HOST, "-c", "SELECT pg_sleep(60)") as shell,
    ):
        query = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        eventually(lambda: watcher.execute(query).fetchone(), "it sleeps")
        shell.send_signal(signal.SIGINT)
        _, error = shell.communicate(timeout=20)
        assert "canceling statement due to user request" in error


def test_a_cancel_inside_tls(endpoint_router: RouterHarness) -> None:
    if pq.version() < 170000:
        pytest.skip("libpq before 17 sends cancel requests without TLS only")
    with endpoint_router.connect(ONE_HOST) as sleeper:
        timer = threading.Timer(0.2, sleeper.cancel_safe)
        timer.start()
        with pytest.raises(psycopg.errors.QueryCanceled):
            sleeper.execute("SELECT pg_sleep(60)")
        timer.join()


def test_statistics_count_open_connections(endpoint_router: RouterHarness) -> None:
    before = endpoint_router.router.statistics().accepted
    with (
        endpoint_router.connect(ONE_HOST),
        endpoint_router.connect(ONE_HOST),
        endpoint_router.connect(TWO_HOST),
    ):
        assert endpoint_router.router.statistics().open == {"one": 2, "two": 1}
    eventually(lambda: endpoint_router.router.statistics().open == {}, "all are closed")
    eventually(lambda: endpoint_router.router.statistics().handshaking == 0, "none is being opened")
    assert endpoint_router.router.statistics().accepted == before + 3


def test_one_more_port(endpoint_router: RouterHarness) -> None:
    port = endpoint_router.router.listen(0)
    assert endpoint_router.router.ports() == (endpoint_router.port, port)
    assert endpoint_router.router.listen(port) == port
    with connect(TWO_HOST, port, endpoint_router.authority) as connection:
        assert connection.execute(INSTANCE_ID_SQL).fetchone() == ("two",)


def test_an_endpoint_answers_on_its_own_port_only(endpoint_router: RouterHarness) -> None:
    port = endpoint_router.router.listen(0)
    endpoint_router.records[TWO_HOST] = replace(endpoint_router.records[TWO_HOST], port=port)
    endpoint_router.zone.replace_records(endpoint_router.records)
    message = endpoint_router.expect_connection_error(TWO_HOST)
    assert f"{TWO_HOST} accepts connections on port {port}, not on {endpoint_router.port}" in message
    with connect(TWO_HOST, port, endpoint_router.authority) as connection:
        assert connection.execute(INSTANCE_ID_SQL).fetchone() == ("two",)
    # A port that another program has is no port of the router: the endpoint is found where the others are.
    endpoint_router.records[TWO_HOST] = replace(endpoint_router.records[TWO_HOST], port=free_port())
    endpoint_router.zone.replace_records(endpoint_router.records)
    assert endpoint_router.connected_instance(TWO_HOST) == "two"


def test_pgbench(endpoint_router: RouterHarness, backend_servers: Backends) -> None:
    """Eight clients at once, each connecting anew for every transaction."""
    program = shutil.which("pgbench", path=str(backend_servers.bin_folder))
    assert program
    result = run_command(
        [program, "-n", "-C", "-c", "8", "-t", "5", "-f", "-", "-h", WRITER_HOST],
        input="SELECT 1;",
        env=endpoint_router.environment(),
    )
    assert "transactions actually processed: 40/40" in result.stdout, result.stderr


def test_a_client_without_a_server_name_is_known_by_its_address(endpoint_router: RouterHarness) -> None:
    """As pgloader's, and libpq's before 14."""
    own = endpoint_router.router.ip_addresses()
    assert len(set(own.values())) == len(own)
    assert all(ip_address(address).is_loopback for address in own.values())
    for host, server in {WRITER_HOST: "one", READER_HOST: "two"}.items():
        unnamed = {"hostaddr": own[host], "sslsni": 0, "sslmode": "require"}
        assert endpoint_router.connected_instance(host, **unnamed) == server
        assert "sni was not received" in endpoint_router.expect_connection_error(
            host, **{**unnamed, "hostaddr": "127.0.0.1"}
        )
    # One that sends a name means it, wherever it connects to.
    assert endpoint_router.connected_instance(WRITER_HOST, hostaddr=own[READER_HOST]) == "one"
    # Whether a client needs TLS is for the server to say.
    assert "no encryption" in endpoint_router.expect_connection_error(
        WRITER_HOST, hostaddr=own[WRITER_HOST], sslmode="disable"
    )


def test_a_published_port_leads_clients_that_use_no_aurora_name(
    authority: CertificateAuthority, backend_servers: Backends
) -> None:
    """As clients of a container do: they ask localhost, or the container's name."""
    first, second = free_port(), free_port()
    with start_router(
        authority, backend_servers.targets, endpoints_by_port={first: WRITER_HOST, second: READER_HOST}
    ) as lab:
        lab.router.listen(first)
        lab.router.listen(second)
        # Endpoints have a port of their own, which a published one may differ from.
        lab.records[READER_HOST] = replace(lab.records[READER_HOST], port=first)
        lab.zone.replace_records(lab.records)
        assert "could not translate host name" in lab.expect_connection_error("localhost", sslmode="require")
        for lab.port, server in {first: "one", second: "two"}.items():
            assert lab.connected_instance("localhost", sslmode="require") == server
            assert lab.connected_instance("database", sslmode="verify-ca") == server
            assert lab.connected_instance("localhost", sslmode="require", sslsni=0) == server
            assert lab.connected_instance(TWO_HOST) == "two"
            assert "could not translate host name" in lab.expect_connection_error(f"typo-{WRITER_HOST}")
            assert "no encryption" in lab.expect_connection_error("localhost", sslmode="disable")


def test_addresses_follow_from_names_and_end_with_them(
    endpoint_router: RouterHarness, authority: CertificateAuthority
) -> None:
    before = endpoint_router.router.ip_addresses()
    with start_router(authority, ()) as other:
        # Another lab on this machine, with the same names at the same port.
        assert other.router.ip_addresses()[EMPTY_HOST] == before[EMPTY_HOST], "at another port"
        other.router.close()
        other.router.start("127.0.0.2", endpoint_router.port)
        taken = other.router.ip_addresses()[EMPTY_HOST]
        assert taken not in before.values()
    kept = endpoint_router.records.pop(CUSTOM_HOST)
    endpoint_router.zone.replace_records(endpoint_router.records)
    assert endpoint_router.router.ip_addresses() == {
        name: there for name, there in before.items() if name != CUSTOM_HOST
    }
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((before[CUSTOM_HOST], endpoint_router.port), 5)
    endpoint_router.set_record(CUSTOM_HOST, *kept.targets)
    assert endpoint_router.router.ip_addresses() == before


def test_where_there_is_one_address_all_share_it(
    authority: CertificateAuthority, backend_servers: Backends, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As on macOS."""

    def listen(host: str, port: int) -> socket.socket:
        if host != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
        return listen_anywhere(host, port)

    monkeypatch.setattr(addresses, "create_listener", listen)
    with start_router(authority, backend_servers.targets) as lab:
        assert set(lab.router.ip_addresses().values()) == {"127.0.0.1"}
        assert lab.connected_instance(READER_HOST) == "two"
        # So a client that sends no server name is known by its port.
        lab.records[READER_HOST] = replace(lab.records[READER_HOST], port=lab.port)
        lab.zone.replace_records(lab.records)
        unnamed = {"sslsni": 0, "sslmode": "require"}
        for host, server in {WRITER_HOST: "one", READER_HOST: "two"}.items():
            address, port = lab.router.socket_addresses()[host]
            with connect(host, port, lab.authority, hostaddr=address, **unnamed) as connection:
                assert connection.execute(INSTANCE_ID_SQL).fetchone() == (server,)
        del lab.records[READER_HOST]
        lab.zone.replace_records(lab.records)
        assert READER_HOST not in lab.router.socket_addresses()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((address, port), 5)
