"""Aurora DSQL by its real clients: conflicts at COMMIT, limits, refusals, tokens, and what a kill leaves."""

from __future__ import annotations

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

ACCOUNTS = (
    "CREATE TABLE account (id int PRIMARY KEY, name text UNIQUE, balance int NOT NULL CHECK (balance >= 0))",
    "INSERT INTO account VALUES (1, 'ann', 100), (2, 'bob', 100)",
)


@pytest.fixture
def cluster(region: LocalRegion) -> DsqlCluster:
    made = DsqlCluster(region)
    made.query(*ACCOUNTS)
    return made


@pytest.mark.parametrize("first", [0, 1])
def test_the_first_commit_wins_and_nobody_waits(cluster: DsqlCluster, first: int) -> None:
    with cluster.connect() as ann, cluster.connect() as bob:
        both = (ann, bob)
        for number, each in enumerate(both):
            # A lock would hold the second one up here, for ever.
            each.execute("UPDATE account SET balance = balance + %s WHERE id = 1", [number + 1])
        seen = [each.execute("SELECT balance FROM account WHERE id = 1").fetchone() for each in both]
        assert seen == [(101,), (102,)]
        assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(100,)]
        both[first].commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            both[1 - first].commit()
        # The connection goes on, and the retry succeeds.
        both[1 - first].execute("UPDATE account SET balance = balance + 10 WHERE id = 1")
        both[1 - first].commit()
    assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(111 + first,)]


def test_a_transaction_sees_what_was_there_at_begin(cluster: DsqlCluster) -> None:
    with cluster.connect(autocommit=True) as reader:
        reader.execute("BEGIN")
        cluster.query("UPDATE account SET balance = 7 WHERE id = 1", "DELETE FROM account WHERE id = 2")
        assert reader.execute("SELECT balance FROM account ORDER BY id").fetchall() == [(100,), (100,)]
        # Reads never conflict, and what somebody else has deleted meanwhile does.
        reader.execute("COMMIT")
        reader.execute("BEGIN")
        cluster.query("INSERT INTO account VALUES (3, 'cy', 1)")
        reader.execute("INSERT INTO account VALUES (3, 'dee', 1)")
        with pytest.raises(SerializationFailure, match="OC000"):
            reader.execute("COMMIT")


@pytest.mark.parametrize("lock", ["", " FOR UPDATE"])
def test_write_skew_needs_for_update(cluster: DsqlCluster, lock: str) -> None:
    question = f"SELECT balance FROM account WHERE id = %s{lock}"
    with cluster.connect() as ann, cluster.connect() as bob:
        for number, each in ((1, ann), (2, bob)):
            assert each.execute(question.encode(), [3 - number]).fetchone() == (100,)
            each.execute("UPDATE account SET balance = 0 WHERE id = %s", [number])
        ann.commit()
        if lock:
            with pytest.raises(SerializationFailure, match="OC000"):
                bob.commit()
        else:
            bob.commit()
    assert cluster.query("SELECT sum(balance) FROM account") == [(100 if lock else 0,)]


@pytest.mark.ci("random requests and transactions")
def test_random_transfers_lose_no_money(cluster: DsqlCluster) -> None:
    many, clients, transfers = 6, 6, 20
    cluster.query(
        "DELETE FROM account",
        f"INSERT INTO account SELECT n, n, 50 FROM generate_series(1, {many}) n",
        "CREATE TABLE entry (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), source int, target int, amount int)",
    )

    def client(seed: int) -> list[tuple[int, int, int]]:
        dice, done = random.Random(seed), []
        with cluster.connect() as connection:
            while len(done) < transfers:
                source, target = dice.sample(range(1, many + 1), 2)
                amount = dice.randint(1, 9)
                try:
                    _transfer(connection, source, target, amount)
                except (SerializationFailure, psycopg.errors.CheckViolation):
                    connection.rollback()
                else:
                    done.append((source, target, amount))
        return done

    with ThreadPoolExecutor(clients) as pool:
        confirmed = [each for done in pool.map(client, range(clients)) for each in done]
    # The oracle: the same transfers one after another, in any order.
    balances = dict.fromkeys(range(1, many + 1), 50)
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


def test_a_change_of_the_schema_waits_for_nobody(cluster: DsqlCluster) -> None:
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
        # Nor does anybody wait for one that is not committed yet.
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


def test_statements_in_a_block_work_as_postgresqls(cluster: DsqlCluster) -> None:
    """Each by both protocols, and with names that have their schema."""
    cluster.query(
        "CREATE TABLE note (id int GENERATED BY DEFAULT AS IDENTITY (CACHE 1) PRIMARY KEY, body text)"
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
                # Names change places: the order in which rows are written must not matter.
                for name, number in (("x", 1), ("ann", 2), ("bob", 1), ("ann", 1)):
                    run("UPDATE account SET name = name || 'y' WHERE name = %s AND id <> %s", [name, number])
                    run("UPDATE account SET name = %s WHERE id = %s", [name, number])
                run("INSERT INTO note (body) SELECT name FROM account")
                with connection.cursor().copy("COPY note (body) FROM STDIN") as copy:
                    copy.write_row(["copied"])
                connection.commit()
    assert cluster.query("SELECT balance FROM account WHERE id = 1") == [(120,)]
    assert cluster.query("SELECT count(*), count(DISTINCT id) FROM note") == [(12, 12)]


def test_a_block_sees_its_writes_in_all_that_hangs_on_a_table(cluster: DsqlCluster) -> None:
    """Views, foreign keys, functions and identities, as outside of a block."""
    cluster.query(
        "CREATE TABLE card (id int GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY, "
        "owner int NOT NULL REFERENCES account ON DELETE CASCADE, code text)",
        "CREATE VIEW owned AS SELECT card.id, name, code FROM card JOIN account ON owner = account.id",
        "CREATE VIEW counted AS SELECT name, count(*) AS cards FROM owned GROUP BY name",
        "CREATE FUNCTION cards() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM card'",
        "INSERT INTO card (owner, code) VALUES (1, 'a'), (2, 'b')",
    )
    for wrong, state in (
        ("INSERT INTO card (owner) VALUES (9)", "23503"),
        ("INSERT INTO card VALUES (9, 1)", "428C9"),
    ):
        assert cluster.expect_error(wrong)[0] == cluster.expect_error(wrong, in_transaction=True)[0] == state
    with cluster.connect() as connection:
        connection.execute("INSERT INTO card (owner, code) VALUES (1, 'c')")
        for view in ("counted", "public.counted"):
            rows = connection.execute(f"SELECT * FROM {view} ORDER BY name".encode()).fetchall()
            assert rows == [("ann", 2), ("bob", 1)]
        # What is referred to changes, and nothing that refers to it goes; what is removed takes its own along.
        connection.execute("UPDATE account SET balance = 1 WHERE id = 1")
        connection.execute("DELETE FROM account WHERE id = 2")
        assert connection.execute("SELECT cards()").fetchone() == (2,)
        connection.commit()
    assert cluster.query("SELECT name, code FROM owned ORDER BY code") == [("ann", "a"), ("ann", "c")]
    with cluster.connect() as giver, cluster.connect() as closer:
        giver.execute("INSERT INTO card (owner) VALUES (1)")
        closer.execute("DELETE FROM account WHERE id = 1")
        giver.commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            closer.commit()


def test_limits(cluster: DsqlCluster) -> None:
    many = "INSERT INTO account SELECT n, n, 1 FROM generate_series(10, {}) n"
    for block in (False, True):
        assert cluster.expect_error(many.format(3010), in_transaction=block) == (
            "54000",
            "transaction row limit exceeded",
        )
    assert cluster.query("SELECT count(*) FROM account") == [(2,)]
    cluster.query(many.format(3009))
    assert cluster.query("SELECT count(*) FROM account") == [(3002,)]
    define = "CREATE TABLE t{} (id int PRIMARY KEY)"
    for statements in ([define.format(1), define.format(2)], [define.format(1), "DELETE FROM account"]):
        state, message = cluster.expect_error(*statements, in_transaction=True)
        assert (state, "in a transaction" in message or "same transaction" in message) == ("0A000", True)
    assert cluster.query("SELECT to_regclass('t1')") == [(None,)]


def test_five_minutes_are_the_longest_transaction(fast_clock_region: LocalRegion) -> None:
    cluster = DsqlCluster(fast_clock_region)
    cluster.query(*ACCOUNTS)
    with cluster.connect() as connection:
        connection.execute("UPDATE account SET balance = 0")

        def refused() -> str:
            try:
                connection.execute("SELECT 1")
            except psycopg.Error as error:
                return str(error)
            return ""

        message = eventually(refused, "the transaction is too old")
        assert message == "transaction age limit of 300s exceeded"
    assert cluster.query("SELECT sum(balance) FROM account") == [(200,)]


LACKS = {
    "TRUNCATE account": "Truncate",
    "SAVEPOINT s": "SAVEPOINT",
    "CREATE TEMP TABLE t (id int)": "TEMP",
    "CREATE EXTENSION hstore": "CreateExtension",
    "CREATE TRIGGER t BEFORE INSERT ON account EXECUTE FUNCTION f()": "CREATE TRIGGER",
    "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'": "plpgsql",
    "CREATE TYPE mood AS ENUM ('good')": "CREATE TYPE",
    "CREATE INDEX i ON account (balance)": "CREATE INDEX ASYNC",
    "BEGIN ISOLATION LEVEL SERIALIZABLE": "SERIALIZABLE",
    "SELECT * FROM account WHERE id > 1 FOR UPDATE": "equality predicates on the key",
    "CREATE SEQUENCE s": "CACHE",
    "CREATE STATISTICS s ON id, balance FROM account": "not implemented by this local",
    "ALTER SYSTEM RESET ALL": "not implemented by this local",
    "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'DELETE FROM account'": "A function that writes",
}


def test_what_dsql_lacks_is_refused_by_name(cluster: DsqlCluster) -> None:
    said = {statement: cluster.expect_error(statement) for statement in LACKS}
    assert {state for state, _ in said.values()} == {"0A000"}
    assert [statement for statement, (_, message) in said.items() if LACKS[statement] not in message] == []


def test_an_index_is_a_job(cluster: DsqlCluster) -> None:
    ((job,),) = cluster.query("CREATE INDEX ASYNC richest ON account (balance)")
    assert cluster.query(f"SELECT status, object_name FROM sys.jobs WHERE job_id = '{job}'") == [
        ("completed", "public.richest")
    ]
    cluster.query(f"CALL sys.wait_for_job('{job}')")


def test_a_token_is_for_one_cluster_one_action_and_its_time(cluster: DsqlCluster) -> None:
    region, api = cluster.region, cluster.api
    name = region.info.region
    wrong = {
        api.generate_db_connect_auth_token(cluster.host, name): "DbConnectAdmin",
        api.generate_db_connect_admin_auth_token(f"x{cluster.host}", name): "not for this cluster",
        cluster.auth_token(ExpiresIn=-1): "expired",
        cluster.auth_token().replace("X-Amz-Expires=900", "X-Amz-Expires=901"): "signature",
        "correct-horse-9": "no authentication token",
    }
    for token, why in wrong.items():
        said = region.connection_error(cluster.host, user="admin", password=token)
        assert "unable to accept connection, access denied" in said
        assert why in said


def test_the_order_in_a_token_means_nothing(cluster: DsqlCluster) -> None:
    """Go and JavaScript sort the parameters, so that the signature is not the last one."""
    address, _, query = cluster.auth_token().partition("?")
    for order in (sorted, lambda items: sorted(items, reverse=True)):
        token = f"{address}?{'&'.join(order(query.split('&')))}"
        assert cluster.query("SELECT 1", password=token) == [(1,)]


def test_psql_and_the_aws_cli(cluster: DsqlCluster) -> None:
    environment = cluster.region.environment()

    def run(*command: str) -> str:
        done = run_command(command, env=environment)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    aws = (sys.executable, "-m", "awscli", "dsql")
    assert cluster.host in run(*aws, "get-cluster", "--identifier", cluster.identifier)
    change = "BEGIN; UPDATE account SET balance = 1; COMMIT; SELECT sum(balance) FROM account"
    psql = ("psql", "-h", cluster.host, "-U", "admin", "-d", "postgres", "-XAtc")
    environment["PGPASSWORD"] = cluster.auth_token()
    assert run(*psql, change).endswith("2")
    # It makes a token by itself.
    environment["PGPASSWORD"] = ""
    ours = (sys.executable, "-m", "aurora_lab.cli", "psql", cluster.identifier, "--", "-XAtc")
    assert "balance|integer" in run(*ours, "\\d account")


def test_the_api(region: LocalRegion) -> None:
    delete_dsql_clusters(region)
    api = region.boto_client("dsql")
    made = api.create_cluster(tags={"Name": "bank"}, clientToken="once")
    identifier = made["identifier"]
    try:
        assert made["status"] == "CREATING"
        assert api.create_cluster(clientToken="once")["identifier"] == identifier
        api.get_waiter("cluster_active").wait(identifier=identifier)
        api.tag_resource(resourceArn=made["arn"], tags={"lesson": "11"})
        api.untag_resource(resourceArn=made["arn"], tagKeys=["Name"])
        assert api.list_tags_for_resource(resourceArn=made["arn"])["tags"] == {"lesson": "11"}
        assert api.get_cluster(identifier=identifier)["tags"] == {"lesson": "11"}
        with pytest.raises(ClientError) as refused:
            api.delete_cluster(identifier=identifier)
        assert refused.value.response["reason"] == "deletionProtectionEnabled"
        with pytest.raises(api.exceptions.ResourceNotFoundException):
            api.get_cluster(identifier="a" * 26)
    finally:
        delete_dsql_clusters(region)
    api.get_waiter("cluster_not_exists").wait(identifier=identifier)
    assert "Name or service not known" in region.connection_error(made["endpoint"], user="admin")


def test_a_check_sees_how_transactions_ended(cluster: DsqlCluster) -> None:
    view = RegionView.from_home(cluster.region.home)
    with cluster.connect() as one, cluster.connect() as other:
        for each in (one, other):
            each.execute("SELECT * FROM account WHERE id = 2 FOR UPDATE")
            each.execute("UPDATE account SET balance = 0 WHERE id = 1")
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


def test_a_killed_region_and_a_killed_server_lose_nothing(cluster: DsqlCluster) -> None:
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
    eventually(lambda: _answers(cluster), "it answers")
    assert cluster.query("SELECT balance FROM account ORDER BY id") == [(42,), (100,)]


def _answers(cluster: DsqlCluster) -> bool:
    try:
        return bool(cluster.query("SELECT 1"))
    except psycopg.OperationalError:
        time.sleep(0.05)
        return False


def test_text_is_in_the_order_of_its_bytes(cluster: DsqlCluster) -> None:
    """The collation is C there, and not that of Aurora's databases."""
    found = cluster.query("SELECT upper(x) FROM (VALUES ('apple'), ('Bread'), ('é')) AS word (x) ORDER BY x")
    assert found == [("BREAD",), ("APPLE",), ("É",)]
