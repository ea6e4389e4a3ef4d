"""Aurora DSQL with real clients: commit conflicts, limits, unsupported SQL, auth tokens and restarts."""

import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest
from botocore.exceptions import ClientError
from psycopg.errors import SerializationFailure

from aurora_lab.course.region_view import RegionView, SqlError
from support.commands import run_command
from support.live.dsql import DsqlCluster, delete_dsql_clusters
from support.live.region import LocalRegion, eventually

pytestmark = pytest.mark.extended

ACCOUNTS_SQL = (
    "CREATE TABLE account (id int PRIMARY KEY, name text UNIQUE, balance int NOT NULL CHECK (balance >= 0))",
    "INSERT INTO account VALUES (1, 'ann', 100), (2, 'bob', 100)",
)

UNSUPPORTED_STATEMENTS = {
    "TRUNCATE account": "Truncate",
    "SAVEPOINT s": "SAVEPOINT",
    "CREATE TEMP TABLE t (id int)": "TEMP",
    "CREATE EXTENSION hstore": "CreateExtension",
    "CREATE TRIGGER t BEFORE INSERT ON account EXECUTE FUNCTION f()": "CREATE TRIGGER",
    "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'": "plpgsql",
    "CREATE TYPE mood AS ENUM ('good')": "CREATE TYPE",
    "CREATE INDEX i ON account (balance)": "CREATE INDEX ASYNC",
    "BEGIN ISOLATION LEVEL SERIALIZABLE": "SERIALIZABLE",
    "SELECT * FROM account FOR SHARE": "locking clauses other than FOR UPDATE",
    "CREATE SEQUENCE s": "CACHE",
    "CREATE STATISTICS s ON id, balance FROM account": "not implemented by this local",
    "ALTER SYSTEM RESET ALL": "not implemented by this local",
    "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'DELETE FROM account'": "A function that writes",
}


@pytest.fixture
def cluster(region: LocalRegion) -> DsqlCluster:
    cluster = DsqlCluster(region)
    cluster.query(*ACCOUNTS_SQL)
    return cluster


@pytest.mark.parametrize("first", [0, 1])
def test_conflicting_updates_do_not_block_and_second_commit_fails(cluster: DsqlCluster, first: int) -> None:
    with cluster.connect() as ann, cluster.connect() as bob:
        both = (ann, bob)
        for number, connection in enumerate(both):
            # With row locks, the second update would block forever.
            connection.execute("UPDATE account SET balance = balance + %s WHERE id = 1", [number + 1])
        balances = [
            connection.execute("SELECT balance FROM account WHERE id = 1").fetchone() for connection in both
        ]
        assert balances == [(101,), (102,)]
        assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(100,)]
        both[first].commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            both[1 - first].commit()
        # The connection is still usable, and the retry succeeds.
        both[1 - first].execute("UPDATE account SET balance = balance + 10 WHERE id = 1")
        both[1 - first].commit()
    assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(111 + first,)]


def test_transaction_reads_snapshot_from_begin_and_concurrent_insert_conflicts(cluster: DsqlCluster) -> None:
    with cluster.connect(autocommit=True) as reader:
        reader.execute("BEGIN")
        cluster.query("UPDATE account SET balance = 7 WHERE id = 1", "DELETE FROM account WHERE id = 2")
        assert reader.execute("SELECT balance FROM account ORDER BY id").fetchall() == [(100,), (100,)]
        # Reads never conflict. Inserting a key that another session has inserted since BEGIN does.
        reader.execute("COMMIT")
        reader.execute("BEGIN")
        cluster.query("INSERT INTO account VALUES (3, 'cy', 1)")
        reader.execute("INSERT INTO account VALUES (3, 'dee', 1)")
        with pytest.raises(SerializationFailure, match="OC000"):
            reader.execute("COMMIT")


@pytest.mark.parametrize("lock", ["", " FOR UPDATE"])
def test_write_skew_is_prevented_only_by_select_for_update(cluster: DsqlCluster, lock: str) -> None:
    select = f"SELECT balance FROM account WHERE id = %s{lock}"
    with cluster.connect() as ann, cluster.connect() as bob:
        for number, connection in ((1, ann), (2, bob)):
            assert connection.execute(select.encode(), [3 - number]).fetchone() == (100,)
            connection.execute("UPDATE account SET balance = 0 WHERE id = %s", [number])
        ann.commit()
        if lock:
            with pytest.raises(SerializationFailure, match="OC000"):
                bob.commit()
        else:
            bob.commit()
    assert cluster.query("SELECT sum(balance) FROM account") == [(100 if lock else 0,)]


def test_for_update_checks_exactly_the_rows_that_any_query_returns(cluster: DsqlCluster) -> None:
    cluster.query(
        "INSERT INTO account VALUES (3, 'cy', 0)",
        "CREATE TABLE card (id int PRIMARY KEY, owner int, uses int)",
        "INSERT INTO card VALUES (1, 1, 0), (3, 3, 0)",
    )
    several = "SELECT * FROM account WHERE balance > 0 FOR UPDATE"
    join = "SELECT * FROM account a JOIN public.card ON owner = a.id WHERE balance > 0 FOR UPDATE"
    rename, use = "UPDATE account SET name = name || '.' WHERE id = ", "UPDATE card SET uses = 1 WHERE id = "
    expected = {
        (several, f"{rename}2"): "conflict",
        (several, f"{rename}3"): "committed",
        (f"SELECT count(*) FROM ({several}) AS funded", f"{rename}1"): "conflict",
        (join, f"{use}1"): "conflict",
        (join, f"{use}3"): "committed",
        (f"{join} OF a", f"{use}1"): "committed",
    }
    outcomes = {}
    with cluster.connect() as reader:
        for query, change in expected:
            reader.execute(query.encode())
            cluster.query(change)  # With row locks, this would block forever.
            try:
                reader.commit()
                outcomes[query, change] = "committed"
            except SerializationFailure:
                outcomes[query, change] = "conflict"
    assert outcomes == expected


@pytest.mark.slow
def test_concurrent_random_transfers_match_serial_execution(cluster: DsqlCluster) -> None:
    account_count, clients, transfers = 6, 6, 20
    cluster.query(
        "DELETE FROM account",
        f"INSERT INTO account SELECT n, n, 50 FROM generate_series(1, {account_count}) n",
        "CREATE TABLE entry (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), source int, target int, amount int)",
    )

    def run_client(seed: int) -> list[tuple[int, int, int]]:
        rng, done = random.Random(seed), []
        with cluster.connect() as connection:
            while len(done) < transfers:
                source, target = rng.sample(range(1, account_count + 1), 2)
                amount = rng.randint(1, 9)
                try:
                    _transfer(connection, source, target, amount)
                except SerializationFailure, psycopg.errors.CheckViolation:
                    connection.rollback()
                else:
                    done.append((source, target, amount))
        return done

    with ThreadPoolExecutor(clients) as pool:
        confirmed = [transfer for done in pool.map(run_client, range(clients)) for transfer in done]
    # Compute the expected balances by applying the same transfers one after another. Their order doesn't matter.
    balances = dict.fromkeys(range(1, account_count + 1), 50)
    for source, target, amount in confirmed:
        balances[source] -= amount
        balances[target] += amount
    assert dict(cluster.query("SELECT id, balance FROM account")) == balances
    assert sorted(cluster.query("SELECT source, target, amount FROM entry")) == sorted(confirmed)


def _transfer(connection: psycopg.Connection[Any], source: int, target: int, amount: int) -> None:
    for account, change in ((source, -amount), (target, amount)):
        connection.execute("UPDATE account SET balance = balance + %s WHERE id = %s", [change, account])
    connection.execute(
        "INSERT INTO entry (source, target, amount) VALUES (%s, %s, %s)", [source, target, amount]
    )
    connection.commit()


def test_ddl_does_not_block_and_fails_concurrent_transactions_with_oc001(cluster: DsqlCluster) -> None:
    with cluster.connect() as reader, cluster.connect() as writer, cluster.connect() as other:
        reader.execute("SELECT * FROM account")
        writer.execute("UPDATE account SET balance = 0")
        other.execute("SELECT 1")
        cluster.query("ALTER TABLE account ADD COLUMN city text")
        with pytest.raises(SerializationFailure, match="OC001"):
            reader.execute("SELECT * FROM account")
        with pytest.raises(SerializationFailure, match="OC001"):
            writer.commit()
        other.commit()
        assert writer.execute("SELECT balance, city FROM account WHERE id = 1").fetchone() == (100, None)
        writer.commit()
        # Uncommitted DDL blocks no other session either.
        other.execute("ALTER TABLE account DROP COLUMN city")
        cluster.query("UPDATE account SET city = 'Ulm'")
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="COMMIT first"):
            other.execute("SELECT * FROM account")
        other.rollback()
        other.execute("CREATE INDEX ASYNC cities ON account (city)")
        assert cluster.query("SELECT city FROM account WHERE id = 1") == [("Ulm",)]
        other.commit()
        newest = "SELECT object_name FROM sys.jobs ORDER BY start_time DESC LIMIT 1"
        assert cluster.query(newest) == [("public.cities",)]


def test_upsert_update_and_copy_in_transaction_behave_as_in_postgresql(cluster: DsqlCluster) -> None:
    """With and without prepared statements, and with schema-qualified names."""
    cluster.query(
        "CREATE TABLE note (id bigint GENERATED BY DEFAULT AS IDENTITY (CACHE 1) PRIMARY KEY, body text)"
    )
    for prepared in (None, 0):
        with cluster.connect(prepare_threshold=prepared) as connection:
            for _ in range(2):
                run = connection.execute
                upsert = (
                    "INSERT INTO public.account VALUES (%s, 'ann', 5) ON CONFLICT (name) "
                    "DO UPDATE SET balance = account.balance + excluded.balance RETURNING id, balance"
                )
                before = run("SELECT balance FROM public.account WHERE id = %s", [1]).fetchone()
                assert before is not None
                assert run(upsert, [9]).fetchone() == (1, before[0] + 5)
                assert run("SELECT balance FROM public.account WHERE id = %s", [1]).fetchone() == (
                    before[0] + 5,
                )
                # Swap unique values: the order in which rows are written must not matter.
                for name, number in (("x", 1), ("ann", 2), ("bob", 1), ("ann", 1)):
                    run("UPDATE account SET name = name || 'y' WHERE name = %s AND id <> %s", [name, number])
                    run("UPDATE account SET name = %s WHERE id = %s", [name, number])
                run("INSERT INTO note (body) SELECT name FROM account")
                with connection.cursor().copy("COPY note (body) FROM STDIN") as copy:
                    copy.write_row(["copied"])
                connection.commit()
    assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(120,)]
    assert cluster.query("SELECT count(*), count(DISTINCT id) FROM note") == [(12, 12)]


def test_views_functions_and_foreign_keys_see_transactions_own_writes(cluster: DsqlCluster) -> None:
    cluster.query(
        "CREATE TABLE card (id bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY, "
        "owner int NOT NULL REFERENCES account ON DELETE CASCADE, code text)",
        "CREATE VIEW owned AS SELECT card.id, name, code FROM card JOIN account ON owner = account.id",
        "CREATE VIEW counted AS SELECT name, count(*) AS cards FROM owned GROUP BY name",
        "CREATE FUNCTION cards() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM card'",
        "INSERT INTO card (owner, code) VALUES (1, 'a'), (2, 'b')",
    )
    for invalid_sql, sqlstate in (
        ("INSERT INTO card (owner) VALUES (9)", "23503"),
        ("INSERT INTO card VALUES (9, 1)", "428C9"),
    ):
        assert (
            cluster.expect_error(invalid_sql)[0]
            == cluster.expect_error(invalid_sql, in_transaction=True)[0]
            == sqlstate
        )
    with cluster.connect() as connection:
        connection.execute("INSERT INTO card (owner, code) VALUES (1, 'c')")
        for view in ("counted", "public.counted"):
            rows = connection.execute(f"SELECT * FROM {view} ORDER BY name".encode()).fetchall()
            assert rows == [("ann", 2), ("bob", 1)]
        # Updating a referenced row keeps the rows that refer to it. Deleting one cascades.
        connection.execute("UPDATE account SET balance = 1 WHERE id = 1")
        connection.execute("DELETE FROM account WHERE id = 2")
        assert connection.execute("SELECT cards()").fetchone() == (2,)
        connection.commit()
    assert cluster.query("SELECT name, code FROM owned ORDER BY code") == [("ann", "a"), ("ann", "c")]
    with cluster.connect() as inserter, cluster.connect() as deleter:
        inserter.execute("INSERT INTO card (owner) VALUES (1)")
        deleter.execute("DELETE FROM account WHERE id = 1")
        inserter.commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            deleter.commit()


def test_transaction_is_limited_to_3000_rows_and_one_ddl_statement(cluster: DsqlCluster) -> None:
    insert_sql = "INSERT INTO account SELECT n, n, 1 FROM generate_series(10, {}) n"
    for in_transaction in (False, True):
        assert cluster.expect_error(insert_sql.format(3010), in_transaction=in_transaction) == (
            "54000",
            "transaction row limit exceeded",
        )
    assert cluster.query("SELECT count(*) FROM account") == [(2,)]
    cluster.query(insert_sql.format(3009))
    assert cluster.query("SELECT count(*) FROM account") == [(3002,)]
    create_sql = "CREATE TABLE t{} (id int PRIMARY KEY)"
    for statements in (
        [create_sql.format(1), create_sql.format(2)],
        [create_sql.format(1), "DELETE FROM account"],
    ):
        sqlstate, message = cluster.expect_error(*statements, in_transaction=True)
        assert (sqlstate, "in a transaction" in message or "same transaction" in message) == ("0A000", True)
    assert cluster.query("SELECT to_regclass('t1')") == [(None,)]


def test_transaction_older_than_five_minutes_is_aborted(fast_clock_region: LocalRegion) -> None:
    cluster = DsqlCluster(fast_clock_region)
    cluster.query(*ACCOUNTS_SQL)
    with cluster.connect() as connection:
        connection.execute("UPDATE account SET balance = 0")

        def error_message() -> str:
            try:
                connection.execute("SELECT 1")
            except psycopg.Error as error:
                return str(error)
            return ""

        message = eventually(error_message, "the transaction is too old")
        assert message == "transaction age limit of 300s exceeded"
    assert cluster.query("SELECT sum(balance) FROM account") == [(200,)]


def test_unsupported_statement_is_rejected_with_feature_name(cluster: DsqlCluster) -> None:
    errors = {statement: cluster.expect_error(statement) for statement in UNSUPPORTED_STATEMENTS}
    assert {state for state, _ in errors.values()} == {"0A000"}
    assert [
        statement
        for statement, (_, message) in errors.items()
        if UNSUPPORTED_STATEMENTS[statement] not in message
    ] == []


def test_create_index_async_returns_completed_job(cluster: DsqlCluster) -> None:
    ((job,),) = cluster.query("CREATE INDEX ASYNC richest ON account (balance)")
    assert cluster.query(f"SELECT status, object_name FROM sys.jobs WHERE job_id = '{job}'") == [
        ("completed", "public.richest")
    ]
    cluster.query(f"CALL sys.wait_for_job('{job}')")


def test_sigv4_verification_rejects_wrong_action_cluster_expiry_or_signature(cluster: DsqlCluster) -> None:
    region, api = cluster.region, cluster.api
    name = region.info.region
    short_lived = cluster.auth_token(ExpiresIn=1)
    expires_at = time.time() + 2  # A token's timestamp has only whole seconds.
    eventually(lambda: time.time() > expires_at, "the token expires")
    invalid_tokens = {
        api.generate_db_connect_auth_token(cluster.host, name): "DbConnectAdmin",
        api.generate_db_connect_admin_auth_token(f"x{cluster.host}", name): "not for this cluster",
        short_lived: "expired",
        cluster.auth_token().replace("X-Amz-Expires=900", "X-Amz-Expires=901"): "signature",
        "correct-horse-9": "not an authentication token",
    }
    for token, reason in invalid_tokens.items():
        message = region.connection_error(cluster.host, user="admin", password=token)
        assert "unable to accept connection, access denied" in message
        assert reason in message


def test_sigv4_verification_accepts_token_parameters_in_any_order(cluster: DsqlCluster) -> None:
    """The AWS SDKs for Go and JavaScript sort a token's parameters, so the signature is not the last one."""
    address, _, query = cluster.auth_token().partition("?")
    for order in (sorted, lambda items: sorted(items, reverse=True)):
        token = f"{address}?{'&'.join(order(query.split('&')))}"
        assert cluster.query("SELECT 1", password=token) == [(1,)]


@pytest.mark.slow
def test_aws_cli_psql_and_psql_command_work_with_dsql_cluster(cluster: DsqlCluster) -> None:
    environment = cluster.region.environment()

    def run(*command: str) -> str:
        result = run_command(command, env=environment)
        assert result.returncode == 0, result.stderr
        return result.stdout.strip()

    aws = (sys.executable, "-m", "awscli", "dsql")
    assert cluster.host in run(*aws, "get-cluster", "--identifier", cluster.identifier)
    change = "BEGIN; UPDATE account SET balance = 1; COMMIT; SELECT sum(balance) FROM account"
    psql = ("psql", "-h", cluster.host, "-U", "admin", "-d", "postgres", "-XAtc")
    environment["PGPASSWORD"] = cluster.auth_token()
    assert run(*psql, change).endswith("2")
    # `aurora-lab psql` generates its own token.
    environment["PGPASSWORD"] = ""
    lab_psql = (sys.executable, "-m", "aurora_lab.cli", "psql", cluster.identifier, "--", "-XAtc")
    assert "balance|integer" in run(*lab_psql, "\\d account")


def test_api_creates_idempotently_tags_and_honors_deletion_protection(region: LocalRegion) -> None:
    delete_dsql_clusters(region)
    api = region.boto_client("dsql")
    created = api.create_cluster(tags={"Name": "bank"}, clientToken="once")
    identifier = created["identifier"]
    try:
        assert created["status"] == "CREATING"
        assert api.create_cluster(clientToken="once")["identifier"] == identifier
        api.get_waiter("cluster_active").wait(identifier=identifier)
        api.tag_resource(resourceArn=created["arn"], tags={"lesson": "11"})
        api.untag_resource(resourceArn=created["arn"], tagKeys=["Name"])
        assert api.list_tags_for_resource(resourceArn=created["arn"])["tags"] == {"lesson": "11"}
        assert api.get_cluster(identifier=identifier)["tags"] == {"lesson": "11"}
        with pytest.raises(ClientError) as caught:
            api.delete_cluster(identifier=identifier)
        assert caught.value.response["reason"] == "deletionProtectionEnabled"
        with pytest.raises(api.exceptions.ResourceNotFoundException):
            api.get_cluster(identifier="a" * 26)
    finally:
        delete_dsql_clusters(region)
    api.get_waiter("cluster_not_exists").wait(identifier=identifier)
    assert "Name or service not known" in region.connection_error(created["endpoint"], user="admin")


def test_region_view_reports_transaction_outcomes_and_queries_cluster(cluster: DsqlCluster) -> None:
    view = RegionView.from_home(cluster.region.home)
    with cluster.connect() as one, cluster.connect() as other:
        for connection in (one, other):
            connection.execute("SELECT * FROM account WHERE id = 2 FOR UPDATE")
            connection.execute("UPDATE account SET balance = 0 WHERE id = 1")
        one.commit()
        with pytest.raises(SerializationFailure):
            other.commit()
    won, lost = view.dsql_transactions(cluster.identifier)[-2:]
    assert (won["outcome"], lost["outcome"]) == ("committed", "OC000")
    assert (won["rows"], won["locked"], won["block"]) == (1, True, True)
    assert lost["began"] < won["ended"]
    assert view.dsql_clusters()[cluster.identifier]["status"] == "ACTIVE"
    assert view.query_dsql(cluster.identifier, "SELECT balance FROM account ORDER BY id") == [(0,), (100,)]
    with pytest.raises(SqlError):
        view.query_dsql(cluster.identifier, "SELECT nothing")


def test_killed_region_keeps_commits_and_discards_open_transaction(cluster: DsqlCluster) -> None:
    region = cluster.region
    cluster.query("UPDATE account SET balance = 42 WHERE id = 1")
    left_open = cluster.connect()
    left_open.execute("UPDATE account SET balance = 0")
    other = cluster.api.create_cluster()["identifier"]
    region.kill()
    left_open.close()
    region.start()
    api = region.boto_client("dsql")
    api.get_waiter("cluster_active").wait(identifier=other)
    api.update_cluster(identifier=other, deletionProtectionEnabled=False)
    api.get_waiter("cluster_active").wait(identifier=other)
    api.delete_cluster(identifier=other)
    api.get_waiter("cluster_not_exists").wait(identifier=other)
    eventually(lambda: _accepts_queries(cluster), "the cluster accepts queries")
    assert cluster.query("SELECT balance FROM account ORDER BY id") == [(42,), (100,)]


def _accepts_queries(cluster: DsqlCluster) -> bool:
    try:
        return bool(cluster.query("SELECT 1"))
    except psycopg.OperationalError:
        time.sleep(0.05)
        return False


def test_text_is_sorted_in_c_collation(cluster: DsqlCluster) -> None:
    rows = cluster.query("SELECT upper(x) FROM (VALUES ('apple'), ('Bread'), ('é')) AS word (x) ORDER BY x")
    assert rows == [("BREAD",), ("APPLE",), ("É",)]
