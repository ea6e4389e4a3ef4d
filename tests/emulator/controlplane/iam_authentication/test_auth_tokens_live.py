"""IAM database authentication: members of `rds_iam` log in with SigV4 tokens, other users with passwords."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any

import boto3
import psycopg
import pytest

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import (
    TokenAudience,
    token_rejection_reason,
)
from support.commands import run_command
from support.live.aws_wrapper import AwsWrapperClient
from support.live.proxies import PROXY_NETWORK_PARAMS
from support.live.region import LocalRegion, eventually, unique_name

pytestmark = pytest.mark.extended

if TYPE_CHECKING:
    from support.fixtures.live_regions import SharedRegion

JANE, BOB, USER_PASSWORD = "jane", "Bob O'Hara", "her-own-9"
DENIED = f'PAM authentication failed for user "{JANE}"'


@dataclass
class IamCluster:
    """A cluster with a reader and with IAM authentication enabled."""

    region: LocalRegion
    cluster: str

    @property
    def host(self) -> str:
        return str(self.region.describe_cluster(self.cluster)["Endpoint"])

    def token(self, host: str = "", user: str = JANE) -> str:
        """Generate an auth token with boto3."""
        port = self.region.info.port
        token = self.region.rds.generate_db_auth_token(host or self.host, port, user)
        return str(token)

    def query_as_jane(self, sql: str, host: str = "", **options: Any) -> list[tuple[Any, ...]]:
        """Run a query as Jane, with a new token."""
        host = host or self.host
        return self.region.query(host, sql, **{"user": JANE, "password": self.token(host), **options})


@pytest.fixture(scope="module")
def iam(_embedded_region: SharedRegion) -> Iterator[IamCluster]:
    """A cluster with the users Jane, who is a member of `rds_iam`, and Bob, who is not."""
    with _embedded_region.lease() as region:
        iam_cluster = IamCluster(region, region.create_cluster(2, EnableIAMDatabaseAuthentication=True))
        with region.connect(iam_cluster.host) as master:
            for user in (JANE, BOB):
                master.execute(f"CREATE USER \"{user}\" PASSWORD '{USER_PASSWORD}'".encode())
            master.execute(f"GRANT rds_iam TO {JANE}".encode())
        yield iam_cluster


def test_token_login_has_only_its_users_identity(iam: IamCluster) -> None:
    assert iam.region.describe_cluster(iam.cluster)["IAMDatabaseAuthenticationEnabled"]
    identity_sql = "SELECT current_user::text, session_user::text, current_setting('is_superuser')"
    assert iam.query_as_jane(identity_sql) == [(JANE, JANE, "off")]
    with iam.region.connect(iam.host, user=JANE, password=iam.token()) as session:
        session.execute("RESET SESSION AUTHORIZATION")
        assert session.execute(identity_sql).fetchall() == [(JANE, JANE, "off")]


def test_token_is_accepted_on_reader_and_instance_endpoints(iam: IamCluster) -> None:
    cluster = iam.region.describe_cluster(iam.cluster)
    recovery_sql = "SELECT pg_is_in_recovery()"
    assert iam.query_as_jane(recovery_sql, cluster["ReaderEndpoint"]) == [(True,)]
    for instance in iam.region.describe_instances(iam.cluster).values():
        is_writer = instance["DBInstanceIdentifier"] == iam.region.writer_id(iam.cluster)
        assert iam.query_as_jane(recovery_sql, instance["Endpoint"]["Address"]) == [(not is_writer,)]
    # A token for one of the cluster's endpoints is valid for all of them.
    assert iam.query_as_jane("SELECT 1", password=iam.token(cluster["ReaderEndpoint"])) == [(1,)]


def test_users_without_rds_iam_log_in_with_password(iam: IamCluster) -> None:
    assert iam.region.query(iam.host, "SELECT current_user::text") == [("teacher",)]
    assert iam.region.query(iam.host, "SELECT 1", user=BOB, password=USER_PASSWORD) == [(1,)]
    bound = {"user": BOB, "password": USER_PASSWORD, "channel_binding": "require"}
    assert iam.region.query(iam.host, "SELECT 1", **bound) == [(1,)]
    assert "password authentication failed" in iam.region.connection_error(
        iam.host, user=BOB, password="wrong-9"
    )


def test_without_force_ssl_only_token_logins_require_tls(iam: IamCluster) -> None:
    region = iam.region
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
    message = region.connection_error(host, user=JANE, password=iam.token(host), **plain)
    assert f'pg_hba.conf rejects connection for host "127.0.0.1", user "{JANE}"' in message


def test_sigv4_verification_rejects_and_logs_invalid_tokens(iam: IamCluster) -> None:
    dsql_token = iam.region.boto_client("dsql").generate_db_connect_auth_token(
        iam.host, iam.region.info.region
    )
    invalid_tokens = {
        USER_PASSWORD: "not with a password",
        "[": "not with a password",
        iam.token(user=BOB): "not for jane",
        iam.token("elsewhere.example"): "elsewhere.example",
        iam.token().replace("X-Amz-Expires=900", "X-Amz-Expires=901"): "signature",
        iam.region.rds.generate_db_auth_token(iam.host, 3306, JANE): "for the port 3306",
        dsql_token: "not for a DB instance",
    }
    for token, reason in invalid_tokens.items():
        message = iam.region.connection_error(iam.host, user=JANE, password=token)
        assert DENIED in message, message
        assert reason in message, message
    writer = iam.region.writer_id(iam.cluster)
    logs = iam.region.rds.describe_db_log_files(DBInstanceIdentifier=writer)["DescribeDBLogFiles"]
    log_portion = iam.region.rds.download_db_log_file_portion(
        DBInstanceIdentifier=writer, LogFileName=logs[-1]["LogFileName"]
    )
    assert f"FATAL:  {DENIED}" in log_portion["LogFileData"]


@pytest.mark.parametrize(("minutes", "scale", "is_valid"), [(14, 1, True), (16, 1, False), (14, 10, False)])
def test_sigv4_token_expires_after_15_minutes_on_lab_clock(
    minutes: int, scale: float, is_valid: bool
) -> None:
    rds = boto3.client("rds", "us-west-2", aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET)
    token = rds.generate_db_auth_token("shop", 5432, JANE)
    later = datetime.now(UTC) + timedelta(minutes=minutes)
    audience = TokenAudience("us-west-2", lambda _host: True, lambda seconds: seconds / scale)
    reason = token_rejection_reason(token, JANE, audience, later)
    assert (reason == "") is is_valid, reason


def test_password_works_only_without_direct_or_inherited_rds_iam(iam: IamCluster) -> None:
    region, master = iam.region, iam.region.connect(iam.host)
    with ThreadPoolExecutor(8) as pool:
        assert list(pool.map(lambda _: iam.query_as_jane("SELECT 1"), range(16))) == [[(1,)]] * 16
    master.execute(f"REVOKE rds_iam FROM {JANE}".encode())
    try:
        assert region.query(iam.host, "SELECT 1", user=JANE, password=USER_PASSWORD) == [(1,)]
        assert "password authentication failed" in region.connection_error(
            iam.host, user=JANE, password=iam.token()
        )
        # Membership through another role counts, too.
        master.execute("CREATE ROLE clerks")
        master.execute("GRANT rds_iam TO clerks")
        master.execute(f"GRANT clerks TO {JANE}".encode())
        assert DENIED in region.connection_error(iam.host, user=JANE, password=USER_PASSWORD)
    finally:
        master.execute(f"GRANT rds_iam TO {JANE}".encode())
        master.close()


def test_token_session_supports_bulk_copy_and_query_cancellation(iam: IamCluster) -> None:
    with iam.region.connect(iam.host, user=JANE, password=iam.token()) as session:
        session.execute("CREATE TEMP TABLE lines (n int, filler text)")
        with session.cursor().copy("COPY lines FROM STDIN") as copy:
            for number in range(20_000):
                copy.write_row((number, "x" * 200))
        rows = session.execute("SELECT n, filler FROM lines ORDER BY n").fetchall()
        assert [len(rows), rows[-1][0], len(rows[-1][1])] == [20_000, 19_999, 200]
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(session.execute, "SELECT pg_sleep(30)")
            sleepers_sql = "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'SELECT pg_sleep%'"
            eventually(
                lambda: iam.region.query(iam.host, sleepers_sql) == [(1,)], "the pg_sleep query is running"
            )
            session.cancel_safe(timeout=10)
            with pytest.raises(psycopg.errors.QueryCanceled):
                waiting.result(20)


def test_disabling_iam_authentication_rejects_tokens_but_keeps_sessions(iam: IamCluster) -> None:
    region, rds = iam.region, iam.region.rds
    session = region.connect(iam.host, user=JANE, password=iam.token())
    rds.modify_db_cluster(DBClusterIdentifier=iam.cluster, EnableIAMDatabaseAuthentication=False)
    try:
        assert region.query(iam.host, "SELECT 1", user=JANE, password=USER_PASSWORD) == [(1,)]
        message = region.connection_error(iam.host, user=JANE, password=iam.token())
        assert "password authentication failed" in message
    finally:
        rds.modify_db_cluster(
            DBClusterIdentifier=iam.cluster, EnableIAMDatabaseAuthentication=True, ApplyImmediately=True
        )
    assert iam.query_as_jane("SELECT 1") == [(1,)]
    assert session.execute("SELECT 1").fetchall() == [(1,)]
    session.close()


def test_new_writer_accepts_tokens_after_failover(iam: IamCluster) -> None:
    before = iam.region.writer_id(iam.cluster)
    iam.region.rds.failover_db_cluster(DBClusterIdentifier=iam.cluster)
    eventually(lambda: iam.region.writer_id(iam.cluster) != before, "the writer has changed")
    iam.region.wait_available(iam.cluster)
    # For one TTL, the endpoint may still resolve to the old writer.
    eventually(
        lambda: iam.query_as_jane("SELECT pg_is_in_recovery()") == [(False,)],
        "the new writer accepts a token",
    )


def test_rds_instance_accepts_tokens(iam: IamCluster) -> None:
    region, name = iam.region, unique_name("db")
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
    (instance,) = region.rds.describe_db_instances(DBInstanceIdentifier=name)["DBInstances"]
    assert instance["IAMDatabaseAuthenticationEnabled"]
    host = instance["Endpoint"]["Address"]
    with region.connect(host, password="correct-horse-9", user="teacher") as master:
        master.execute(f"CREATE USER {JANE}".encode())
        master.execute(f"GRANT rds_iam TO {JANE}".encode())
    token = region.rds.generate_db_auth_token(host, region.info.port, JANE)
    assert region.query(host, "SELECT current_user::text", user=JANE, password=token) == [(JANE,)]


def test_proxy_with_iam_required_accepts_token_and_rejects_password(iam: IamCluster) -> None:
    region, name = iam.region, unique_name("px")
    secrets = region.boto_client("secretsmanager")
    text = json.dumps({"username": BOB, "password": USER_PASSWORD})
    secret = secrets.create_secret(Name=name, SecretString=text)["ARN"]
    auth = [{"SecretArn": secret, "IAMAuth": "REQUIRED"}]
    response = region.rds.create_db_proxy(
        DBProxyName=name, EngineFamily="POSTGRESQL", Auth=auth, **PROXY_NETWORK_PARAMS
    )
    host = response["DBProxy"]["Endpoint"]
    region.rds.register_db_proxy_targets(DBProxyName=name, DBClusterIdentifiers=[iam.cluster])
    eventually(
        lambda: region.rds.describe_db_proxies(DBProxyName=name)["DBProxies"][0]["Status"] == "available",
        "the proxy is available",
    )
    token = iam.token(host, BOB)
    assert region.query(host, "SELECT current_user::text", user=BOB, password=token) == [(BOB,)]
    message = region.connection_error(host, user=BOB, password=USER_PASSWORD)
    assert f"The IAM authentication failed for the role {BOB}. Check the IAM token for this role" in message
    region.rds.delete_db_proxy(DBProxyName=name)


@pytest.mark.slow
def test_aws_wrapper_logs_in_with_iam_and_secrets_manager_plugins(iam: IamCluster) -> None:
    secrets = iam.region.boto_client("secretsmanager")
    text = json.dumps({"username": BOB, "password": USER_PASSWORD})
    secret = secrets.create_secret(Name=unique_name("bob"), SecretString=text)["ARN"]
    for user, plugins, options in (
        (JANE, "iam", {"user": JANE}),
        (BOB, "aws_secrets_manager", {"secrets_manager_secret_id": secret}),
    ):
        driver = AwsWrapperClient(iam.region, iam.host, plugins, **options)
        try:
            assert driver.query("SELECT current_user::text") == [user]
        finally:
            driver.close()


@pytest.mark.slow
def test_aws_cli_token_works_with_psql_as_in_user_guide(iam: IamCluster) -> None:
    """Follows the AWS User Guide's page `UsingWithRDS.IAMDBAuth.Connecting.AWSCLI.PostgreSQL`."""
    script = f"""
        export RDSHOST={iam.host}
        export PGPASSWORD="$(aws rds generate-db-auth-token --hostname $RDSHOST --port 5432 --region us-west-2 \\
            --username {JANE})"
        psql "host=$RDSHOST sslmode=verify-full sslrootcert={iam.region.home.ca_file} dbname=postgres user={JANE}" \\
            -XAtc 'select current_user'
    """
    result = run_command(["bash", "-c", script], env=iam.region.environment())
    assert (result.stdout.strip(), result.stderr) == (JANE, "")
