"""Holds a transaction on Aurora MySQL at a position, by stepping the program through its writes.

The global read lock makes each write and each COMMIT wait. Releasing it and taking it again lets just those pass.
"""

import re
import secrets
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

import pymysql

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.testing.drill.positions import Digests, Point, Target, append_write
from aurora_lab.testing.drill.recorder import TRANSACTION_WAIT_SECONDS

STEP_SQL = "UNLOCK TABLES; FLUSH TABLES WITH READ LOCK"
"""A single request, so that the program's next statement doesn't get in between."""
WAITING_SQL = """
SELECT id, state = 'Waiting for commit lock', info FROM information_schema.processlist
WHERE user = %s AND state IN ('Waiting for commit lock', 'Waiting for global read lock')"""
OPEN_TRANSACTIONS_SQL = """
SELECT trx_mysql_thread_id, trx_rows_modified FROM information_schema.innodb_trx WHERE EXISTS (
    SELECT 1 FROM information_schema.innodb_trx WHERE instr(trx_query, %s))"""
"""The subquery finds this very statement by a token, unless the rows are stale."""
CACHE_SECONDS = 0.11
"""InnoDB updates `innodb_trx` only if nobody has read it for a tenth of a second."""
SPREAD_SECONDS = 0.2
"""After the lock has timed out, the workers that waited for it would all want the same rows at once."""
TOKEN = re.compile(
    r"""(?:state|status)`?\s*=\s*'([a-z_]{1,20})'|/\*.*?\*/|--\s[^\n]*|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"
    |-?\d[\w.]*|\b(?:null|true|false|_binary)\b|(\w+|[+-])""",
    re.DOTALL | re.VERBOSE,
)


def digest_statement(text: str) -> str:
    """Return a statement's distinct words. Its values are left out, except for a job's state."""
    return " ".join(sorted({state or word for state, word in TOKEN.findall(text.lower())} - {""}))


def _describes_row_event(digest: str, words: set[str]) -> bool:
    """Return whether a digest such as `INSERT shop.orders` fits a statement's words.

    Writes have such digests if the binlog has no statements. SELECT … FOR UPDATE has the words, but writes nothing.
    """
    operation, _, table = digest.partition(" ")
    if operation not in ("INSERT", "UPDATE", "DELETE") or "for" in words:
        return False
    return {operation.lower(), table.lower().rpartition(".")[2]} <= words


class Stepper:
    """Follows the writes of each of the program's sessions. `cursor` must accept several statements at once."""

    def __init__(self, cursor: Any, user: str, target: Target) -> None:
        self._cursor = cursor
        self._user = user
        self._target = target
        self._prefixes = {kind[: index + 1] for kind in target.all_kinds for index in range(len(kind))}
        self._digests = sorted({prefix[-1] for prefix in self._prefixes})
        self._writes: dict[int, Digests | None] = {}
        """Each session's writes in its current transaction, or None if it began before the first step."""
        self._is_autocommit = False

    @contextmanager
    def hold(self) -> Iterator[tuple[int, Point] | None]:
        """Yield the session that is held and its point, or None. It is held until the cursor's connection is closed."""
        self._cursor.execute("SET lock_wait_timeout = 1")
        timeout = StallTimeout(self._target.seconds * (self._target.skip + 2))
        held = None
        with ExitStack() as pause:
            while not held and not timeout.expired():
                try:
                    self._step()
                    self._writes = {session: None for session, rows in self._list_open().items() if rows}
                    held = self._step_to_target(timeout, pause)
                except pymysql.OperationalError:  # behind a long query, or a write that waits for a row lock
                    pause.close()
                    time.sleep(SPREAD_SECONDS)
            yield held

    def _step(self) -> None:
        self._cursor.execute(STEP_SQL)
        self._cursor.nextset()

    def _list_open(self) -> dict[int, int]:
        """Return the number of changed rows for each session that is in a transaction."""
        self._cursor.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        wait_until(
            lambda: self._cursor.execute(OPEN_TRANSACTIONS_SQL, [secrets.token_hex(8)]),
            TRANSACTION_WAIT_SECONDS,
            CACHE_SECONDS,
        )
        return dict(self._cursor.fetchall())

    def _step_to_target(self, timeout: StallTimeout, pause: ExitStack) -> tuple[int, Point] | None:
        """Step until a session is at the target, and return it with its point.

        A session is seen only while it waits, at a write or at COMMIT. So a point after a write is reached by letting
        that write pass with the program paused. That also reveals autocommit: the write then leaves no transaction
        open. With autocommit, each point is the waiting write itself.
        """
        writes, point = self._target.position
        skip = self._target.skip
        may_be_autocommit = len(writes) == 1
        while not timeout.expired():
            if not wait_until(lambda: self._cursor.execute(WAITING_SQL, [self._user]), self._target.seconds):
                continue
            at_write, at_commit = self._find_arrivals()
            needs_commit = point >= Point.BEFORE_COMMIT and not self._is_autocommit
            session = at_commit if needs_commit else at_write
            if session and (self._is_autocommit or point != Point.AFTER_WRITE):
                if not skip:
                    return session, Point.BEFORE_COMMIT if self._is_autocommit else point
                skip -= 1
            elif at_write and (may_be_autocommit or point == Point.AFTER_WRITE):
                pause.enter_context(self._target.pause_program())
                self._step()
                changed_rows = self._list_open().get(at_write)
                if changed_rows and point == Point.AFTER_WRITE:
                    return at_write, point
                pause.close()
                self._is_autocommit = may_be_autocommit and changed_rows is None
                may_be_autocommit = False
                continue
            self._step()
        return None

    def _find_arrivals(self) -> tuple[int | None, int | None]:
        """Follow the waiting sessions. Return one that waits at the target's last write, and one at its COMMIT."""
        at_write = at_commit = None
        for session, is_commit, text in self._cursor.fetchall():
            if is_commit:
                if self._writes.pop(session, ()) == self._target.position.writes:
                    at_commit = session
            elif self._follow(session, text) == self._target.position.writes:
                at_write = session
        return at_write, at_commit

    def _follow(self, session: int, text: str | None) -> Digests | None:
        """Add a statement to a session's writes, and return them. Return None if it isn't a known write."""
        if (writes := self._writes.get(session, ())) is None:
            return None
        own_digest = digest_statement(text or "")
        words = set(own_digest.split())
        digests = [own_digest, *(digest for digest in self._digests if _describes_row_event(digest, words))]
        for start in (writes, ()):  # with autocommit, no COMMIT separates two transactions
            for digest in digests:
                if (longer := append_write(start, digest)) in self._prefixes:
                    self._writes[session] = longer
                    return None if longer == start else longer
        return None
