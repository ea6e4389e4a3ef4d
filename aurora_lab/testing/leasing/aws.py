"""The fixture's cluster where `pytest --aurora-url` names one on AWS.

It's asked as any client asks it: by SQL, and by the RDS API with the user's own AWS settings. What neither can do
skips the test.
"""

from __future__ import annotations

import secrets
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from functools import cached_property
from getpass import getuser
from pathlib import Path
from typing import Any, NoReturn
from urllib.parse import unquote, urlsplit

import boto3  # type: ignore[import-untyped]
import psycopg
from filelock import FileLock
from psycopg import sql

from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import Login
from aurora_lab.testing.drill.evidence import WATCHER
from aurora_lab.testing.drill.incidents import NotHereError
from aurora_lab.testing.drill.triggers import Triggers
from aurora_lab.testing.leasing.loan import CONNECT_SECONDS, Loan
from aurora_lab.testing.settings import connection

POSTGRESQL_PORT = 5432
CHINA = ".cn"
"""Ends the names there."""
FAILOVER_SECONDS = 300.0
LOOK_SECONDS = 0.5
NO_READER = "InvalidDBClusterStateFault"


def host_of(url: str) -> names.HostName:
    """The parts of the host name in a URL. Raises ValueError."""
    name = urlsplit(url).hostname or ""
    if (host := names.parse_host_name(name.removesuffix(CHINA))) is None:
        raise ValueError(f"{name} is no endpoint of a cluster.")
    return host


class AwsLoan(Loan):
    def __init__(self, url: str, undo: ExitStack) -> None:
        parts, self._host = urlsplit(url), host_of(url)
        super().__init__(url, unquote(parts.path[1:]), undo)
        self.endpoint, self._port = parts.hostname or "", parts.port or POSTGRESQL_PORT
        label = names.LABEL_PREFIXES[names.EndpointKind.WRITER]
        to_readers = names.LABEL_PREFIXES[names.EndpointKind.READER]
        self.reader_endpoint = self.endpoint.replace(f".{label}", f".{to_readers}", 1)
        self.login = Login(unquote(parts.username or ""), unquote(parts.password or ""), self.database)

    def reader_url(self) -> str:
        url = self.url.replace(self.endpoint, self.reader_endpoint, 1)

        def is_there() -> bool:
            with suppress(psycopg.OperationalError), psycopg.connect(url, connect_timeout=CONNECT_SECONDS):
                return True
            return False

        wait_or_raise(is_there, "the reader has the test's database")
        return url

    def variables(self) -> dict[str, str]:
        return connection(self.login, (self.endpoint, self._port), (self.reader_endpoint, self._port))

    def environment(self, environ: Mapping[str, str]) -> dict[str, str]:
        return {**environ, **self.variables()}

    def with_names(self, environ: Mapping[str, str]) -> list[str]:  # noqa: ARG002 - DNS knows them
        return []

    def rds(self) -> dict[str, str]:
        return {"region_name": self._host.region}

    @cached_property
    def _rds(self) -> Any:
        return boto3.client("rds", **self.rds())

    def token_user(self) -> str:
        _skip("a user that signs in with tokens needs a policy in the AWS account")

    def fail_over(self) -> None:
        old, _ = self.roles()
        try:
            self._rds.failover_db_cluster(DBClusterIdentifier=self._host.name)
        except self._rds.exceptions.ClientError as error:
            if error.response["Error"]["Code"] != NO_READER:
                raise
            _skip(error.response["Error"]["Message"])
        self._wait(lambda: self._is_available() and self.roles()[0] != old, "the cluster has failed over")
        self._wait(self._writes, "the new writer answers")

    def crash(self) -> None:
        with psycopg.connect(self.url, autocommit=True) as bystander:
            with suppress(psycopg.OperationalError):  # its answer is lost, with the server
                self.administrate("", "SELECT aurora_inject_crash('instance')")
            self._wait(lambda: not _answers(bystander), "the crash has ended all connections")
        self._wait(self._writes, "the writer is back")

    def lag(self, milliseconds: int) -> NoReturn:  # noqa: ARG002
        _skip("nobody can choose the lag of readers on AWS")

    def keep_old_names(self) -> NoReturn:
        _skip("nobody can stop the DNS of AWS")

    def expire_tokens(self) -> NoReturn:
        _skip("a token expires after 15 minutes on AWS, and not before")

    def roles(self) -> tuple[str, list[str]]:
        """The writer, and the readers."""
        members = {
            item["DBInstanceIdentifier"]: item["IsClusterWriter"]
            for item in self._describe()["DBClusterMembers"]
        }
        (writer,) = (name for name, writes in members.items() if writes)
        return writer, [name for name in members if name != writer]

    def administrate(self, _instance: str, statement: str, *values: Any) -> list[list[Any]]:
        """Run a statement on the writer; returns its rows."""
        try:
            with psycopg.connect(self.url, autocommit=True) as writer:
                cursor = writer.execute(statement.encode(), values or None)
                return [list(row) for row in cursor.fetchall()] if cursor.description else []
        except psycopg.errors.InsufficientPrivilege as error:
            _skip(f"the user {self.login.user} may not do this: {error}")

    def _describe(self) -> dict[str, Any]:
        found = self._rds.describe_db_clusters(DBClusterIdentifier=self._host.name)
        return dict(found["DBClusters"][0])

    def _is_available(self) -> bool:
        return bool(self._describe()["Status"] == "available")

    def _writes(self) -> bool:
        """Whether the writer endpoint leads to a server that takes writes."""
        try:
            with psycopg.connect(self.url, connect_timeout=CONNECT_SECONDS) as writer:
                return writer.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)
        except psycopg.OperationalError:
            return False

    def _wait(self, condition: Any, what: str) -> None:
        wait_or_raise(condition, what, FAILOVER_SECONDS, LOOK_SECONDS)

    @property
    def superuser(self) -> bool:
        """Nobody is one on AWS."""
        return False

    def _new_recorder(self) -> Triggers:
        return Triggers(self, self.url)

    def _refusals(self) -> None:
        """The logs come too late."""


def _answers(connection: psycopg.Connection[Any]) -> bool:
    try:
        connection.execute("SELECT 1")
    except psycopg.OperationalError:
        return False
    return True


def _skip(reason: str) -> NoReturn:
    raise NotHereError(f"On AWS, this can't be done: {reason}")


class AwsCluster:
    """The cluster that `url` names."""

    def __init__(self, url: str) -> None:
        """Raises ValueError."""
        self._url, host = urlsplit(url), host_of(url)
        file = Path(tempfile.gettempdir()) / f"aurora-lab-{getuser()}-{host.name}.{host.dns_id}.lock"
        self._lock = FileLock(file, thread_local=False)

    def addresses(self) -> dict[str, str]:
        """DNS knows them."""
        return {}

    @contextmanager
    def database(self) -> Iterator[str]:
        """The name of a fresh database. Raises LookupError."""
        name = f"aurora_lab_{secrets.token_hex(4)}"
        try:
            with self._lock:
                self._execute(sql.SQL("CREATE DATABASE {}").format(sql.Identifier(name)))
        except psycopg.Error as error:
            raise LookupError(f"The cluster of --aurora-url gives the test no database. {error}") from error
        try:
            yield name
        finally:
            with self._lock:
                self._remove(name)

    @contextmanager
    def lend(self, database: str, *, to_a_test: bool) -> Iterator[AwsLoan]:
        """One test at a time: what one breaks would break the others of pytest-xdist, too."""
        with self._lock if to_a_test else nullcontext(), ExitStack() as undo:
            yield AwsLoan(self._url._replace(path=f"/{database}").geturl(), undo)

    def _remove(self, name: str) -> None:
        """Remove a database, and the role that has measured in it."""
        self._execute(sql.SQL("DROP DATABASE {} WITH (FORCE)").format(sql.Identifier(name)))
        if self._execute(sql.SQL("SELECT FROM pg_roles WHERE rolname = {}").format(WATCHER)):
            self._execute(sql.SQL("DROP ROLE {}").format(sql.Identifier(WATCHER)))

    def _execute(self, statement: sql.Composed) -> int:
        """Run a statement outside of the tests' databases; returns the number of rows."""
        with psycopg.connect(self._url.geturl(), autocommit=True, connect_timeout=CONNECT_SECONDS) as office:
            return office.execute(statement).rowcount
