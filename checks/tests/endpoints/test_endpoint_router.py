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
from support.routed import (
    CUSTOM,
    EMPTY,
    ONE,
    READER,
    REGION,
    TWO,
    WHO,
    WRITER,
    Routed,
    Servers,
    connect,
    free_port,
    routed,
)
from support.running import ran
from support.waiting import eventually

OTHER_REGION = "shop.cluster-c7tj4example.eu-north-1.rds.amazonaws.com"
CLIENTS = {"one with the servers": None, "Debian's": Path("/usr/lib/postgresql/15/bin/psql")}


@pytest.fixture(params=CLIENTS)
def psql(request: pytest.FixtureRequest, postgresql: Servers) -> Path:
    """Each psql of this machine: the wheel's (libpq 17), and an older one where there is one (libpq 15)."""
    program = CLIENTS[request.param] or postgresql.programs / "psql"
    if not program.exists():
        pytest.skip(f"this machine has no {program}")
    return program


@pytest.mark.parametrize("host", [WRITER, READER, ONE, TWO, WRITER.upper()])
def test_names_lead_to_their_instances(lab: Routed, host: str) -> None:
    assert lab.where(host) == ("two" if host in (READER, TWO) else "one")


def test_psql_with_full_verification(lab: Routed, psql: Path) -> None:
    result = lab.psql(psql, "-h", WRITER, "-c", WHO)
    assert (result.stdout, result.stderr) == ("one\n", "")
    # Channel binding proves that TLS ends in the server itself.
    result = lab.psql(psql, "-h", READER, "-c", WHO, PGCHANNELBINDING="require")
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_another_authority_is_not_trusted(lab: Routed, tmp_path: Path) -> None:
    other = CertificateAuthority(tmp_path, "other", REGION)
    other.ensure_certificates()
    assert "certificate verify failed" in lab.refusal(WRITER, sslrootcert=str(other.ca_file))


def test_direct_tls(lab: Routed, postgresql: Servers) -> None:
    if pq.version() >= 170000:
        assert lab.where(WRITER, sslnegotiation="direct") == "one"
        assert "could not translate" in lab.refusal(OTHER_REGION, sslnegotiation="direct")
    psql = postgresql.programs / "psql"
    result = lab.psql(psql, "-h", READER, "-c", WHO, PGSSLNEGOTIATION="direct")
    assert (result.stdout, result.stderr) == ("two\n", "")


def test_a_custom_endpoint_reaches_each_member(lab: Routed) -> None:
    # 40 answers at random of two: one of them missing has a chance of 2 in 10 to the 12.
    assert {lab.where(CUSTOM) for _ in range(40)} == {"one", "two"}


def test_connections_within_a_ttl_reach_one_instance(lab: Routed) -> None:
    lab.ttl = 3600
    assert len({lab.where(CUSTOM) for _ in range(6)}) == 1


def test_an_old_answer_leads_to_an_instance_that_is_down(lab: Routed, postgresql: Servers) -> None:
    lab.ttl = 3600
    lab.set(WRITER, Target("shop-old", "127.0.0.1", free_port()))
    message = lab.refusal(WRITER)
    assert 'instance "shop-old" is not accepting connections: connection refused' in message
    assert WRITER in message
    assert "TTL" in message
    lab.set(WRITER, postgresql.targets[0])
    assert 'instance "shop-old"' in lab.refusal(WRITER), "the answer is kept for its TTL"
    lab.resolver.flush_cache()
    assert lab.where(WRITER) == "one"
    assert lab.refused() == {"instance not accepting connections": 2}


def test_who_is_told_of_connections_hears_of_those_that_stand(
    authority: CertificateAuthority, postgresql: Servers
) -> None:
    told: list[tuple[str, str]] = []
    note = lambda name, instance, _asked: told.append((name, instance))  # noqa: E731
    with routed(authority, postgresql.targets, on_connect=note) as lab:
        lab.set("old.example", Target("old", "127.0.0.1", free_port()))
        lab.refusal("old.example")
        lab.where(WRITER)
        lab.where(READER)
    assert told == [(WRITER, "one"), (READER, "two")]


def test_a_list_of_hosts_goes_on_after_an_instance_that_is_down(lab: Routed) -> None:
    lab.set(ONE, Target("one", "127.0.0.1", free_port()))
    assert lab.where(f"{ONE},{EMPTY},{TWO}", hostaddr="127.0.0.1,127.0.0.1,127.0.0.1") == "two"


@pytest.mark.parametrize("mode", ["require", "verify-full"])
@pytest.mark.parametrize(
    ("host", "words", "reason"),
    [
        (EMPTY, ["no instance is behind", "create one with create-db-instance"], "nothing behind the name"),
        (WRITER.replace("shop", "shap"), ['translate host name "shap.cluster-', WRITER], "unknown name"),
        (OTHER_REGION, [f'translate host name "{OTHER_REGION}"', WRITER], "unknown name"),
        ("127.0.0.1", ["sni was not received", "describe-db-clusters"], "no server name"),
        ("localhost", ['translate host name "localhost"', "NAME.cluster-ID.REGION", WRITER], "unknown name"),
    ],
)
def test_refusals_are_read_inside_tls(
    lab: Routed, mode: str, host: str, words: list[str], reason: str
) -> None:
    message = lab.refusal(host, sslmode=mode)
    assert "FATAL:" in message
    for word in words:
        assert word in message
    assert lab.refused() == {reason: 1}


def test_refusals_in_psql(lab: Routed, psql: Path) -> None:
    result = lab.psql(psql, "-h", EMPTY, "-c", "SELECT 1")
    assert result.returncode == 2
    assert "no instance is behind" in result.stderr
    # A client that prefers TLS tries without it after a refusal; it reads both.
    result = lab.psql(psql, "-h", EMPTY, "-c", "SELECT 1", PGSSLMODE="prefer")
    assert "no instance is behind" in result.stderr


def test_without_tls(lab: Routed) -> None:
    message = lab.refusal(WRITER, sslmode="disable")
    assert 'no pg_hba.conf entry for host "127.0.0.1", user "teacher", database "postgres"' in message
    assert "no encryption" in message
    assert re.search("HINT: .*sslmode=verify-full", message)
    assert lab.refused() == {"no TLS": 1}
    # Clients that leave the choice to the server find their way.
    assert lab.where(WRITER, sslmode="allow") == "one"
    assert lab.where(WRITER, sslmode="prefer") == "one"


def test_cancel_requests_reach_the_right_server(lab: Routed, psql: Path) -> None:
    """Ctrl-C in psql: a plain CancelRequest, which names no host and goes to every server."""
    with (
        lab.connect(READER) as watcher,
        lab.start_psql(psql, "-h", READER, "-c", "SELECT pg_sleep(60)") as shell,
    ):
        query = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
        eventually(lambda: watcher.execute(query).fetchone(), "it sleeps")
        shell.send_signal(signal.SIGINT)
        _, error = shell.communicate(timeout=20)
        assert "canceling statement due to user request" in error


def test_a_cancel_inside_tls(lab: Routed) -> None:
    if pq.version() < 170000:
        pytest.skip("libpq before 17 sends cancel requests without TLS only")
    with lab.connect(ONE) as sleeper:
        timer = threading.Timer(0.2, sleeper.cancel_safe)
        timer.start()
        with pytest.raises(psycopg.errors.QueryCanceled):
            sleeper.execute("SELECT pg_sleep(60)")
        timer.join()


def test_statistics_count_open_connections(lab: Routed) -> None:
    before = lab.router.statistics().accepted
    with lab.connect(ONE), lab.connect(ONE), lab.connect(TWO):
        assert lab.router.statistics().open == {"one": 2, "two": 1}
    eventually(lambda: lab.router.statistics().open == {}, "all are closed")
    eventually(lambda: lab.router.statistics().handshaking == 0, "none is being opened")
    assert lab.router.statistics().accepted == before + 3


def test_one_more_port(lab: Routed) -> None:
    port = lab.router.listen(0)
    assert lab.router.ports() == (lab.port, port)
    assert lab.router.listen(port) == port
    with connect(TWO, port, lab.authority) as connection:
        assert connection.execute(WHO).fetchone() == ("two",)


def test_an_endpoint_answers_on_its_own_port_only(lab: Routed) -> None:
    port = lab.router.listen(0)
    lab.records[TWO] = replace(lab.records[TWO], port=port)
    lab.zone.replace_records(lab.records)
    message = lab.refusal(TWO)
    assert f"{TWO} accepts connections on port {port}, not on {lab.port}" in message
    with connect(TWO, port, lab.authority) as connection:
        assert connection.execute(WHO).fetchone() == ("two",)
    # A port that another program has is no port of the router: the endpoint is found where the others are.
    lab.records[TWO] = replace(lab.records[TWO], port=free_port())
    lab.zone.replace_records(lab.records)
    assert lab.where(TWO) == "two"


def test_pgbench(lab: Routed, postgresql: Servers) -> None:
    """Eight clients at once, each connecting anew for every transaction."""
    program = shutil.which("pgbench", path=str(postgresql.programs))
    assert program
    result = ran(
        [program, "-n", "-C", "-c", "8", "-t", "5", "-f", "-", "-h", WRITER],
        input="SELECT 1;",
        env=lab.environment(),
    )
    assert "transactions actually processed: 40/40" in result.stdout, result.stderr


def test_a_client_without_a_server_name_is_known_by_its_address(lab: Routed) -> None:
    """As pgloader's, and libpq's before 14."""
    own = lab.router.ip_addresses()
    assert len(set(own.values())) == len(own)
    assert all(ip_address(address).is_loopback for address in own.values())
    for host, server in {WRITER: "one", READER: "two"}.items():
        unnamed = {"hostaddr": own[host], "sslsni": 0, "sslmode": "require"}
        assert lab.where(host, **unnamed) == server
        assert "sni was not received" in lab.refusal(host, **{**unnamed, "hostaddr": "127.0.0.1"})
    # One that sends a name means it, wherever it connects to.
    assert lab.where(WRITER, hostaddr=own[READER]) == "one"
    # Whether a client needs TLS is for the server to say.
    assert "no encryption" in lab.refusal(WRITER, hostaddr=own[WRITER], sslmode="disable")


def test_a_published_port_leads_clients_that_use_no_aurora_name(
    authority: CertificateAuthority, postgresql: Servers
) -> None:
    """As clients of a container do: they ask localhost, or the container's name."""
    first, second = free_port(), free_port()
    with routed(authority, postgresql.targets, endpoints_by_port={first: WRITER, second: READER}) as lab:
        lab.router.listen(first)
        lab.router.listen(second)
        # Endpoints have a port of their own, which a published one may differ from.
        lab.records[READER] = replace(lab.records[READER], port=first)
        lab.zone.replace_records(lab.records)
        assert "could not translate host name" in lab.refusal("localhost", sslmode="require")
        for lab.port, server in {first: "one", second: "two"}.items():
            assert lab.where("localhost", sslmode="require") == server
            assert lab.where("database", sslmode="verify-ca") == server
            assert lab.where("localhost", sslmode="require", sslsni=0) == server
            assert lab.where(TWO) == "two"
            assert "could not translate host name" in lab.refusal(f"typo-{WRITER}")
            assert "no encryption" in lab.refusal("localhost", sslmode="disable")


def test_addresses_follow_from_names_and_end_with_them(lab: Routed, authority: CertificateAuthority) -> None:
    before = lab.router.ip_addresses()
    with routed(authority, ()) as other:
        # Another lab on this machine, with the same names at the same port.
        assert other.router.ip_addresses()[EMPTY] == before[EMPTY], "at another port"
        other.router.close()
        other.router.start("127.0.0.2", lab.port)
        taken = other.router.ip_addresses()[EMPTY]
        assert taken not in before.values()
    kept = lab.records.pop(CUSTOM)
    lab.zone.replace_records(lab.records)
    assert lab.router.ip_addresses() == {name: there for name, there in before.items() if name != CUSTOM}
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((before[CUSTOM], lab.port), 5)
    lab.set(CUSTOM, *kept.targets)
    assert lab.router.ip_addresses() == before


def test_where_there_is_one_address_all_share_it(
    authority: CertificateAuthority, postgresql: Servers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As on macOS."""

    def listen(host: str, port: int) -> socket.socket:
        if host != "127.0.0.1":
            raise OSError(errno.EADDRNOTAVAIL, "Can't assign requested address")
        return listen_anywhere(host, port)

    monkeypatch.setattr(addresses, "create_listener", listen)
    with routed(authority, postgresql.targets) as lab:
        assert set(lab.router.ip_addresses().values()) == {"127.0.0.1"}
        assert lab.where(READER) == "two"
        # So a client that sends no server name is known by its port.
        lab.records[READER] = replace(lab.records[READER], port=lab.port)
        lab.zone.replace_records(lab.records)
        unnamed = {"sslsni": 0, "sslmode": "require"}
        for host, server in {WRITER: "one", READER: "two"}.items():
            address, port = lab.router.socket_addresses()[host]
            with connect(host, port, lab.authority, hostaddr=address, **unnamed) as connection:
                assert connection.execute(WHO).fetchone() == (server,)
        del lab.records[READER]
        lab.zone.replace_records(lab.records)
        assert READER not in lab.router.socket_addresses()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((address, port), 5)
