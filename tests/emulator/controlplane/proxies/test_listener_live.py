"""Tests RDS Proxy's handshake, target health and events."""

import json
import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.pgwire.login import log_in_to_server
from aurora_lab.emulator.controlplane.pgwire.messages import Channel, RefusedError, parse_error_fields
from aurora_lab.emulator.endpoints.addresses import hash_to_loopback_address
from aurora_lab.emulator.endpoints.handshake import SSL_REQUEST
from support.live.proxies import PROXY_NETWORK_PARAMS, temporary_proxy
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    eventually,
    start_local_region,
    unique_name,
)

pytestmark = pytest.mark.extended


@contextmanager
def tls_channel(region: LocalRegion, host: str, *, direct: bool = False) -> Iterator[Channel]:
    """Yield a connection that has only completed the TLS handshake."""
    context = ssl.create_default_context(cafile=region.home.ca_file)
    context.set_alpn_protocols(["postgresql"])
    plain = socket.create_connection((region.info.address, region.info.port), 10)
    if not direct:
        plain.sendall(SSL_REQUEST)
        assert plain.recv(1) == b"S"
    with context.wrap_socket(plain, server_hostname=host) as client:
        yield Channel(client)


def log_in(region: LocalRegion, host: str, *, direct: bool = False, **startup_params: str) -> dict[str, str]:
    """Log in without a driver. Return the server's parameter statuses, or the SQLSTATE and message of its error."""
    with tls_channel(region, host, direct=direct) as client:
        try:
            response = log_in_to_server(
                client, {"user": MASTER_USERNAME, "database": "postgres", **startup_params}, PASSWORD
            )
        except RefusedError as refused:
            return {refused.sqlstate: refused.message}
    return dict(each.decode().split("\0")[:2] for each in response[b"S"])


@pytest.mark.slow
def test_startup_accepts_common_parameters_and_rejects_unsupported_ones(
    region: LocalRegion, proxied: tuple[str, str]
) -> None:
    (_, host) = proxied
    supported = {"TimeZone": "Asia/Tokyo", "DateStyle": "ISO, DMY", "client_encoding": "LATIN1"}
    assert (
        log_in(region, host, **supported, extra_float_digits="2", application_name="till").items()
        >= supported.items()
    )
    with psycopg.connect(**params_without_sni(region, host)) as plain:
        assert plain.execute("select 1").fetchall() == [(1,)]
    for unsupported, message in (
        ({"options": "-c work_mem=8MB"}, "command-line options"),
        ({"replication": "database"}, "streaming replication mode"),
        ({"default_transaction_read_only": "on"}, "the option default_transaction_read_only"),
    ):
        error = log_in(region, host, **unsupported)
        assert list(error) == ["0A000"]
        assert error["0A000"] == f"Feature not supported: RDS Proxy currently doesn't support {message}."
    assert log_in(region, host, direct=True) == {
        "0A000": "Feature not supported: RDS Proxy doesn't support direct SSL negotiation mode."
    }
    for version, message in ((b"\0\3\0\0", "A user name is missing"), (b"\0\3\0\2", "only version 3.0")):
        with tls_channel(region, host) as client:
            client.connection.sendall(b"\0\0\0\x09" + version + b"\0")
            kind, body = client.read_message()
        assert kind == b"E"
        assert message in parse_error_fields(body)["M"]


def params_without_sni(region: LocalRegion, host: str, **overrides: Any) -> dict[str, Any]:
    """Return connection parameters with which only the IP address identifies the proxy."""
    return {
        "host": hash_to_loopback_address(host),
        "port": region.info.port,
        "user": MASTER_USERNAME,
        "password": PASSWORD,
        "dbname": "postgres",
        "sslmode": "require",
        "sslsni": 0,
        "connect_timeout": 10,
        **overrides,
    }


def test_require_tls_rejects_unencrypted_connections(region: LocalRegion, proxied: tuple[str, str]) -> None:
    (_, host) = proxied
    with psycopg.connect(**params_without_sni(region, host, sslmode="disable")) as plain:
        assert plain.execute("select 1").fetchall() == [(1,)]
    region.rds.modify_db_proxy(DBProxyName=host.partition(".")[0], RequireTLS=True)
    with pytest.raises(psycopg.OperationalError, match="This RDS Proxy requires TLS connections"):
        psycopg.connect(**params_without_sni(region, host, sslmode="disable"))
    assert region.query(host, "select 1") == [(1,)]


def test_invalid_secret_makes_target_unavailable_with_auth_failure(region: LocalRegion) -> None:
    rds, secrets = region.rds, region.boto_client("secretsmanager")
    cluster = region.create_cluster()
    with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
        name = host.partition(".")[0]
        secret = rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Auth"][0]["SecretArn"]

        def health() -> dict[str, str]:
            target_health: dict[str, str] = rds.describe_db_proxy_targets(DBProxyName=name)["Targets"][0][
                "TargetHealth"
            ]
            return target_health

        assert health() == {"State": "AVAILABLE"}
        for credentials, message in (
            (
                {"username": MASTER_USERNAME, "password": "wrong-one-1"},
                f'password authentication failed for user "{MASTER_USERNAME}"',
            ),
            (
                {"Username": MASTER_USERNAME, "password": PASSWORD},
                "Proxy does not have any registered credentials",
            ),
        ):
            secrets.put_secret_value(SecretId=secret, SecretString=json.dumps(credentials))
            assert health() == {"State": "UNAVAILABLE", "Reason": "AUTH_FAILURE", "Description": message}
        secrets.put_secret_value(
            SecretId=secret, SecretString=json.dumps({"username": MASTER_USERNAME, "password": PASSWORD})
        )
        assert health() == {"State": "AVAILABLE"}


@pytest.mark.slow
def test_proxy_emits_events_for_its_changes_and_those_of_its_cluster(region: LocalRegion) -> None:
    rds = region.rds
    cluster, other = region.create_cluster(), region.create_cluster(instances=0)
    with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
        name = host.partition(".")[0]

        def event_messages() -> list[str]:
            categories = ["configuration change", "creation"]
            events = rds.describe_events(SourceType="db-proxy", EventCategories=categories)["Events"]
            proxy_events = [item for item in events if item["SourceArn"].endswith(f":{name}")]
            return [item["Message"].replace(name, "NAME") for item in proxy_events]

        assert event_messages() == ["RDS created DB proxy NAME."]
        rds.create_db_proxy_endpoint(
            DBProxyName=name,
            DBProxyEndpointName=f"{unique_name('e')}",
            VpcSubnetIds=PROXY_NETWORK_PARAMS["VpcSubnetIds"],
        )
        rds.modify_db_proxy(DBProxyName=name, IdleClientTimeout=60)
        assert event_messages()[1].startswith("RDS created endpoint e-")
        assert event_messages()[2:] == ["RDS modified DB proxy NAME."]
        region.add_instance(cluster, f"{cluster}-2")
        eventually(lambda: len(event_messages()) == 4, "the proxy emits an event for the new instance")
        for instance in region.describe_instances(cluster):
            rds.delete_db_instance(DBInstanceIdentifier=instance)
        rds.delete_db_cluster(DBClusterIdentifier=cluster, SkipFinalSnapshot=True)
        eventually(
            lambda: "deletion of DB cluster" in event_messages()[-1],
            "the proxy emits an event for the cluster's deletion",
        )
        assert rds.describe_db_proxy_targets(DBProxyName=name)["Targets"] == []
        # Another cluster can be registered now.
        rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[other])


def test_proxy_accepts_clients_after_region_restart() -> None:
    with start_local_region() as region:
        cluster = region.create_cluster()
        with temporary_proxy(region, DBClusterIdentifiers=[cluster]) as host:
            client.stop_region(region.home)
            region.start()

            def can_query() -> bool:
                with (
                    suppress(psycopg.OperationalError),
                    psycopg.connect(**params_without_sni(region, host)) as connection,
                ):
                    return connection.execute("select 1").fetchall() == [(1,)]
                return False

            eventually(can_query, "the proxy lets its clients in")
