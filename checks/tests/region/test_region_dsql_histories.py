"""Random histories of several DSQL sessions, each step compared with a model of snapshot isolation."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

import psycopg
import pytest
from psycopg.errors import SerializationFailure, UniqueViolation

from support import marks
from support.live.dsql import DsqlCluster
from support.live.region import LocalRegion
from support.snapshot_isolation import ModelTable, ModelTransaction

SESSIONS, STEPS, KEYS = 4, 250, 5


class Client:
    """A connection, and what the model says of its transaction."""

    def __init__(self, connection: psycopg.Connection[Any], table: ModelTable, dice: random.Random) -> None:
        self._connection, self._table, self._dice = connection, table, dice
        self._block: ModelTransaction | None = None

    def step(self) -> None:
        """One random statement, here and in the model."""
        if self._block is None:
            self._connection.execute("BEGIN")
            self._block = ModelTransaction(self._table)
        block, key, value = self._block, self._dice.randrange(KEYS), self._dice.randrange(100)
        steps: list[Callable[[ModelTransaction, int, int], None]] = [
            *(self._update, self._delete, self._insert, self._upsert, self._lock, self._read),
            *(self._commit, self._commit, self._rollback),
        ]
        self._dice.choice(steps)(block, key, value)

    def _update(self, block: ModelTransaction, key: int, value: int) -> None:
        cursor = self._connection.execute("UPDATE public.t SET v = %s WHERE k = %s", [value, key])
        assert cursor.rowcount == (key in block.rows)
        if key in block.rows:
            block.write(key, value)

    def _delete(self, block: ModelTransaction, key: int, _value: int) -> None:
        cursor = self._connection.execute("DELETE FROM t WHERE k = %s", [key])
        assert cursor.rowcount == (key in block.rows)
        if key in block.rows:
            block.write(key, None)

    def _insert(self, block: ModelTransaction, key: int, value: int) -> None:
        if key not in block.rows:
            self._connection.execute("INSERT INTO t VALUES (%s, %s)", [key, value])
            block.write(key, value)
            return
        with pytest.raises(UniqueViolation):
            self._connection.execute("INSERT INTO t VALUES (%s, %s)", [key, value])
        self._rollback(block, key, value)

    def _upsert(self, block: ModelTransaction, key: int, value: int) -> None:
        sql = "INSERT INTO t VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = t.v + 1 RETURNING v"
        expected = block.rows[key] + 1 if key in block.rows else value
        assert self._connection.execute(sql, [key, value]).fetchone() == (expected,)
        block.write(key, expected)

    def _lock(self, block: ModelTransaction, key: int, _value: int) -> None:
        found = self._connection.execute("SELECT v FROM t WHERE k = %s FOR UPDATE", [key]).fetchall()
        assert found == [(value,) for number, value in block.rows.items() if number == key]
        block.lock(key)

    def _read(self, block: ModelTransaction, _key: int, _value: int) -> None:
        assert dict(self._connection.execute("SELECT * FROM t").fetchall()) == block.rows

    def _commit(self, block: ModelTransaction, _key: int, _value: int) -> None:
        self._block = None
        if block.commit():
            self._connection.execute("COMMIT")
            return
        with pytest.raises(SerializationFailure, match="OC000"):
            self._connection.execute("COMMIT")

    def _rollback(self, _block: ModelTransaction, _key: int, _value: int) -> None:
        self._block = None
        self._connection.execute("ROLLBACK")


@marks.dsql
@pytest.mark.parametrize("prepare_threshold", [None, 1])
def test_random_histories_are_those_of_snapshot_isolation(
    region: LocalRegion, prepare_threshold: int | None
) -> None:
    """By either protocol; a wrong step fails with its seed."""
    seed = random.randrange(1 << 32)
    dice, table = random.Random(seed), ModelTable()
    cluster = DsqlCluster(region)
    cluster.query("CREATE TABLE t (k int PRIMARY KEY, v int)")
    connections = [
        cluster.connect(autocommit=True, prepare_threshold=prepare_threshold) for _ in range(SESSIONS)
    ]
    clients = [Client(connection, table, dice) for connection in connections]
    try:
        for _ in range(STEPS):
            dice.choice(clients).step()
        assert dict(cluster.query("SELECT * FROM t")) == table.rows
    except BaseException as error:
        error.add_note(f"seed {seed}")
        raise
    finally:
        for connection in connections:
            connection.close()


@pytest.mark.parametrize("gone", ["DELETE FROM t WHERE k = 3", "UPDATE t SET k = 4 WHERE k = 3"])
@pytest.mark.parametrize("block", [True, False])
def test_a_key_that_came_and_went_since_begin_is_a_conflict(
    region: LocalRegion, gone: str, block: bool
) -> None:
    cluster = DsqlCluster(region)
    cluster.query("CREATE TABLE t (k int PRIMARY KEY, v int)")
    with cluster.connect() as late, cluster.connect(autocommit=not block) as quick:
        late.execute("SELECT FROM t")
        for statement in ("INSERT INTO t VALUES (3, 1)", gone):
            quick.execute(statement.encode())
            if block:
                quick.commit()
        late.execute("INSERT INTO t VALUES (3, 2)")
        with pytest.raises(SerializationFailure, match="OC000"):
            late.commit()
        # Whoever begins later knows that it has gone.
        late.execute("INSERT INTO t VALUES (3, 2)")
        late.commit()
    assert cluster.query("SELECT v FROM t WHERE k = 3") == [(2,)]
