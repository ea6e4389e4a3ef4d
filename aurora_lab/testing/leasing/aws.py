"""Leases databases in the cluster on AWS that `pytest --aurora-url` names.

It uses only SQL and the RDS API, with the user's AWS settings. If an operation needs anything else, the test is
skipped.
"""

import secrets
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from functools import cached_property
from getpass import getuser
from pathlib import Path
from string.templatelib import Template
from typing import Any, NoReturn
from urllib.parse import unquote, urlsplit

import boto3  # type: ignore[import-untyped]
import psycopg
from filelock import FileLock

from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.common.type_aliases import Document, Environment
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.endpoints.addresses import POSTGRESQL_PORT
from aurora_lab.testing.cluster import AddressesByHost, JsonRows, Login
from aurora_lab.testing.connection_env import build_connection_variables
from aurora_lab.testing.drill.incidents import UnsupportedIncidentError
from aurora_lab.testing.drill.recorder import RECORDER_USER
from aurora_lab.testing.drill.triggers import TriggerRecorder
from aurora_lab.testing.leasing.lease import CONNECT_TIMEOUT_SECONDS, Lease

CHINA_SUFFIX = ".cn"
"""The suffix of host names in AWS's China Regions."""
FAILOVER_TIMEOUT_SECONDS = 300.0
POLL_SECONDS = 0.5
NO_READER_ERROR_CODE = "InvalidDBClusterStateFault"


def parse_endpoint_host(url: str) -> names.HostName:
    """Parse the host name in a URL. Raise ValueError if it isn't an RDS endpoint."""
    name = urlsplit(url).hostname or ""
    if (host := names.parse_host_name(name.removesuffix(CHINA_SUFFIX))) is None:
        raise ValueError(f"{name} is not a cluster's endpoint.")
    return host


class AwsLease(Lease):
    def __init__(self, url: str, cleanup: ExitStack) -> None:
        parts = urlsplit(url)
        self._host = parse_endpoint_host(url)
        super().__init__(url, unquote(parts.path[1:]), cleanup)
        self.endpoint = parts.hostname or ""
        self._port = parts.port or POSTGRESQL_PORT
        writer_prefix = names.LABEL_PREFIXES[names.EndpointKind.WRITER]
        reader_prefix = names.LABEL_PREFIXES[names.EndpointKind.READER]
        self.reader_endpoint = self.endpoint.replace(f".{writer_prefix}", f".{reader_prefix}", 1)
        self.login = Login(unquote(parts.username or ""), unquote(parts.password or ""), self.database)

    def reader_url(self) -> str:
        url = self.url.replace(self.endpoint, self.reader_endpoint, 1)

        def can_connect() -> bool:
            with (
                suppress(psycopg.OperationalError),
                psycopg.connect(url, connect_timeout=CONNECT_TIMEOUT_SECONDS),
            ):
                return True
            return False

        wait_or_raise(can_connect, "the reader has the test's database")
        return url

    def connection_variables(self) -> Environment:
        return build_connection_variables(
            self.login, (self.endpoint, self._port), (self.reader_endpoint, self._port)
        )

    def environment(self, environ: Environment) -> Environment:
        return {**environ, **self.connection_variables()}

    def with_names(self, environ: Environment) -> list[str]:  # noqa: ARG002 - unused: real DNS resolves the names
        return []

    def rds_client_options(self) -> dict[str, str]:
        return {"region_name": self._host.region}

    @cached_property
    def _rds(self) -> Any:
        return boto3.client("rds", **self.rds_client_options())

    def token_user(self) -> str:
        _raise_unsupported("a user that signs in with tokens needs a policy in the AWS account")

    def fail_over(self, downtime: float = 0) -> None:
        _refuse_downtime(downtime)
        old_writer, _ = self.writer_and_readers()
        try:
            self._rds.failover_db_cluster(DBClusterIdentifier=self._host.name)
        except self._rds.exceptions.ClientError as error:
            if error.response["Error"]["Code"] != NO_READER_ERROR_CODE:
                raise
            _raise_unsupported(error.response["Error"]["Message"])
        self._wait_for(
            lambda: self._is_available() and self.writer_and_readers()[0] != old_writer,
            "the cluster has failed over",
        )
        self._wait_for(self._accepts_writes, "the new writer accepts writes")

    def crash(self, downtime: float = 0) -> None:
        _refuse_downtime(downtime)
        with psycopg.connect(self.url, autocommit=True) as idle_connection:
            with suppress(psycopg.OperationalError):  # the crash drops the response
                self.execute_as_admin("", "SELECT aurora_inject_crash('instance')")
            self._wait_for(lambda: not _is_alive(idle_connection), "the crash has ended all connections")
        self._wait_for(self._accepts_writes, "the writer is back")

    def lag(self, milliseconds: int) -> NoReturn:  # noqa: ARG002
        _raise_unsupported("the readers' lag can't be set")

    def keep_old_names(self) -> NoReturn:
        _raise_unsupported("its DNS updates can't be paused")

    def expire_tokens(self) -> NoReturn:
        _raise_unsupported("a token expires after 15 minutes on AWS, and not before")

    def writer_and_readers(self) -> tuple[str, list[str]]:
        """Return the identifiers of the writer and of the readers."""
        members = {
            member["DBInstanceIdentifier"]: member["IsClusterWriter"]
            for member in self._describe_cluster()["DBClusterMembers"]
        }
        (writer,) = (name for name, is_writer in members.items() if is_writer)
        return writer, [name for name in members if name != writer]

    def execute_as_admin(self, _instance: str, statement: str, *values: Any) -> JsonRows:
        """Run a statement on the writer and return its rows."""
        try:
            with psycopg.connect(self.url, autocommit=True) as writer:
                cursor = writer.execute(statement.encode(), values or None)
                return [] if cursor.description is None else [list(row) for row in cursor]
        except psycopg.errors.InsufficientPrivilege as error:
            _raise_unsupported(f"the user {self.login.user} lacks the required privileges: {error}")

    def _describe_cluster(self) -> Document:
        response = self._rds.describe_db_clusters(DBClusterIdentifier=self._host.name)
        return dict(response["DBClusters"][0])

    def _is_available(self) -> bool:
        return bool(self._describe_cluster()["Status"] == "available")

    def _accepts_writes(self) -> bool:
        """Return whether the writer endpoint resolves to a server that accepts writes."""
        try:
            with psycopg.connect(self.url, connect_timeout=CONNECT_TIMEOUT_SECONDS) as writer:
                return writer.execute("SELECT pg_is_in_recovery()").fetchone() == (False,)
        except psycopg.OperationalError:
            return False

    def _wait_for(self, condition: Any, description: str) -> None:
        wait_or_raise(condition, description, FAILOVER_TIMEOUT_SECONDS, POLL_SECONDS)

    @property
    def has_superuser(self) -> bool:
        """AWS gives no user superuser privileges."""
        return False

    def _create_recorder(self) -> TriggerRecorder:
        return TriggerRecorder(self, self.url)

    def _start_refusal_counter(self) -> None:
        """Return None, because the server logs on AWS arrive too late."""


def _is_alive(connection: psycopg.Connection[Any]) -> bool:
    try:
        connection.execute("SELECT 1")
    except psycopg.OperationalError:
        return False
    return True


def _refuse_downtime(downtime: float) -> None:
    if downtime:
        _raise_unsupported("the length of an outage can't be set")


def _raise_unsupported(reason: str) -> NoReturn:
    raise UnsupportedIncidentError(f"Not supported on AWS: {reason}")


class AwsLeaseProvider:
    """Creates and leases databases in the cluster on AWS that `url` names."""

    def __init__(self, url: str) -> None:
        """Raise ValueError if `url` doesn't name an RDS endpoint."""
        self._url = urlsplit(url)
        host = parse_endpoint_host(url)
        file = Path(tempfile.gettempdir()) / f"aurora-lab-{getuser()}-{host.name}.{host.dns_id}.lock"
        self._lock = FileLock(file, thread_local=False)

    def endpoint_addresses(self) -> AddressesByHost:
        """Return no addresses, because real DNS resolves the names."""
        return {}

    @contextmanager
    def temporary_database(self) -> Iterator[str]:
        """Create a database, yield its name and drop it afterwards. Raise LookupError if it can't be created."""
        name = f"aurora_lab_{secrets.token_hex(4)}"
        try:
            with self._lock:
                self._execute(t"CREATE DATABASE {name:i}")
        except psycopg.Error as error:
            raise LookupError(
                f"The test's database can't be created in the cluster of --aurora-url. {error}"
            ) from error
        try:
            yield name
        finally:
            with self._lock:
                self._drop_database(name)

    @contextmanager
    def lease(self, database: str, *, for_test: bool) -> Iterator[AwsLease]:
        """Lease `database`. Tests take turns, because one test's faults would hit other pytest-xdist workers too."""
        with self._lock if for_test else nullcontext(), ExitStack() as cleanup:
            yield AwsLease(self._url._replace(path=f"/{database}").geturl(), cleanup)

    def _drop_database(self, name: str) -> None:
        """Drop a database, and the recorder's role if it exists."""
        self._execute(t"DROP DATABASE {name:i} WITH (FORCE)")
        if self._execute(t"SELECT FROM pg_roles WHERE rolname = {RECORDER_USER}"):
            self._execute(t"DROP ROLE {RECORDER_USER:i}")

    def _execute(self, statement: Template) -> int:
        """Run a statement outside the tests' databases and return the number of rows."""
        with psycopg.connect(
            self._url.geturl(), autocommit=True, connect_timeout=CONNECT_TIMEOUT_SECONDS
        ) as admin_connection:
            return admin_connection.execute(statement).rowcount
