"""Tests leases in a cluster on AWS, against a fake of its RDS API and its servers."""

import re
import tempfile
from contextlib import ExitStack

import boto3
import psycopg
import pytest
from botocore.exceptions import ClientError
from filelock import FileLock, Timeout

from aurora_lab.testing.drill.incidents import UnsupportedIncidentError
from aurora_lab.testing.leasing.aws import AwsLease, AwsLeaseProvider, parse_endpoint_host
from support.fakes.aws import FakeAws, aws_error
from support.fakes.clock import FakeClock
from support.fakes.script import patch_everywhere
from support.fakes.sql import FakePostgres
from support.network_guard import block_network

WRITER = "shop.cluster-cabc123def456.eu-west-1.rds.amazonaws.com"
READER = "shop.cluster-ro-cabc123def456.eu-west-1.rds.amazonaws.com"
URL = f"postgresql://a%40b:p%2Fw@{WRITER}:6543/my%20db"


class RecoveringCluster:
    """A cluster whose recovery advances by one step whenever a client polls it."""

    def __init__(self):
        self.state = ("available", "shop-1")
        self.failover_states = []
        self.aws = FakeAws()
        self.aws.answers = {"failover_db_cluster": self.fail_over, "describe_db_clusters": self.describe}
        self.refused_connections = 0
        self.read_only_answers = 0
        self.answers_before_crash = -1
        self.connections = []
        self.db = FakePostgres()
        self.db.answers = {
            "aurora_inject_crash": self._crash,
            "SELECT 1": self._ping,
            "pg_is_in_recovery": self._is_in_recovery,
        }
        self.has_failed_over = False

    def fail_over(self, DBClusterIdentifier):
        assert DBClusterIdentifier == "shop"
        self.has_failed_over = True

    def describe(self, DBClusterIdentifier):
        assert DBClusterIdentifier == "shop"
        if self.has_failed_over and self.failover_states:
            self.state = self.failover_states.pop(0)
        status, writer = self.state
        members = [
            {"DBInstanceIdentifier": name, "IsClusterWriter": name == writer}
            for name in ("shop-1", "shop-2", "shop-3")
        ]
        return {"DBClusters": [{"Status": status, "DBClusterMembers": members}]}

    def connect(self, url, **options):
        assert "connect_timeout" in options or not self.refused_connections, "a retry may hang"
        self.connections.append(url)
        if self.refused_connections:
            self.refused_connections -= 1
            raise psycopg.OperationalError("refused")
        return self.db.connect()

    def _crash(self):
        self.answers_before_crash = 2
        raise psycopg.OperationalError("closed")

    def _ping(self):
        if self.answers_before_crash == 0:
            self.refused_connections = 2
            raise psycopg.OperationalError("closed")
        self.answers_before_crash -= 1

    def _is_in_recovery(self):
        is_in_recovery = self.read_only_answers > 0
        self.read_only_answers -= is_in_recovery
        return [(is_in_recovery,)]


@pytest.fixture(autouse=True)
def cluster(monkeypatch, tmp_path):
    fake = RecoveringCluster()
    FakeClock(monkeypatch)
    patch_everywhere(monkeypatch, psycopg, connect=fake.connect)
    patch_everywhere(monkeypatch, boto3, client=fake.aws.client)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    with block_network():
        yield fake


@pytest.fixture
def lease():
    return AwsLease(URL, ExitStack())


@pytest.mark.parametrize(
    ("host", "region"),
    [(WRITER, "eu-west-1"), ("shop.cluster-cabc123def456.cn-north-1.rds.amazonaws.com.cn", "cn-north-1")],
)
def test_cluster_and_region_are_read_from_the_host_name(host, region):
    parsed = parse_endpoint_host(f"postgresql://{host}/app")
    assert (parsed.name, parsed.region) == ("shop", region)


@pytest.mark.parametrize(("url", "name"), [("postgresql://localhost/app", "localhost"), ("app", "")])
def test_other_host_is_rejected(url, name):
    with pytest.raises(ValueError, match=f"^{name} is not a cluster's endpoint"):
        AwsLeaseProvider(url)


def test_program_gets_the_decoded_login_and_both_endpoints(lease):
    expected = {
        "KEPT": "yes",
        "DATABASE_URL": URL,
        "DATABASE_READER_URL": URL.replace(WRITER, READER),
        "PGHOST": WRITER,
        "PGPORT": "6543",
        "PGUSER": "a@b",
        "PGPASSWORD": "p/w",
        "PGDATABASE": "my db",
    }
    variables = lease.environment({"KEPT": "yes", "PGHOST": "other"})
    assert {name: variables[name] for name in expected} == expected
    assert lease.with_names({}) == []
    assert lease.has_superuser is False


def test_url_without_port_or_login_gets_the_default_port_and_no_password():
    variables = AwsLease(f"postgresql://{WRITER}/app", ExitStack()).connection_variables()
    assert (variables["PGPORT"], variables["PGUSER"], variables.get("PGPASSWORD")) == ("5432", "", None)


def test_reader_url_waits_until_the_reader_accepts_the_connection(lease, cluster):
    cluster.refused_connections = 2
    assert lease.reader_url() == URL.replace(WRITER, READER)
    assert (cluster.refused_connections, set(cluster.connections)) == (0, {URL.replace(WRITER, READER)})


def test_failover_returns_once_another_instance_accepts_writes(lease, cluster):
    cluster.failover_states = [
        *[("available", "shop-1")] * 2,
        *[("failing-over", "shop-3")] * 2,
        ("available", "shop-3"),
    ]
    cluster.refused_connections = 1
    cluster.read_only_answers = 2
    lease.fail_over()
    assert cluster.state == ("available", "shop-3")
    assert (cluster.refused_connections, cluster.read_only_answers) == (0, 0)
    assert set(cluster.aws.client_regions) == {"eu-west-1"}
    assert lease.writer_and_readers() == ("shop-3", ["shop-1", "shop-2"])


def test_failover_that_keeps_the_writer_times_out(lease):
    with pytest.raises(TimeoutError, match="300 s: the cluster has failed over"):
        lease.fail_over()


@pytest.mark.parametrize(
    ("code", "error"),
    [("InvalidDBClusterStateFault", UnsupportedIncidentError), ("AccessDenied", ClientError)],
)
def test_only_a_missing_reader_turns_a_refused_failover_into_a_skip(lease, cluster, code, error):
    cluster.aws.answers["failover_db_cluster"] = aws_error(code, "It was refused.")
    with pytest.raises(error, match="It was refused"):
        lease.fail_over()


def test_crash_waits_for_connections_to_end_and_then_for_the_writer(lease, cluster):
    lease.crash()
    assert (cluster.answers_before_crash, cluster.refused_connections) == (0, 0)
    assert cluster.db.find("pg_is_in_recovery")


@pytest.mark.parametrize(
    ("method", "arguments", "reason"),
    [
        ("token_user", (), "needs a policy"),
        ("fail_over", (5,), "length of an outage"),
        ("crash", (5,), "length of an outage"),
        ("lag", (100,), "lag can't be set"),
        ("keep_old_names", (), "DNS updates"),
        ("expire_tokens", (), "15 minutes"),
    ],
)
def test_unsupported_operation_gives_its_reason_and_touches_nothing(
    lease, cluster, method, arguments, reason
):
    with pytest.raises(UnsupportedIncidentError, match=f"^Not supported on AWS: .*{reason}"):
        getattr(lease, method)(*arguments)
    assert (cluster.connections, cluster.has_failed_over) == ([], False)


def test_admin_statement_returns_rows_only_if_it_has_any(lease, cluster):
    cluster.db.answers = {"SELECT": lambda *values: [values], "CHECKPOINT": None}
    assert lease.execute_as_admin("", "SELECT %s, %s", 1, 2) == [[1, 2]]
    assert lease.execute_as_admin("", "SELECT '100%'") == [[]]
    assert lease.execute_as_admin("", "CHECKPOINT") == []


def test_missing_privilege_is_a_skip_that_names_the_user(lease, cluster):
    cluster.db.answers["CHECKPOINT"] = psycopg.errors.InsufficientPrivilege("denied")
    with pytest.raises(UnsupportedIncidentError, match=r"the user a@b lacks .*: denied"):
        lease.execute_as_admin("", "CHECKPOINT")


@pytest.mark.parametrize("role_count", [0, 1])
def test_temporary_database_is_dropped_after_a_failed_test(cluster, role_count):
    cluster.db.answers = {"DATABASE": None, "ROLE": None, "pg_roles": [()] * role_count}
    with pytest.raises(KeyError), AwsLeaseProvider(URL).temporary_database() as name:
        raise KeyError
    assert re.fullmatch("aurora_lab_[0-9a-f]{8}", name)
    assert cluster.db.find(f'DROP DATABASE "{name}" WITH (FORCE)')
    assert len(cluster.db.find("DROP ROLE")) == role_count


def test_database_that_cannot_be_created_is_reported_with_the_cause(cluster):
    cluster.db.answers["CREATE"] = psycopg.errors.InsufficientPrivilege("denied")
    with (
        pytest.raises(LookupError, match=r"--aurora-url\. denied"),
        AwsLeaseProvider(URL).temporary_database(),
    ):
        pass
    assert len(cluster.db.statements) == 1


def test_only_a_tests_lease_keeps_other_workers_out(tmp_path):
    provider = AwsLeaseProvider(URL)
    with provider.lease("first", for_test=True) as lease:
        (file,) = tmp_path.glob("aurora-lab-*-shop.cabc123def456.lock")
        with pytest.raises(Timeout):
            FileLock(file).acquire(timeout=0)
    assert (lease.url, lease.database) == (URL.replace("my%20db", "first"), "first")

    undone = []
    with provider.lease("shared", for_test=False) as lease, FileLock(file, timeout=0):
        lease.cleanup.callback(undone.append, "fault")
    assert undone == ["fault"]
    assert provider.endpoint_addresses() == {}
