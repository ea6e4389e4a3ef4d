"""DSQL's limits on tables and transactions (FACTS 10.11, 10.15), and its unsupported API parameters."""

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

TOO_MANY_COLUMNS = ", ".join(f"c{number} int" for number in range(256))
NINE_COLUMNS = ", ".join(f"c{number}" for number in range(9))
RANDOM_TEXT = b64encode(random.Random(1).randbytes(675_000)).decode()

pytestmark = pytest.mark.slow


@pytest.fixture
def cluster(region: LocalRegion) -> DsqlCluster:
    return DsqlCluster(region)


def test_more_than_255_columns_or_8_key_columns_are_rejected(cluster: DsqlCluster) -> None:
    max_columns = TOO_MANY_COLUMNS.rpartition(", ")[0]
    cluster.query(f"CREATE TABLE wide ({max_columns})")
    column_error = ("54011", "tables can have at most 255 columns")
    key_error = ("54011", "more than 8 column keys in an index are not supported")
    for in_transaction in (False, True):
        assert (
            cluster.expect_error(f"CREATE TABLE t ({TOO_MANY_COLUMNS})", in_transaction=in_transaction)
            == column_error
        )
        assert (
            cluster.expect_error("ALTER TABLE wide ADD COLUMN one_more int", in_transaction=in_transaction)
            == column_error
        )
        assert (
            cluster.expect_error(
                f"CREATE TABLE t ({max_columns}, PRIMARY KEY ({NINE_COLUMNS}))", in_transaction=in_transaction
            )
            == key_error
        )
        assert (
            cluster.expect_error(
                f"CREATE INDEX ASYNC nine ON wide ({NINE_COLUMNS})", in_transaction=in_transaction
            )
            == key_error
        )
    cluster.query(f"CREATE INDEX ASYNC eight ON wide ({NINE_COLUMNS.rpartition(',')[0]}) INCLUDE (c8)")


def test_columns_and_keys_have_only_supported_types(cluster: DsqlCluster) -> None:
    cluster.query(
        'CREATE TABLE t ("Id" int PRIMARY KEY, a inet, b bytea, c varchar(65535), d jsonb)',
        "CREATE INDEX ASYNC ON t (a) INCLUDE (b)",
    )
    for in_transaction in (False, True):
        for sql, message in (
            ("CREATE TABLE u (v money)", "datatype money not supported"),
            ("CREATE TABLE u (v varbit(8))", "datatype bit varying not supported"),
            ("ALTER TABLE t ADD v text[]", "datatype text[] not supported"),
            ("CREATE TABLE u (v interval PRIMARY KEY)", "datatype interval is not supported in a key"),
            ("CREATE INDEX ASYNC ON t ((d -> 'k'))", "datatype jsonb is not supported in a key"),
            ("CREATE TABLE u (v int GENERATED ALWAYS AS IDENTITY (CACHE 1))", "type must be bigint"),
            ('ALTER TABLE IF EXISTS public.t DROP a, DROP COLUMN "Id"', "cannot drop primary key column Id"),
        ):
            sqlstate, found = cluster.expect_error(sql, in_transaction=in_transaction)
            assert (sqlstate, found[-len(message) :]) == ("0A000", message)
    assert cluster.expect_error("CREATE TABLE u (v varchar(65536))")[0] == "54000"
    cluster.query("ALTER TABLE t DROP a")


def test_validation_is_a_job_that_fails_on_a_violating_row(cluster: DsqlCluster) -> None:
    cluster.query(
        "CREATE TABLE t (id int PRIMARY KEY)",
        "INSERT INTO t VALUES (0)",
        "ALTER TABLE t ADD CONSTRAINT positive CHECK (id > 0) NOT VALID",
    )
    for status in ("failed", "completed"):
        ((job,),) = cluster.query("ALTER TABLE ASYNC t VALIDATE CONSTRAINT positive")
        assert cluster.query(f"SELECT status FROM sys.jobs WHERE job_id = '{job}'") == [(status,)]
        cluster.query("DELETE FROM t")


def test_failed_transaction_reports_that_before_an_unsupported_statement(cluster: DsqlCluster) -> None:
    with cluster.connect() as connection:
        for error in (psycopg.errors.FeatureNotSupported, psycopg.errors.InFailedSqlTransaction):
            with pytest.raises(error):
                connection.execute("TRUNCATE t")


def test_more_than_24_indexes_or_10_schemas_are_rejected(cluster: DsqlCluster) -> None:
    cluster.query(
        "CREATE TABLE busy (id int PRIMARY KEY, n int)",
        *(f"CREATE INDEX ASYNC i{number} ON busy (n)" for number in range(23)),
    )
    # The primary key's index counts toward the limit of 24.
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


@pytest.mark.parametrize("in_transaction", [False, True])
def test_oversized_key_column_or_transaction_is_rejected(cluster: DsqlCluster, in_transaction: bool) -> None:
    cluster.query("CREATE TABLE note (id text PRIMARY KEY, body text, more bytea)")

    def insert_error(*rows: tuple[str, str]) -> tuple[str, str]:
        with cluster.connect(autocommit=not in_transaction) as connection:
            try:
                connection.cursor().executemany("INSERT INTO note VALUES (%s, %s)", rows)
                connection.commit()
            except psycopg.Error as error:
                connection.rollback()
                return error.sqlstate or "", str(error).splitlines()[0]
        return "", ""

    assert insert_error(("k" * 1024, "")) == ("", "")
    assert insert_error((RANDOM_TEXT[:1025], "")) == ("54000", "key size too large")
    assert insert_error(("a", "x" * (2**20 + 1))) == ("54000", "maximum column size exceeded")
    large = [(str(number), RANDOM_TEXT) for number in range(12)]
    assert insert_error(*large[:11]) == ("", "")
    if in_transaction:
        assert insert_error(*((f"more {key}", body) for key, body in large)) == (
            "54000",
            "transaction size limit 10mb exceeded",
        )
    assert cluster.query("SELECT count(*) FROM note") == [(12,)]


def test_statement_writing_more_than_10_mib_is_rejected(cluster: DsqlCluster) -> None:
    cluster.query("CREATE TABLE note (id int PRIMARY KEY, body text, more bytea)")
    fill = "INSERT INTO note SELECT n, repeat('{}', {}) FROM generate_series(1, 12) n"
    for letters, times in (("x", 900_000), ("0123456789", 90_000)):
        assert cluster.expect_error(fill.format(letters, times)) == (
            "54000",
            "transaction size limit 10mb exceeded",
        )
    # A bytea value counts with its binary size, not with the length of its hex form.
    cluster.query(
        "INSERT INTO note SELECT n, '', decode(repeat('00', 1000000), 'hex') FROM generate_series(1, 10) n"
    )
    assert cluster.expect_error("UPDATE note SET body = repeat('x', 100000)")[0] == "54000"
    assert cluster.query("SELECT max(length(body)) FROM note") == [(0,)]


def test_limit_enforcement_adds_no_visible_trigger(cluster: DsqlCluster) -> None:
    cluster.query("CREATE TABLE note (id int PRIMARY KEY)")
    triggers_sql = "SELECT count(*) FROM pg_trigger WHERE tgrelid = 'note'::regclass AND NOT tgisinternal"
    assert cluster.query(triggers_sql) == [(0,)]


def test_request_rules_cover_every_action_and_parameter() -> None:
    methods = {name for name, _ in inspect.getmembers(DsqlProvider, inspect.isfunction) if name[0] != "_"}
    assert {provider_method_name(table.operation) for table in ALL_RULES} == methods


def test_api_rejects_unsupported_parameters_and_accepts_retried_requests(region: LocalRegion) -> None:
    delete_dsql_clusters(region)
    api = region.boto_client("dsql")
    with pytest.raises(ClientError, match="policy is not offered by this local region"):
        api.create_cluster(policy="{}")
    with pytest.raises(ClientError, match="kmsEncryptionKey"):
        api.create_cluster(kmsEncryptionKey="alias/mine")
    assert api.list_clusters()["clusters"] == []
    created = api.create_cluster(kmsEncryptionKey="AWS_OWNED_KMS_KEY", metricGroups=[])
    identifier = created["identifier"]
    api.get_waiter("cluster_active").wait(identifier=identifier)
    # Repeat each request with its client token, as a client does that got no response.
    for _ in range(2):
        api.update_cluster(identifier=identifier, deletionProtectionEnabled=False, clientToken="one")
    for _ in range(2):
        assert api.delete_cluster(identifier=identifier, clientToken="two")["status"] == "DELETING"
    api.get_waiter("cluster_not_exists").wait(identifier=identifier)
