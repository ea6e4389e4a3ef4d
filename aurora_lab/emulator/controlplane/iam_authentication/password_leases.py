"""Temporarily replaces a user's password, so that the listener can log in for a user with a valid token.

The servers require a password from every user, and the PostgreSQL builds for learners' machines have no
authentication method that could call the lab. Members of `rds_iam` can't use their password anyway, because the
listener requires a token. The original password is stored before the login, and restored after it.
"""

import secrets
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any, Final

lazy import psycopg

from aurora_lab.emulator.controlplane.pgwire.messages import RefusedError
from aurora_lab.emulator.controlplane.store import Document, Kind, Store
from aurora_lab.emulator.dataplane.connections import scram_verifier
from aurora_lab.emulator.dataplane.types import ClusterError

PASSWORD_LEASE: Final = Kind[Document]("LentPassword")
"""The kind of the documents that hold original passwords. They exist only during a login."""
AdminConnector = Callable[[], "psycopg.Connection[Any]"]
SELECT_PASSWORD_SQL = "SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = %s"


@dataclass
class _Lease:
    lock: threading.Lock = field(default_factory=threading.Lock)
    holders: int = 0
    password: str = ""


class PasswordLeases:
    """The temporary passwords of a Region's database users. Thread-safe."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._lock = threading.Lock()
        self._leases: dict[str, _Lease] = {}

    @contextmanager
    def lease_password(self, group_id: str, user: str, connect_as_admin: AdminConnector) -> Iterator[str]:
        """Yield a temporary password for a user. Concurrent logins share it.

        `group_id` identifies the cluster, and `connect_as_admin` connects to its writer. Raise psycopg.Error or
        ClusterError.
        """
        key = f"{group_id}/{user}"
        with self._lock:
            lease = self._leases.setdefault(key, _Lease())
        with lease.lock:
            if not lease.holders:
                lease.password = secrets.token_hex(24)
                with connect_as_admin() as connection:
                    self._replace_password(connection, key, user, lease.password)
            lease.holders += 1
        try:
            yield lease.password
        finally:
            with lease.lock:
                lease.holders -= 1
                if not lease.holders:
                    # The session continues even if this fails. The next login restores the password first.
                    with (
                        suppress(psycopg.Error, ClusterError, RefusedError),
                        connect_as_admin() as connection,
                    ):
                        self._restore_password(connection, key, user)

    def restore_after_crash(self, group_id: str, user: str, connect_as_admin: AdminConnector) -> None:
        """Restore a password that a killed region left replaced. Raise psycopg.Error or ClusterError."""
        key = f"{group_id}/{user}"
        if self._store.get(PASSWORD_LEASE, key) is None:
            return
        with self._lock:
            lease = self._leases.setdefault(key, _Lease())
        with lease.lock:
            if not lease.holders:
                with connect_as_admin() as connection:
                    self._restore_password(connection, key, user)

    def _replace_password(
        self, connection: psycopg.Connection[Any], key: str, user: str, password: str
    ) -> None:
        self._restore_password(connection, key, user)
        row = connection.execute(SELECT_PASSWORD_SQL, (user,)).fetchone()
        leased_verifier = scram_verifier(connection, user, password)
        self._store.put(PASSWORD_LEASE, key, {"own": row[0] if row else None, "lent": leased_verifier})
        _set_password(connection, user, leased_verifier)

    def _restore_password(self, connection: psycopg.Connection[Any], key: str, user: str) -> None:
        stored = self._store.get(PASSWORD_LEASE, key)
        if stored is None:
            return
        row = connection.execute(SELECT_PASSWORD_SQL, (user,)).fetchone()
        # Keep a password that was changed meanwhile.
        if row and row[0] == stored["lent"]:
            _set_password(connection, user, stored["own"])
        self._store.delete(PASSWORD_LEASE, key)


def _set_password(connection: psycopg.Connection[Any], user: str, password: str | None) -> None:
    connection.execute(t"ALTER ROLE {user:i} PASSWORD {password:l}")
