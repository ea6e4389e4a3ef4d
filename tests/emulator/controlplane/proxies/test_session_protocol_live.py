"""Tests that PostgreSQL's protocol behaves the same through RDS Proxy as without it."""

import socket
import ssl
from typing import Any

import psycopg
import pytest
from psycopg import pq

from aurora_lab.emulator.controlplane.pgwire.login import log_in_to_server
from aurora_lab.emulator.controlplane.pgwire.messages import Channel
from aurora_lab.emulator.endpoints.handshake import SSL_REQUEST
from support.live.proxies import backend_pid
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion, eventually

pytestmark = pytest.mark.extended

LARGE_RESULT_MB = 60
"""More than all buffers between server and client can hold."""


def test_error_in_pipeline_rolls_back_all_statements_up_to_sync(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    _, host = proxied
    with region.connect(host, autocommit=True, prepare_threshold=0) as client:
        client.execute("create table seats (n int primary key)")
        with client.pipeline():
            cursors = [client.execute("insert into seats values (%s)", [number]) for number in range(300)]
        assert sum(cursor.rowcount for cursor in cursors) == 300
        with pytest.raises(psycopg.errors.UniqueViolation), client.pipeline():
            for number in (1000, 7, 1001):
                client.execute("insert into seats values (%s)", [number])
        # All three share one Sync: the first insert is rolled back and the last is skipped.
        assert client.execute("select count(*) from seats").fetchall() == [(300,)]


@pytest.mark.slow
def test_prepared_statement_names_behave_as_on_direct_connection(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    """Some drivers prepare and describe first and execute later, or use wrong names."""
    _, host = proxied
    with region.connect(host) as client, region.connect(host) as other:
        raw = client.pgconn

        def status(result: pq.abc.PGresult) -> str:
            message = result.error_message.decode() if result.error_message else ""
            return message.partition("\n")[0] or pq.ExecStatus(result.status).name

        for name in (b"", b"mine"):
            assert status(raw.prepare(name, b"select $1::int * 2")) == "COMMAND_OK"
            # Another client uses the backend connection in between, with other statements.
            assert other.execute("select %s::text", ["other"]).fetchall() == [("other",)]
            assert raw.describe_prepared(name).nparams == 1
            assert raw.exec_prepared(name, [b"21"]).get_value(0, 0) == b"42"
        assert status(raw.prepare(b"mine", b"select 3")) == 'ERROR:  prepared statement "mine" already exists'
        assert raw.exec_prepared(b"mine", [b"4"]).get_value(0, 0) == b"8"
        assert status(raw.prepare(b"wrong", b"select from where")).startswith("ERROR:  syntax error")
        assert status(raw.prepare(b"wrong", b"select 5")) == "COMMAND_OK"
        assert status(raw.exec_prepared(b"none", [])) == 'ERROR:  prepared statement "none" does not exist'
        assert raw.exec_prepared(b"wrong", []).get_value(0, 0) == b"5"


@pytest.mark.slow
def test_new_client_sees_added_column_despite_cached_prepared_statement(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    _, host = proxied
    with region.connect(host, prepare_threshold=0) as client:
        client.execute("create table seats (n int)")
        client.execute("insert into seats values (1)")
        assert client.execute("select * from seats").fetchall() == [(1,)]
        client.execute("alter table seats add column row text default 'A'")
    # The backend connection is the same, and still has the statement prepared for one column.
    with region.connect(host, prepare_threshold=0) as newcomer:
        assert newcomer.execute("select * from seats").fetchall() == [(1, "A")]


@pytest.mark.slow
def test_slow_reader_of_large_result_does_not_block_other_clients(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    _, host = proxied
    with region.connect(host) as slow, region.connect(host) as quick:
        slow.pgconn.send_query(b"select repeat('x', 1000000) from generate_series(1, %d)" % LARGE_RESULT_MB)
        for _ in range(20):
            assert quick.execute("select 1").fetchall() == [(1,)]
        rows = 0
        while (result := slow.pgconn.get_result()) is not None:
            rows += result.ntuples
        assert rows == LARGE_RESULT_MB
        assert slow.execute("select length(%s)", ["y" * LARGE_RESULT_MB * 1_000_000]).fetchall() == [
            (LARGE_RESULT_MB * 1_000_000,)
        ]


@pytest.mark.slow
def test_terminated_backend_disconnects_only_client_in_transaction(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (cluster, host) = proxied
    writer = region.rds.describe_db_clusters(DBClusterIdentifier=cluster)["DBClusters"][0]["Endpoint"]
    clients: list[psycopg.Connection[Any]] = [region.connect(host) for _ in range(3)]
    busy = clients[0]
    busy.execute("begin")
    pids = [backend_pid(busy), backend_pid(clients[1])]
    assert len(set(pids)) == 2
    with region.connect(writer) as administrator:
        for pid in pids:
            administrator.execute("select pg_terminate_backend(%s)", [pid])
        eventually(
            lambda: (
                administrator.execute(
                    "select count(*) from pg_stat_activity where pid = any(%s)", [pids]
                ).fetchall()
                == [(0,)]
            ),
            "both backends have exited",
        )
    for client in clients[1:]:
        assert client.execute("select 1").fetchall() == [(1,)]
    with pytest.raises(psycopg.OperationalError, match=r"terminating connection|was lost"):
        busy.execute("select 1")
    for client in clients:
        client.close()


def test_malformed_messages_disconnect_client_without_leaking_connections(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (_, host) = proxied
    region.rds.modify_db_proxy_target_group(
        DBProxyName=host.partition(".")[0],
        TargetGroupName="default",
        ConnectionPoolConfig={"MaxConnectionsPercent": 1, "ConnectionBorrowTimeout": 300},
    )
    with region.connect(host) as bystander:
        attempts = int(bystander.execute("show max_connections").fetchall()[0][0]) // 100 + 1
        # A query after Terminate must not leak a backend connection.
        queries_after_terminate = [b"X\0\0\0\4Q\0\0\0\x0dselect 1\0"] * attempts
        for payload in (
            *queries_after_terminate,
            b"Q\0\0\0\0select 1",
            b"P\0\0\0\x09abcde",
            b"\xff" * 100,
            b"B\0\0\0\x05x",
        ):
            plain = socket.create_connection((region.info.address, region.info.port), 10)
            plain.sendall(SSL_REQUEST)
            assert plain.recv(1) == b"S"
            context = ssl.create_default_context(cafile=region.home.ca_file)
            with context.wrap_socket(plain, server_hostname=host) as client:
                log_in_to_server(Channel(client), {"user": MASTER_USERNAME, "database": "postgres"}, PASSWORD)
                client.sendall(payload)
                while client.recv(4096):
                    pass
        assert bystander.execute("select 1").fetchall() == [(1,)]


@pytest.mark.slow
def test_idle_client_timeout_closes_idle_but_not_waiting_clients(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (_, host) = proxied
    with region.connect(host) as client:
        # Ten seconds on the lab's clock.
        region.rds.modify_db_proxy(DBProxyName=host.partition(".")[0], IdleClientTimeout=10)
        eventually(lambda: is_closed_by_peer(client), "the proxy closes the connection")
    with region.connect(host) as client:
        # A client that waits for a result isn't idle.
        assert client.execute("select 1 from pg_sleep(2)").fetchall() == [(1,)]


def is_closed_by_peer(client: psycopg.Connection[Any]) -> bool:
    try:
        client.pgconn.consume_input()
    except psycopg.OperationalError:
        return True
    return client.pgconn.status == pq.ConnStatus.BAD
