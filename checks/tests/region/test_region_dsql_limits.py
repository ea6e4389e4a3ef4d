"""The limits of DSQL's tables and transactions, in its words (FACTS 10.11, 10.15), and its API's members."""

from __future__ import annotations

import inspect
import random
from base64 import b64encode

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api.dispatch import provider_method_name
from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
from aurora_lab.emulator.controlplane.dsql.request_rules import ALL_RULES
from support.live.dsql import DsqlCluster, delete_dsql_clusters
from support.live.region import LocalRegion

MANY = ", ".join(f"c{number} int" for number in range(256))
NINE = ", ".join(f"c{number}" for number in range(9))
LETTERS = b64encode(random.Random(1).randbytes(675_000)).decode()

pytestmark = pytest.mark.ci("the limits of DSQL", unless="aurora_lab/emulator/controlplane/dsql/")


@pytest.fixture
def cluster(region: LocalRegion) -> DsqlCluster:
    return DsqlCluster(region)


def test_limits_of_what_is_defined(cluster: DsqlCluster) -> None:
    most = MANY.rpartition(", ")[0]
    cluster.query(f"CREATE TABLE wide ({most})")
    columns = ("54011", "tables can have at most 255 columns")
    keys = ("54011", "more than 8 column keys in an index are not supported")
    for block in (False, True):
        assert cluster.expect_error(f"CREATE TABLE t ({MANY})", in_transaction=block) == columns
        assert (
            cluster.expect_error("ALTER TABLE wide ADD COLUMN one_more int", in_transaction=block) == columns
        )
        assert (
            cluster.expect_error(f"CREATE TABLE t ({most}, PRIMARY KEY ({NINE}))", in_transaction=block)
            == keys
        )
        assert cluster.expect_error(f"CREATE INDEX ASYNC nine ON wide ({NINE})", in_transaction=block) == keys
    cluster.query(f"CREATE INDEX ASYNC eight ON wide ({NINE.rpartition(',')[0]}) INCLUDE (c8)")


def test_limits_of_indexes_and_schemas(cluster: DsqlCluster) -> None:
    cluster.query(
        "CREATE TABLE busy (id int PRIMARY KEY, n int)",
        *(f"CREATE INDEX ASYNC i{number} ON busy (n)" for number in range(23)),
    )
    # The primary key's index is one of them.
    assert cluster.expect_error("CREATE INDEX ASYNC one_more ON busy (n)") == (
        "54000",
        "more than 24 indexes per table are not allowed",
    )
    names = [f"s{number}" for number in range(10)]
    cluster.query(*(f"CREATE SCHEMA {name}" for name in names))
    try:
        assert cluster.expect_error("CREATE SCHEMA one_more") == ("54000", "more than 10 schemas not allowed")
    finally:
        cluster.query(*(f"DROP SCHEMA {name}" for name in names))


@pytest.mark.parametrize("block", [False, True])
def test_limits_of_what_is_written(cluster: DsqlCluster, block: bool) -> None:
    cluster.query("CREATE TABLE note (id text PRIMARY KEY, body text, more bytea)")

    def refused(*rows: tuple[str, str]) -> tuple[str, str]:
        with cluster.connect(autocommit=not block) as connection:
            try:
                connection.cursor().executemany("INSERT INTO note VALUES (%s, %s)", rows)
                connection.commit()
            except psycopg.Error as error:
                connection.rollback()
                return error.sqlstate or "", str(error).splitlines()[0]
        return "", ""

    assert refused(("k" * 1024, "")) == ("", "")
    assert refused((LETTERS[:1025], "")) == ("54000", "key size too large")
    assert refused(("a", "x" * (2**20 + 1))) == ("54000", "maximum column size exceeded")
    large = [(str(number), LETTERS) for number in range(12)]
    assert refused(*large[:11]) == ("", "")
    if block:
        assert refused(*((f"more {key}", body) for key, body in large)) == (
            "54000",
            "transaction size limit 10mb exceeded",
        )
    assert cluster.query("SELECT count(*) FROM note") == [(12,)]


def test_ten_mebibytes_are_the_largest_statement(cluster: DsqlCluster) -> None:
    cluster.query("CREATE TABLE note (id int PRIMARY KEY, body text, more bytea)")
    fill = "INSERT INTO note SELECT n, repeat('{}', {}) FROM generate_series(1, 12) n"
    for letters, times in (("x", 900_000), ("0123456789", 90_000)):
        assert cluster.expect_error(fill.format(letters, times)) == (
            "54000",
            "transaction size limit 10mb exceeded",
        )
    # Bytes count as what they are, not as they are written.
    cluster.query(
        "INSERT INTO note SELECT n, '', decode(repeat('00', 1000000), 'hex') FROM generate_series(1, 10) n"
    )
    assert cluster.expect_error("UPDATE note SET body = repeat('x', 100000)")[0] == "54000"
    assert cluster.query("SELECT max(length(body)) FROM note") == [(0,)]


def test_psql_shows_nothing_of_how_it_is_measured(cluster: DsqlCluster) -> None:
    cluster.query("CREATE TABLE note (id int PRIMARY KEY)")
    shown = "SELECT count(*) FROM pg_trigger WHERE tgrelid = 'note'::regclass AND NOT tgisinternal"
    assert cluster.query(shown) == [(0,)]


def test_somebody_has_decided_on_every_member_of_a_request() -> None:
    assert {table.operation: table.find_mismatches() for table in ALL_RULES if table.find_mismatches()} == {}
    methods = {name for name, _ in inspect.getmembers(DsqlProvider, inspect.isfunction) if name[0] != "_"}
    assert {provider_method_name(table.operation) for table in ALL_RULES} == methods


def test_what_the_api_cannot_do_is_refused_by_name(region: LocalRegion) -> None:
    delete_dsql_clusters(region)
    api = region.boto_client("dsql")
    with pytest.raises(ClientError, match="policy is not offered by this local region"):
        api.create_cluster(policy="{}")
    with pytest.raises(ClientError, match="kmsEncryptionKey"):
        api.create_cluster(kmsEncryptionKey="alias/mine")
    assert api.list_clusters()["clusters"] == []
    made = api.create_cluster(kmsEncryptionKey="AWS_OWNED_KMS_KEY", metricGroups=[])
    identifier = made["identifier"]
    api.get_waiter("cluster_active").wait(identifier=identifier)
    # Right after each other, and each again with its client token, as a client does that got no answer.
    for _ in range(2):
        api.update_cluster(identifier=identifier, deletionProtectionEnabled=False, clientToken="one")
    for _ in range(2):
        assert api.delete_cluster(identifier=identifier, clientToken="two")["status"] == "DELETING"
    api.get_waiter("cluster_not_exists").wait(identifier=identifier)
