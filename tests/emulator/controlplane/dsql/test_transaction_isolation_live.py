"""Random histories of several DSQL sessions, each step compared with a model of snapshot isolation."""

import random
from collections.abc import Callable
from typing import Any

import psycopg
import pytest
from psycopg.errors import SerializationFailure, UniqueViolation

from support.live.dsql import DsqlCluster
from support.live.region import LocalRegion
from support.snapshot_isolation import ModelTable, ModelTransaction

pytestmark = pytest.mark.extended

SESSIONS, STEPS, KEYS = 4, 250, 5


class ModelCheckedSession:
    """A connection whose results are compared with those of the model."""

    def __init__(self, connection: psycopg.Connection[Any], table: ModelTable, rng: random.Random) -> None:
        self._connection, self._table, self._rng = connection, table, rng
        self._transaction: ModelTransaction | None = None

    def step(self) -> None:
        """Run one random statement on the connection and in the model."""
        if self._transaction is None:
            self._connection.execute("BEGIN")
            self._transaction = ModelTransaction(self._table)
        transaction, key, value = self._transaction, self._rng.randrange(KEYS), self._rng.randrange(100)
        steps: list[Callable[[ModelTransaction, int, int], None]] = [
            *(self._update, self._delete, self._insert, self._upsert, self._lock, self._read),
            *(self._commit, self._commit, self._rollback),
        ]
        self._rng.choice(steps)(transaction, key, value)

    def _update(self, transaction: ModelTransaction, key: int, value: int) -> None:
        cursor = self._connection.execute("UPDATE public.t SET v = %s WHERE k = %s", [value, key])
        assert cursor.rowcount == (key in transaction.rows)
        if key in transaction.rows:
            transaction.write(key, value)

    def _delete(self, transaction: ModelTransaction, key: int, _value: int) -> None:
        cursor = self._connection.execute("DELETE FROM t WHERE k = %s", [key])
        assert cursor.rowcount == (key in transaction.rows)
        if key in transaction.rows:
            transaction.write(key, None)

    def _insert(self, transaction: ModelTransaction, key: int, value: int) -> None:
        if key not in transaction.rows:
            self._connection.execute("INSERT INTO t VALUES (%s, %s)", [key, value])
            transaction.write(key, value)
            return
        with pytest.raises(UniqueViolation):
            self._connection.execute("INSERT INTO t VALUES (%s, %s)", [key, value])
        self._rollback(transaction, key, value)

    def _upsert(self, transaction: ModelTransaction, key: int, value: int) -> None:
        sql = "INSERT INTO t VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = t.v + 1 RETURNING v"
        expected = transaction.rows[key] + 1 if key in transaction.rows else value
        assert self._connection.execute(sql, [key, value]).fetchone() == (expected,)
        transaction.write(key, expected)

    def _lock(self, transaction: ModelTransaction, key: int, _value: int) -> None:
        rows = self._connection.execute("SELECT v FROM t WHERE k = %s FOR UPDATE", [key]).fetchall()
        assert rows == [(value,) for number, value in transaction.rows.items() if number == key]
        transaction.lock(key)

    def _read(self, transaction: ModelTransaction, _key: int, _value: int) -> None:
        assert dict(self._connection.execute("SELECT * FROM t").fetchall()) == transaction.rows

    def _commit(self, transaction: ModelTransaction, _key: int, _value: int) -> None:
        self._transaction = None
        if transaction.commit():
            self._connection.execute("COMMIT")
            return
        with pytest.raises(SerializationFailure, match="OC000"):
            self._connection.execute("COMMIT")

    def _rollback(self, _transaction: ModelTransaction, _key: int, _value: int) -> None:
        self._transaction = None
        self._connection.execute("ROLLBACK")


@pytest.mark.slow
@pytest.mark.parametrize("prepare_threshold", [None, 1])
def test_random_histories_match_snapshot_isolation_model(
    region: LocalRegion, prepare_threshold: int | None
) -> None:
    """With and without prepared statements. A failure reports its seed."""
    seed = random.randrange(1 << 32)
    rng, table = random.Random(seed), ModelTable()
    cluster = DsqlCluster(region)
    cluster.query("CREATE TABLE t (k int PRIMARY KEY, v int)")
    connections = [
        cluster.connect(autocommit=True, prepare_threshold=prepare_threshold) for _ in range(SESSIONS)
    ]
    clients = [ModelCheckedSession(connection, table, rng) for connection in connections]
    try:
        for _ in range(STEPS):
            rng.choice(clients).step()
        assert dict(cluster.query("SELECT * FROM t")) == table.rows
    except BaseException as error:
        error.add_note(f"seed {seed}")
        raise
    finally:
        for connection in connections:
            connection.close()


@pytest.mark.parametrize("remove_sql", ["DELETE FROM t WHERE k = 3", "UPDATE t SET k = 4 WHERE k = 3"])
@pytest.mark.parametrize("in_transaction", [True, False])
def test_inserting_key_inserted_and_removed_since_begin_conflicts(
    region: LocalRegion, remove_sql: str, in_transaction: bool
) -> None:
    cluster = DsqlCluster(region)
    cluster.query("CREATE TABLE t (k int PRIMARY KEY, v int)")
    with cluster.connect() as late, cluster.connect(autocommit=not in_transaction) as quick:
        late.execute("SELECT FROM t")
        for statement in ("INSERT INTO t VALUES (3, 1)", remove_sql):
            quick.execute(statement.encode())
            if in_transaction:
                quick.commit()
        late.execute("INSERT INTO t VALUES (3, 2)")
        with pytest.raises(SerializationFailure, match="OC000"):
            late.commit()
        # A transaction that begins later sees that the key is free.
        late.execute("INSERT INTO t VALUES (3, 2)")
        late.commit()
    assert cluster.query("SELECT v FROM t WHERE k = 3") == [(2,)]
