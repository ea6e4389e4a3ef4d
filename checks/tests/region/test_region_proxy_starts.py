"""Who may begin a session with an RDS Proxy, and how its targets do where it can't begin one itself."""

from __future__ import annotations

import json
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.pgwire.login import SSL_REQUEST, log_in_to_server
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError, parse_error_fields
from aurora_lab.emulator.endpoints.addresses import hash_to_loopback_address
from support import marks
from support.live.proxies import PROXY_NETWORK_PARAMS, temporary_proxy
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    start_local_region,
    unique_name,
)

pytestmark = marks.slow("aurora_lab/emulator/controlplane/proxies/")


@contextmanager
def secured(region: LocalRegion, host: str, *, direct: bool = False) -> Iterator[Channel]:
    """A connection that has said nothing yet but the host's name."""
    context = ssl.create_default_context(cafile=region.home.ca_file)
    context.set_alpn_protocols(["postgresql"])
    plain = socket.create_connection((region.info.address, region.info.port), 10)
    if not direct:
        plain.sendall(SSL_REQUEST)
        assert plain.recv(1) == b"S"
    with context.wrap_socket(plain, server_hostname=host) as client:
        yield Channel(client)


def begin(region: LocalRegion, host: str, *, direct: bool = False, **said: str) -> dict[str, str]:
    """Log in by the protocol alone; the settings that the server tells of, or what it refuses."""
    with secured(region, host, direct=direct) as client:
        try:
            answer = log_in_to_server(
                client, {"user": MASTER_USERNAME, "database": "postgres", **said}, PASSWORD
            )
        except RefusedError as refused:
            return {refused.sqlstate: refused.message}
    return dict(each.decode().split("\0")[:2] for each in answer[b"S"])


@marks.proxies
def test_what_a_client_may_ask_for_at_the_start(region: LocalRegion, proxied: tuple[str, str]) -> None:
    (_, host) = proxied
    usual = {"TimeZone": "Asia/Tokyo", "DateStyle": "ISO, DMY", "client_encoding": "LATIN1"}
    assert (
        begin(region, host, **usual, extra_float_digits="2", application_name="till").items() >= usual.items()
    )
    with psycopg.connect(**parameters(region, host)) as plain:
        assert plain.execute("select 1").fetchall() == [(1,)]
    for refused, words in (
        ({"options": "-c work_mem=8MB"}, "command-line options"),
        ({"replication": "database"}, "streaming replication mode"),
        ({"default_transaction_read_only": "on"}, "the option default_transaction_read_only"),
    ):
        found = begin(region, host, **refused)
        assert list(found) == ["0A000"]
        assert found["0A000"] == f"Feature not supported: RDS Proxy currently doesn't support {words}."
    assert begin(region, host, direct=True) == {
        "0A000": "Feature not supported: RDS Proxy doesn't support direct SSL negotiation mode."
    }
    for version, words in ((b"\0\3\0\0", "A user name is missing"), (b"\0\3\0\2", "only version 3.0")):
        with secured(region, host) as client:
            client.connection.sendall(b"\0\0\0\x09" + version + b"\0")
            kind, body = client.read_message()
        assert kind == b"E"
        assert words in parse_error_fields(body)["M"]


def parameters(region: LocalRegion, host: str, **more: Any) -> dict[str, Any]:
    """Of a client that says no name: only the address tells what it means."""
    return {
        "host": hash_to_loopback_address(host),
        "port": region.info.port,
        "user": MASTER_USERNAME,
        "password": PASSWORD,
        "dbname": "postgres",
        "sslmode": "require",
        "sslsni": 0,
        "connect_timeout": 10,
        **more,
    }


def test_a_proxy_may_want_tls(region: LocalRegion, proxied: tuple[str, str]) -> None:
    (_, host) = proxied
    with psycopg.connect(**parameters(region, host, sslmode="disable")) as plain:
        assert plain.execute("select 1").fetchall() == [(1,)]
    region.rds.modify_db_proxy(DBProxyName=host.partition(".")[0], RequireTLS=True)
    with pytest.raises(psycopg.OperationalError, match="This RDS Proxy requires TLS connections"):
        psycopg.connect(**parameters(region, host, sslmode="disable"))
    assert region.query(host, "select 1") == [(1,)]


def test_a_secret_that_lets_the_proxy_in_nowhere(region: LocalRegion) -> None:
    rds, secrets = region.rds, region.boto_client("secretsmanager")
    cluster = region.create_cluster()
    with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
        name = host.partition(".")[0]
        secret = rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Auth"][0]["SecretArn"]

        def health() -> dict[str, str]:
            found: dict[str, str] = rds.describe_db_proxy_targets(DBProxyName=name)["Targets"][0][
                "TargetHealth"
            ]
            return found

        assert health() == {"State": "AVAILABLE"}
        for text, words in (
            (
                {"username": MASTER_USERNAME, "password": "wrong-one-1"},
                f'password authentication failed for user "{MASTER_USERNAME}"',
            ),
            (
                {"Username": MASTER_USERNAME, "password": PASSWORD},
                "Proxy does not have any registered credentials",
            ),
        ):
            secrets.put_secret_value(SecretId=secret, SecretString=json.dumps(text))
            assert health() == {"State": "UNAVAILABLE", "Reason": "AUTH_FAILURE", "Description": words}
        secrets.put_secret_value(
            SecretId=secret, SecretString=json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
        )
        assert health() == {"State": "AVAILABLE"}


@marks.proxies
def test_what_rds_tells_of_a_proxy(region: LocalRegion) -> None:
    rds = region.rds
    cluster, other = region.create_cluster(), region.create_cluster(instances=0)
    with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
        name = host.partition(".")[0]

        def told() -> list[str]:
            events = rds.describe_events(SourceType="db-proxy")["Events"]
            about = [item for item in events if item["SourceArn"].endswith(f":{name}")]
            return [item["Message"].replace(name, "NAME") for item in about]

        assert told() == ["RDS created DB proxy NAME."]
        rds.create_db_proxy_endpoint(
            DBProxyName=name,
            DBProxyEndpointName=f"{unique_name('e')}",
            VpcSubnetIds=PROXY_NETWORK_PARAMS["VpcSubnetIds"],
        )
        rds.modify_db_proxy(DBProxyName=name, IdleClientTimeout=60)
        assert told()[1].startswith("RDS created endpoint e-")
        assert told()[2:] == ["RDS modified DB proxy NAME."]
        region.add_instance(cluster, f"{cluster}-2")
        eventually(lambda: len(told()) == 4, "it has seen the new instance")
        for instance in region.describe_instances(cluster):
            rds.delete_db_instance(DBInstanceIdentifier=instance)
        rds.delete_db_cluster(DBClusterIdentifier=cluster, SkipFinalSnapshot=True)
        eventually(lambda: "deletion of DB cluster" in told()[-1], "it has seen that the cluster is gone")
        assert rds.describe_db_proxy_targets(DBProxyName=name)["Targets"] == []
        # Another one can take its place.
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[other])


def test_clients_get_in_after_the_region_has_stopped_and_started() -> None:
    with start_local_region() as region:
        cluster = region.create_cluster()
        with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
            client.stop_region(region.home)
            region.start()

            def answers() -> bool:
                with suppress(psycopg.OperationalError), psycopg.connect(**parameters(region, host)) as again:
                    return again.execute("select 1").fetchall() == [(1,)]
                return False

            eventually(answers, "the proxy lets its clients in")
