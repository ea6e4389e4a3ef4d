"""Tests RDS Proxy's pool: connection sharing, pinning, limits and failovers."""

import threading
from functools import partial

import psycopg
import pytest

from aurora_lab.emulator.client.client import endpoint_ip_addresses
from support.course.live_states import wait_for_map_text
from support.live.proxies import PROXY_NETWORK_PARAMS, backend_pid, temporary_proxy
from support.live.rds_instances import create_rds_instance, wait_for_instance
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    unique_name,
)

pytestmark = pytest.mark.extended


def test_proxy_rejects_bad_logins_and_shares_connections_until_pinned(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (_, host) = proxied
    with pytest.raises(
        psycopg.OperationalError, match="The password that was provided for the role teacher is wrong"
    ):
        region.connect(host, password="wrong-one-1")
    with pytest.raises(psycopg.OperationalError, match="has no credentials for the role nobody"):
        region.connect(host, user="nobody")
    with pytest.raises(psycopg.OperationalError, match="command-line options"):
        region.connect(host, options="-c work_mem=8MB")

    clients = [region.connect(host, prepare_threshold=0) for _ in range(5)]
    assert len({backend_pid(client) for client in clients}) == 1
    first, second, *_ = clients
    with first.transaction():
        busy = backend_pid(first)
        assert backend_pid(second) != busy, "a transaction keeps its backend connection"
        assert backend_pid(first) == busy
    # A statement that was prepared on one connection works on another.
    for client in clients * 2:
        assert client.execute("select %s::int + 1", [41]).fetchall() == [(42,)]
    first.execute("set work_mem = '8MB'")
    pinned = backend_pid(first)
    assert pinned not in {backend_pid(client) for client in clients[1:]}
    assert first.execute("show work_mem").fetchall() == [("8MB",)]
    assert {client.execute("show work_mem").fetchone() for client in clients[1:]} == {("4MB",)}

    def last_log_message() -> str:
        logs = region.boto_client("logs")
        group = f"/aws/rds/proxy/{host.partition('.')[0]}"
        events = logs.filter_log_events(logGroupName=group)["events"]
        return str(events[-1]["message"]) if events else ""

    assert "SQL changed session settings" in last_log_message()
    wait_for_map_text(
        region.home, f"the proxy {host.partition('.')[0]} has 5 clients, 2 DB connections, 1 pinned"
    )
    for client in clients:
        client.close()


@pytest.mark.slow
def test_proxy_forwards_copy_and_errors_but_ignores_cancel_requests(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    _, host = proxied
    with region.connect(host) as client:
        client.execute("create table seats (n int)")
        with client.cursor().copy("copy seats from stdin") as copy:
            for number in range(5000):
                copy.write_row([number])
        assert client.execute("select count(*) from seats").fetchall() == [(5000,)]
        with pytest.raises(psycopg.errors.UndefinedTable):
            client.execute("select * from nowhere")
        with pytest.raises(psycopg.errors.DivisionByZero):
            client.execute("select %s / 0", [1])
        # RDS Proxy ignores cancel requests (UG `rds-proxy`, limitations). Try both kinds: `cancel` sends the request
        # unencrypted, and `cancel_safe` encrypts it with newer versions of libpq.
        for cancel in (client.cancel, client.cancel_safe):
            threading.Timer(0.2, cancel).start()
            assert client.execute("select 1 from pg_sleep(0.6)").fetchall() == [(1,)]
        assert client.execute("select 1").fetchall() == [(1,)]


def test_idle_client_connection_survives_failover(region: LocalRegion, proxied: tuple[str, str]) -> None:
    (cluster, host) = proxied
    client = region.connect(host)
    client.execute("create table paid (n int)")
    before = region.writer_id(cluster)
    region.rds.failover_db_cluster(DBClusterIdentifier=cluster)
    # Wait for the failover: a statement in progress when the writer stops fails, as without a proxy.
    eventually(lambda: region.writer_id(cluster) != before, "the writer has changed")
    client.execute("insert into paid values (1)")
    assert client.execute("select count(*) from paid").fetchall() == [(1,)]
    client.close()


@pytest.mark.slow
def test_read_only_endpoint_reaches_reader_and_full_pool_times_out(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    rds, (_, host) = region.rds, proxied
    name = host.partition(".")[0]
    endpoint = rds.create_db_proxy_endpoint(
        DBProxyName=name,
        DBProxyEndpointName=f"{name}-ro",
        VpcSubnetIds=PROXY_NETWORK_PARAMS["VpcSubnetIds"],
        TargetRole="READ_ONLY",
    )["DBProxyEndpoint"]
    endpoints = rds.describe_db_proxy_endpoints(DBProxyName=name)["DBProxyEndpoints"]
    assert [item["IsDefault"] for item in endpoints] == [True, False]
    eventually(
        lambda: region.query(endpoint["Endpoint"], "select pg_is_in_recovery()") == [(True,)],
        "the read-only endpoint reaches the reader",
    )
    assert region.query(host, "select pg_is_in_recovery()") == [(False,)]
    with pytest.raises(
        psycopg.OperationalError, match='Request returned an error: database "none" does not exist'
    ):
        region.connect(host, dbname="none")
    configure = partial(rds.modify_db_proxy_target_group, DBProxyName=name, TargetGroupName="default")
    configure(ConnectionPoolConfig={"MaxConnectionsPercent": 1})
    ((max_connections,),) = region.query(host, "show max_connections")
    sessions = [region.connect(host) for _ in range(max(1, int(max_connections) // 100) + 1)]
    for session in sessions[:-1]:
        session.execute("begin")
        session.execute("select 1")
    configure(ConnectionPoolConfig={"MaxConnectionsPercent": 1, "ConnectionBorrowTimeout": 5})
    with pytest.raises(psycopg.OperationalError, match="Timed-out waiting to acquire database connection"):
        sessions[-1].execute("select 1")
    for session in sessions:
        session.close()


@pytest.mark.slow
def test_changed_init_query_applies_to_next_session(region: LocalRegion, proxied: tuple[str, str]) -> None:
    (_, host) = proxied
    for zone in ("Europe/Paris", "Asia/Tokyo"):
        region.rds.modify_db_proxy_target_group(
            DBProxyName=host.partition(".")[0],
            TargetGroupName="default",
            ConnectionPoolConfig={"InitQuery": f"set timezone = '{zone}'"},
        )
        assert region.query(host, "show timezone") == [(zone,)]


@pytest.mark.slow
def test_password_with_too_few_scram_iterations_gives_explanatory_error(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (cluster, host) = proxied
    writer = region.describe_cluster(cluster)["Endpoint"]
    region.query(writer, f"set scram_iterations = 1; alter role {MASTER_USERNAME} password '{PASSWORD}'")
    with pytest.raises(psycopg.OperationalError, match=r"(?s)login failed .*4096.*scram_iterations"):
        region.query(host, "select 1")
    region.query(writer, f"alter role {MASTER_USERNAME} password '{PASSWORD}'")
    assert region.query(host, "select 1") == [(1,)]


@pytest.mark.slow
def test_proxy_for_rds_instance_shares_connections_and_survives_reboot(region: LocalRegion) -> None:
    database = create_rds_instance(region)
    with temporary_proxy(region, DBInstanceIdentifiers=[database]) as endpoint:
        targets = region.rds.describe_db_proxy_targets(DBProxyName=endpoint.partition(".")[0])["Targets"]
        assert [(item["Type"], item["Role"]) for item in targets] == [("RDS_INSTANCE", "READ_WRITE")]
        assert "TrackedClusterId" not in targets[0]
        reader = region.rds.create_db_proxy_endpoint(
            DBProxyName=endpoint.partition(".")[0],
            DBProxyEndpointName=unique_name("ro"),
            VpcSubnetIds=PROXY_NETWORK_PARAMS["VpcSubnetIds"],
            TargetRole="READ_ONLY",
        )["DBProxyEndpoint"]["Endpoint"]
        assert "has no reader behind it" in region.connection_error(reader)
        assert {endpoint, targets[0]["Endpoint"]} <= endpoint_ip_addresses(region.home).keys()
        with region.connect(endpoint) as first, region.connect(endpoint) as second:
            assert backend_pid(first) == backend_pid(second)
            region.rds.reboot_db_instance(DBInstanceIdentifier=database)
            wait_for_instance(region, database)
            assert first.execute("select 1").fetchall() == second.execute("select 1").fetchall() == [(1,)]
