"""Tests how local leases inject faults, and how their provider recycles databases and replaces a broken cluster."""

from contextlib import contextmanager
from types import SimpleNamespace

import psycopg
import pymysql
import pytest

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, Login
from aurora_lab.testing.drill.incidents import UnsupportedIncidentError
from aurora_lab.testing.leasing import local
from aurora_lab.testing.name_resolution import ResolutionStrategy
from support.fakes.aws import FakeAws
from support.fakes.clock import FakeClock
from support.fakes.script import in_turn, patch_everywhere, patch_imports
from support.fakes.sql import FakePostgres

ADDRESSES = {"writer": ("127.0.0.2", 7001), "reader": ("127.0.0.3", 7002)}
DNS_UNDO = ("dns", "aurora", "undo")


class RecordingCluster:
    """Records what is done to it. Its copies share `state`."""

    endpoint = "writer"
    reader_endpoint = "reader"
    router_address = "127.0.0.1"

    def __init__(self, home, name, readers, *, engine, database, **_options):
        self.home = home
        self.name = name
        self.engine = engine
        self.login = Login("app", "secret", database)
        self.db = FakePostgres(
            {"DATABASE": None, "ROLE": None, "processlist": [(7,), (8,)], "lock_wait_timeout": None}
        )
        self.db.answers["KILL"] = in_turn(pymysql.OperationalError(), None)
        self.db.is_mysql = engine == MYSQL
        self.state = SimpleNamespace(steps=[], hosts=[], refusals=0, readers=["aurora-2"] * readers)
        aws = FakeAws(self.state.steps)
        aws.expect("failover_db_cluster", "modify_db_cluster")
        self.rds = aws.client("rds")

    def connect(self, host=""):
        self.state.hosts.append(host)
        if self.state.refusals:
            self.state.refusals -= 1
            raise psycopg.OperationalError
        return self.db.connect()

    def execute_as_admin(self, _instance, sql):
        self.db.connect().execute(sql)

    def endpoint_addresses(self):
        return {name: address for name, (address, _) in ADDRESSES.items()}

    def writer_and_readers(self):
        return "aurora-1", self.state.readers

    def inject_fault(self, *fault):
        self.state.steps.append(fault)

    def wait_until_healthy(self, *_seconds):
        self.state.steps.append("healthy")

    def wait_for(self, condition, what, seconds):
        wait_or_raise(condition, what, seconds)

    @contextmanager
    def hold_outage(self, seconds):
        self.state.steps.append(("hold", seconds))
        yield
        self.state.steps.append("release")


@pytest.fixture
def lab(monkeypatch, tmp_path):
    """The clusters that were created, and the regions that were stopped or removed."""
    lab = SimpleNamespace(home=Home(tmp_path), clusters=[], stopped=[], removed=[])

    def create_cluster(*arguments, **options):
        lab.clusters.append(RecordingCluster(*arguments, **options))
        return lab.clusters[-1]

    @contextmanager
    def temporary_region(name):
        yield Home(tmp_path / name)
        lab.removed.append(name)

    def stop_region(home):
        lab.stopped.append(home.folder)
        raise client.RegionError

    FakeClock(monkeypatch)
    patch_imports(monkeypatch, local, create_cluster=create_cluster, temporary_region=temporary_region)
    patch_imports(monkeypatch, local, endpoint_socket_addresses=lambda home: home.folder and ADDRESSES)
    patch_everywhere(monkeypatch, client, stop_region=stop_region)
    return lab


@contextmanager
def leased(lab, engine=POSTGRESQL):
    provider = local.LocalLeaseProvider(lab.home, engine)
    with provider.temporary_database() as name, provider.lease(name, for_test=True) as lease:
        yield lease, lab.clusters[0].state


@pytest.mark.parametrize(
    ("engine", "scheme", "sslmode"), [(POSTGRESQL, "postgresql", "require"), (MYSQL, "mysql", None)]
)
def test_urls_have_the_leased_database_and_wait_for_the_reader(lab, engine, scheme, sslmode):
    with leased(lab, engine) as (lease, state):
        state.hosts.clear()
        state.refusals = 2
        variables = lease.connection_variables()
        assert (state.refusals, set(state.hosts)) == (0, {"reader"})
        assert variables["DATABASE_URL"] == lease.url == f"{scheme}://app:secret@127.0.0.2:7001/test_1"
        assert variables["DATABASE_READER_URL"] == f"{scheme}://app:secret@127.0.0.3:7002/test_1"
        assert lease.reader_url() == variables["DATABASE_READER_URL"]
        assert variables.get("PGSSLMODE") == sslmode
        assert (lease.endpoint, lease.reader_endpoint, lease.database) == ("writer", "reader", "test_1")
    assert state.steps == [], "a cluster without faults needs no repair"


@pytest.mark.parametrize(
    ("variables", "prefix", "expected"),
    [({}, ("unshare",), ["unshare"]), ({"A": "1", "B": "x y"}, (), ["env", "A=1", "B=x y"])],
)
def test_command_prefix_applies_the_strategy_until_the_lease_ends(
    lab, monkeypatch, variables, prefix, expected
):
    ended = []

    @contextmanager
    def resolvable_endpoints(*arguments):
        yield ResolutionStrategy("any", prefix, variables)
        ended.append(arguments)

    patch_imports(monkeypatch, local, resolvable_endpoints=resolvable_endpoints)
    with leased(lab) as (lease, _):
        assert lease.with_names({"PATH": "bin"}) == expected
        assert ended == []
    assert ended == [({"writer": "127.0.0.2", "reader": "127.0.0.3"}, {"PATH": "bin"}, "127.0.0.1")]


def test_cluster_is_checked_after_a_test_that_had_its_api(lab):
    lab.home.write_info(RegionInfo(1, 8000, "127.0.0.1", 5432, "token", "eu-west-1", "embedded"))
    with leased(lab) as (lease, state):
        assert lease.rds_client_options() == {
            "region_name": "eu-west-1",
            "endpoint_url": "http://127.0.0.1:8000",
            "aws_access_key_id": DUMMY_KEY,
            "aws_secret_access_key": DUMMY_SECRET,
        }
    assert state.steps == ["healthy", DNS_UNDO]
    assert lab.stopped == []


def test_tokens_are_accepted_only_until_the_lease_ends(lab, monkeypatch):
    def accepts_tokens():
        changes = [step[1] for step in state.steps if step[0] == "modify_db_cluster"]
        return changes[-1]["EnableIAMDatabaseAuthentication"]

    with leased(lab) as (lease, state):
        patch_everywhere(
            monkeypatch, client, call_lab_api=lambda _home, route, _body: state.steps.append(route)
        )
        assert (lease.token_user(), accepts_tokens()) == ("app_with_token", True)
        assert lab.clusters[0].db.find("rds_iam")
        lease.expire_tokens()
    assert ("expire-tokens" in state.steps, accepts_tokens()) == (True, False)


@pytest.mark.parametrize(
    ("method", "arguments", "reason"),
    [("token_user", (), "auth tokens"), ("expire_tokens", (), "auth tokens"), ("lag", (5,), "slow down")],
)
def test_mysql_refuses_what_only_postgresql_supports(lab, method, arguments, reason):
    with leased(lab, MYSQL) as (lease, _), pytest.raises(UnsupportedIncidentError, match=reason):
        getattr(lease, method)(*arguments)


@pytest.mark.parametrize(
    ("method", "fault"),
    [
        ("fail_over", ("failover_db_cluster", {"DBClusterIdentifier": "aurora"})),
        ("crash", ("instance", "aurora-1", "kill")),
    ],
)
@pytest.mark.parametrize(("arguments", "held", "refusals_left"), [((), 0, 2), ((5,), 5, 0)])
def test_outage_is_held_until_it_is_over_and_then_dns_is_updated(
    *, lab, method, fault, arguments, held, refusals_left
):
    with leased(lab) as (lease, state):
        state.refusals = 2
        getattr(lease, method)(*arguments)
        assert state.steps == [("hold", held), fault, "healthy", "release", DNS_UNDO]
        assert state.refusals == refusals_left
        state.steps.clear()
    assert state.steps == ["healthy", DNS_UNDO]


def test_outage_may_take_longer_by_its_downtime(lab):
    with leased(lab) as (lease, state), pytest.raises(TimeoutError, match="35 s: the outage is over"):
        state.refusals = 1000
        lease.crash(5)


def test_dns_stays_stale_across_a_failover_only_while_it_is_frozen(lab):
    with leased(lab) as (lease, state):
        with lease.keep_old_names():
            lease.fail_over()
            assert DNS_UNDO not in state.steps
        lease.fail_over()
        assert state.steps.count(DNS_UNDO) == 2


@pytest.mark.parametrize(("engine", "killed"), [(POSTGRESQL, []), (MYSQL, [(7,), (8,)] * 2)])
def test_released_database_is_dropped_when_the_next_is_created(lab, engine, killed):
    provider = local.LocalLeaseProvider(lab.home, engine)
    db = lab.clusters[0].db
    with provider.temporary_database():
        with provider.temporary_database() as name, provider.lease(name, for_test=True):
            pass
        assert db.find("DROP") == []
        with provider.temporary_database():
            (drop,) = db.find("DROP")
    assert (name in drop.sql, "FORCE" in drop.sql, db.values("KILL")) == (True, not killed, killed)
    assert provider.endpoint_addresses() == {"writer": "127.0.0.2", "reader": "127.0.0.3"}


def test_cluster_without_its_reader_is_discarded_and_replaced(lab):
    provider = local.LocalLeaseProvider(lab.home)
    state = lab.clusters[0].state
    with provider.temporary_database() as shared:
        with provider.lease(shared, for_test=True) as lease:
            lease.crash()
            state.readers = []
        assert lab.stopped == [lab.home.folder]
        with pytest.raises(LookupError, match="beyond repair"), provider.lease(shared, for_test=True):
            pass

    state.refusals = 1
    with provider.temporary_database() as name, provider.lease(name, for_test=True):
        replacement = lab.clusters[1]
        assert replacement.home.folder == lab.home.folder / "aurora"
        assert replacement.db.find(f"CREATE DATABASE {name}")
        assert replacement.db.find("DROP") == []
    assert lab.removed == []
    provider.close()
    assert lab.removed == ["aurora"]
