"""IAM database authentication: members of `rds_iam` sign in with tokens, all others with their passwords."""

from __future__ import annotations

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

import boto3
import psycopg
import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    TokenAudience,
    token_rejection_reason,
)
from support.commands import run_command
from support.live.aws_wrapper import AwsWrapperClient
from support.live.proxies import PROXY_NETWORK_PARAMS
from support.live.region import LocalRegion, eventually, unique_name

if TYPE_CHECKING:
    from support.fixtures.live_regions import SharedRegion

JANE, BOB, OWN = "jane", "Bob O'Hara", "her-own-9"
DENIED = f'PAM authentication failed for user "{JANE}"'


@dataclass
class Shop:
    """A cluster with a reader, whose users sign in with tokens."""

    region: LocalRegion
    cluster: str

    @property
    def host(self) -> str:
        return str(self.region.describe_cluster(self.cluster)["Endpoint"])

    def token(self, host: str = "", user: str = JANE) -> str:
        """As any program of AWS's makes one."""
        port = self.region.info.port
        made = self.region.rds.generate_db_auth_token(host or self.host, port, user)
        return str(made)

    def ask(self, sql: str, host: str = "", **options: Any) -> list[tuple[Any, ...]]:
        """What Jane is answered, who has a new token."""
        host = host or self.host
        return self.region.query(host, sql, **{"user": JANE, "password": self.token(host), **options})


@pytest.fixture(scope="module")
def shop(_embedded_region: SharedRegion) -> Iterator[Shop]:
    """With Jane, who is a member of `rds_iam`, and Bob, who is none."""
    with _embedded_region.lease() as region:
        found = Shop(region, region.create_cluster(2, EnableIAMDatabaseAuthentication=True))
        with region.connect(found.host) as master:
            for user in (JANE, BOB):
                master.execute(f"CREATE USER \"{user}\" PASSWORD '{OWN}'".encode())
            master.execute(f"GRANT rds_iam TO {JANE}".encode())
        yield found


def test_a_token_lets_its_user_in_as_nobody_else(shop: Shop) -> None:
    assert shop.region.describe_cluster(shop.cluster)["IAMDatabaseAuthenticationEnabled"]
    who = "SELECT current_user::text, session_user::text, current_setting('is_superuser')"
    assert shop.ask(who) == [(JANE, JANE, "off")]
    with shop.region.connect(shop.host, user=JANE, password=shop.token()) as session:
        session.execute("RESET SESSION AUTHORIZATION")
        assert session.execute(who).fetchall() == [(JANE, JANE, "off")]


def test_every_endpoint_takes_one_and_readers_do_too(shop: Shop) -> None:
    found = shop.region.describe_cluster(shop.cluster)
    reading = "SELECT pg_is_in_recovery()"
    assert shop.ask(reading, found["ReaderEndpoint"]) == [(True,)]
    for instance in shop.region.describe_instances(shop.cluster).values():
        writes = instance["DBInstanceIdentifier"] == shop.region.writer_id(shop.cluster)
        assert shop.ask(reading, instance["Endpoint"]["Address"]) == [(not writes,)]
    # Any name of the cluster's is good for a token.
    assert shop.ask("SELECT 1", password=shop.token(found["ReaderEndpoint"])) == [(1,)]


def test_others_sign_in_as_before(shop: Shop) -> None:
    assert shop.region.query(shop.host, "SELECT current_user::text") == [("teacher",)]
    assert shop.region.query(shop.host, "SELECT 1", user=BOB, password=OWN) == [(1,)]
    bound = {"user": BOB, "password": OWN, "channel_binding": "require"}
    assert shop.region.query(shop.host, "SELECT 1", **bound) == [(1,)]
    assert "password authentication failed" in shop.region.connection_error(
        shop.host, user=BOB, password="wrong-9"
    )


def test_only_who_needs_a_token_needs_tls(shop: Shop) -> None:
    """Where the server doesn't ask all of its clients for it."""
    region = shop.region
    group = unique_name("plain")
    region.rds.create_db_cluster_parameter_group(
        DBClusterParameterGroupName=group, DBParameterGroupFamily="aurora-postgresql17", Description="no TLS"
    )
    off = {"ParameterName": "rds.force_ssl", "ParameterValue": "0", "ApplyMethod": "immediate"}
    region.rds.modify_db_cluster_parameter_group(DBClusterParameterGroupName=group, Parameters=[off])
    cluster = region.create_cluster(
        1, EnableIAMDatabaseAuthentication=True, DBClusterParameterGroupName=group
    )
    host = region.describe_cluster(cluster)["Endpoint"]
    address, port = endpoint_socket_addresses(region.home)[host]
    plain = {"hostaddr": address, "port": port, "sslmode": "disable"}
    with region.connect(host, **plain) as master:
        master.execute(f"CREATE USER {JANE} IN ROLE rds_iam")
    said = region.connection_error(host, user=JANE, password=shop.token(host), **plain)
    assert f'pg_hba.conf rejects connection for host "127.0.0.1", user "{JANE}"' in said


def test_what_lets_nobody_in(shop: Shop) -> None:
    dsql = shop.region.boto_client("dsql").generate_db_connect_auth_token(shop.host, shop.region.info.region)
    wrong = {
        OWN: "not with a password",
        "[": "not with a password",
        shop.token(user=BOB): "not for jane",
        shop.token("elsewhere.example"): "elsewhere.example",
        shop.token().replace("X-Amz-Expires=900", "X-Amz-Expires=901"): "signature",
        dsql: "not for a DB instance",
    }
    for token, why in wrong.items():
        said = shop.region.connection_error(shop.host, user=JANE, password=token)
        assert DENIED in said, said
        assert why in said, said
    writer = shop.region.writer_id(shop.cluster)
    logs = shop.region.rds.describe_db_log_files(DBInstanceIdentifier=writer)["DescribeDBLogFiles"]
    found = shop.region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=writer, LogFileName=logs[-1]["LogFileName"]
    )
    assert f"FATAL:  {DENIED}" in found["LogFileData"]


@pytest.mark.parametrize(("minutes", "scale", "good"), [(14, 1, True), (16, 1, False), (14, 10, False)])
def test_a_token_is_good_for_fifteen_minutes_on_the_lab_clock(minutes: int, scale: float, good: bool) -> None:
    rds = boto3.client("rds", "us-west-2", aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET)
    token = rds.generate_db_auth_token("shop", 5432, JANE)
    later = datetime.now(UTC) + timedelta(minutes=minutes)
    place = TokenAudience("us-west-2", lambda _host: True, lambda seconds: seconds / scale)
    said = token_rejection_reason(token, JANE, place, later)
    assert (said == "") is good, said


def test_her_password_is_her_own_again_without_the_role(shop: Shop) -> None:
    region, master = shop.region, shop.region.connect(shop.host)
    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(lambda _: shop.ask("SELECT 1"), range(16))) == [[(1,)]] * 16
    master.execute(f"REVOKE rds_iam FROM {JANE}".encode())
    try:
        assert region.query(shop.host, "SELECT 1", user=JANE, password=OWN) == [(1,)]
        assert "password authentication failed" in region.connection_error(
            shop.host, user=JANE, password=shop.token()
        )
        # So is a member of a group that is one.
        master.execute("CREATE ROLE clerks")
        master.execute("GRANT rds_iam TO clerks")
        master.execute(f"GRANT clerks TO {JANE}".encode())
        assert DENIED in region.connection_error(shop.host, user=JANE, password=OWN)
    finally:
        master.execute(f"GRANT rds_iam TO {JANE}".encode())
        master.close()


def test_much_goes_through_the_door_and_a_statement_is_cancelled(shop: Shop) -> None:
    with shop.region.connect(shop.host, user=JANE, password=shop.token()) as session:
        session.execute("CREATE TEMP TABLE lines (n int, filler text)")
        with session.cursor().copy("COPY lines FROM STDIN") as copy:
            for number in range(20_000):
                copy.write_row((number, "x" * 200))
        rows = session.execute("SELECT n, filler FROM lines ORDER BY n").fetchall()
        assert [len(rows), rows[-1][0], len(rows[-1][1])] == [20_000, 19_999, 200]
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(session.execute, "SELECT pg_sleep(30)")
            asleep = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%'"
            eventually(lambda: shop.region.query(shop.host, asleep) == [(1,)], "it sleeps")
            session.cancel_safe(timeout=10)
            with pytest.raises(psycopg.errors.QueryCanceled):
                waiting.result(20)


def test_who_is_connected_stays_so_when_it_is_switched_off(shop: Shop) -> None:
    region, rds = shop.region, shop.region.rds
    session = region.connect(shop.host, user=JANE, password=shop.token())
    rds.modify_db_cluster(DBClusterIdentifier=shop.cluster, EnableIAMDatabaseAuthentication=False)
    try:
        assert region.query(shop.host, "SELECT 1", user=JANE, password=OWN) == [(1,)]
        said = region.connection_error(shop.host, user=JANE, password=shop.token())
        assert "password authentication failed" in said
    finally:
        rds.modify_db_cluster(
            DBClusterIdentifier=shop.cluster, EnableIAMDatabaseAuthentication=True, ApplyImmediately=True
        )
    assert shop.ask("SELECT 1") == [(1,)]
    assert session.execute("SELECT 1").fetchall() == [(1,)]
    session.close()


def test_after_a_failover_the_new_writer_takes_tokens(shop: Shop) -> None:
    before = shop.region.writer_id(shop.cluster)
    shop.region.rds.failover_db_cluster(DBClusterIdentifier=shop.cluster)
    eventually(lambda: shop.region.writer_id(shop.cluster) != before, "another one writes")
    shop.region.wait_available(shop.cluster)
    # For one TTL the name may still lead to the old writer.
    eventually(lambda: shop.ask("SELECT pg_is_in_recovery()") == [(False,)], "the new writer takes a token")


def test_an_rds_instance_takes_them_too(shop: Shop) -> None:
    region, name = shop.region, unique_name("db")
    region.rds.create_db_instance(
        DBInstanceIdentifier=name,
        DBInstanceClass="db.t4g.medium",
        Engine="postgres",
        AllocatedStorage=20,
        MasterUsername="teacher",
        MasterUserPassword="correct-horse-9",
        EnableIAMDatabaseAuthentication=True,
    )
    region.rds.get_waiter("db_instance_available").wait(
        DBInstanceIdentifier=name, WaiterConfig={"Delay": 1, "MaxAttempts": 60}
    )
    (found,) = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"]
    assert found["IAMDatabaseAuthenticationEnabled"]
    host = found["Endpoint"]["Address"]
    with region.connect(host, password="correct-horse-9", user="teacher") as master:
        master.execute(f"CREATE USER {JANE}".encode())
        master.execute(f"GRANT rds_iam TO {JANE}".encode())
    token = region.rds.generate_db_auth_token(host, region.info.port, JANE)
    assert region.query(host, "SELECT current_user::text", user=JANE, password=token) == [(JANE,)]


def test_a_proxy_asks_its_clients_for_tokens(shop: Shop) -> None:
    region, name = shop.region, unique_name("px")
    secrets = region.boto_client("secretsmanager")
    text = json.dumps({"username": BOB, "password": OWN})
    secret = secrets.create_secret(Name=name, SecretString=text)["ARN"]
    auth = [{"SecretArn": secret, "IAMAuth": "REQUIRED"}]
    made = region.rds.create_db_proxy(
        DBProxyName=name, EngineFamily="POSTGRESQL", Auth=auth, **PROXY_NETWORK_PARAMS
    )
    host = made["DBProxy"]["Endpoint"]
    region.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[shop.cluster])
    eventually(
        lambda: region.rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Status"] == "available",
        "it is there",
    )
    token = shop.token(host, BOB)
    assert region.query(host, "SELECT current_user::text", user=BOB, password=token) == [(BOB,)]
    said = region.connection_error(host, user=BOB, password=OWN)
    assert f"The IAM authentication failed for the role {BOB}. Check the IAM token for this role" in said
    region.rds.delete_db_proxy(DBProxyName=name)


@pytest.mark.ci("other drivers")
def test_the_aws_driver_gets_its_token_or_its_password_by_itself(shop: Shop) -> None:
    secrets = shop.region.boto_client("secretsmanager")
    text = json.dumps({"username": BOB, "password": OWN})
    secret = secrets.create_secret(Name=unique_name("bob"), SecretString=text)["ARN"]
    for user, plugins, more in (
        (JANE, "iam", {"user": JANE}),
        (BOB, "aws_secrets_manager", {"secrets_manager_secret_id": secret}),
    ):
        driver = AwsWrapperClient(shop.region, shop.host, plugins, **more)
        try:
            assert driver.query("SELECT current_user::text") == [user]
        finally:
            driver.close()


@pytest.mark.ci("other drivers")
def test_the_commands_of_the_user_guide(shop: Shop) -> None:
    """UG `UsingWithRDS.IAMDBAuth.Connecting.AWSCLI.PostgreSQL`."""
    typed = f"""
        export RDSHOST={shop.host}
        export PGPASSWORD="$(aws rds generate-db-auth-token --hostname $RDSHOST --port 5432 --region us-west-2 \\
            --username {JANE})"
        psql "host=$RDSHOST sslmode=verify-full sslrootcert={shop.region.home.ca_file} dbname=postgres user={JANE}" \\
            -XAtc 'select current_user'
    """
    done = run_command(["bash", "-c", typed], env=shop.region.environment())
    assert (done.stdout.strip(), done.stderr) == (JANE, "")
