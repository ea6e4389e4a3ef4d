"""The fixtures' clusters in regions of the test run's own. A test may break one: the next test finds it mended."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from copy import copy
from dataclasses import replace
from itertools import count
from typing import Any

import psycopg
import pymysql

from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, ProgramCluster, create
from aurora_lab.testing.drill.evidence import Recorder, Refusals
from aurora_lab.testing.drill.incidents import LACKING, NotHereError
from aurora_lab.testing.drill.recorders import recorder_of
from aurora_lab.testing.leasing.loan import Loan
from aurora_lab.testing.names import found_by_name
from aurora_lab.testing.own_region import info_of, own_region
from aurora_lab.testing.settings import connection, environment, url_of

NAME = "aurora"
READERS = 1
PARAMETERS = {POSTGRESQL: {"rds.force_ssl": "0"}, MYSQL: {"performance_schema": "1"}}
"""Some drivers use TLS only if they are told to. MySQL counts refused writes only in its performance schema."""
OFFICE = {POSTGRESQL: "postgres", MYSQL: "office"}
"""The database in which others are made."""
CREATE = {
    # Ten times as fast as a copy by way of the log, where nothing is flushed.
    POSTGRESQL: "CREATE DATABASE {} STRATEGY file_copy",
    MYSQL: "CREATE DATABASE {}",
}
TOKEN_USER = "app_with_token"
TOKEN_ROLE = f"""
DO $$ BEGIN CREATE ROLE {TOKEN_USER} LOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END $$;
GRANT rds_iam, {{user}} TO {TOKEN_USER}"""
MEND_SECONDS = 30.0
UNREACHABLE = (psycopg.Error, pymysql.Error, client.RegionError, OSError)


class LocalLoan(Loan):
    def __init__(self, cluster: ProgramCluster, doors: dict[str, SocketAddress], undo: ExitStack) -> None:
        url = url_of(cluster.login, doors[cluster.endpoint], cluster.engine)
        super().__init__(url, cluster.login.database, undo)
        self._cluster = cluster
        self._doors = doors
        self._keeps_names = False
        self.may_be_broken = False
        self.endpoint, self.reader_endpoint = cluster.endpoint, cluster.reader_endpoint

    def reader_url(self) -> str:
        def is_there() -> bool:
            with suppress(*UNREACHABLE), closing(self._cluster.connect(self.reader_endpoint)):
                return True
            return False

        wait_or_raise(is_there, "the reader has the test's database")
        return url_of(self._cluster.login, self._doors[self.reader_endpoint], self._cluster.engine)

    def variables(self) -> dict[str, str]:
        self.reader_url()
        doors = self._doors[self.endpoint], self._doors[self.reader_endpoint]
        # No certificate has these addresses.
        tls = {"PGSSLMODE": "require"} if self._cluster.engine == POSTGRESQL else {}
        return {**connection(self._cluster.login, *doors, self._cluster.engine), **tls}

    def environment(self, environ: Mapping[str, str]) -> dict[str, str]:
        return {**environment(self._cluster, environ), **self.variables()}

    def with_names(self, environ: Mapping[str, str]) -> list[str]:
        way = self.undo.enter_context(found_by_name(self._cluster.addresses(), environ))
        settings = [f"{name}={value}" for name, value in way.settings.items()]
        return [*(["env", *settings] if settings else []), *way.prefix]

    def rds(self) -> dict[str, str]:
        self.may_be_broken = True
        info = info_of(self._cluster.home)
        keys = {"aws_access_key_id": DUMMY_KEY, "aws_secret_access_key": DUMMY_SECRET}
        return {"region_name": info.region, "endpoint_url": info.url, **keys}

    def token_user(self) -> str:
        self._needs("token")
        cluster, asked = self._cluster, {"DBClusterIdentifier": self._cluster.name, "ApplyImmediately": True}
        self.undo.callback(cluster.rds.modify_db_cluster, **asked, EnableIAMDatabaseAuthentication=False)
        cluster.rds.modify_db_cluster(**asked, EnableIAMDatabaseAuthentication=True)
        cluster.wait()
        cluster.administrate(cluster.roles()[0], TOKEN_ROLE.format(user=cluster.login.user))
        return TOKEN_USER

    def fail_over(self) -> None:
        self.may_be_broken = True
        self._cluster.rds.failover_db_cluster(DBClusterIdentifier=self._cluster.name)
        self._settle()

    def crash(self) -> None:
        self.may_be_broken = True
        self._cluster.fault("instance", self._cluster.roles()[0], "kill")
        self._settle()

    @contextmanager
    def lag(self, milliseconds: int) -> Iterator[None]:
        self._needs("lag")
        home, usual = self._cluster.home, client.region_status(self._cluster.home)["replica_lag_ms"]
        client.call_lab_api(home, "replica-lag", {"milliseconds": milliseconds})
        yield
        client.call_lab_api(home, "replica-lag", {"milliseconds": usual})

    @contextmanager
    def keep_old_names(self) -> Iterator[None]:
        self._keeps_names = True
        self._cluster.fault("dns", self._cluster.name, "keep")
        yield
        self._keeps_names = False
        self._cluster.fault("dns", self._cluster.name, "undo")

    def expire_tokens(self) -> None:
        self._needs("token")
        client.call_lab_api(self._cluster.home, "expire-tokens", {})

    def _needs(self, incident: str) -> None:
        if reason := LACKING.get(self._cluster.engine, {}).get(incident):
            raise NotHereError(f"This can't be done: {reason}")

    def _settle(self) -> None:
        """Wait until everything runs again, and names lead there, unless they are kept."""
        self._cluster.wait()
        if not self._keeps_names:
            self._cluster.fault("dns", self._cluster.name, "undo")

    def check(self) -> None:
        """Wait until the cluster is as the next test needs it. Raises an error if that doesn't happen."""
        self._cluster.wait(MEND_SECONDS)
        self._cluster.fault("dns", self._cluster.name, "undo")
        if len(self._cluster.roles()[1]) != READERS:
            raise LookupError("a reader is missing")

    def _new_recorder(self) -> Recorder:
        return recorder_of(self._cluster)

    def _refusals(self) -> Refusals:
        return self._recorder.refusals()


class LocalClusters:
    """A test run's cluster. A test that leaves it broken costs the next one a new cluster, and nothing else."""

    def __init__(self, home: Home, engine: str = POSTGRESQL) -> None:
        """Raises client.RegionError, TimeoutError."""
        self._engine = engine
        self._more = ExitStack()
        self._numbers = count(1)
        self._begin(home)

    def close(self) -> None:
        """Remove all regions but the first, which was given."""
        self._more.close()

    def addresses(self) -> dict[str, str]:
        """The address of each endpoint, by its name."""
        return self._cluster.addresses()

    @contextmanager
    def database(self) -> Iterator[str]:
        """The name of a fresh database. It's dropped when the next one is made, which spares the last test that."""
        try:
            name = self._new_database()
        except UNREACHABLE:
            self._begin(self._more.enter_context(own_region(NAME)))
            name = self._new_database()
        self._in_use.add(name)
        yield name
        if name in self._in_use:
            self._in_use.remove(name)
            self._spent.append(name)

    @contextmanager
    def lend(self, database: str, *, to_a_test: bool) -> Iterator[LocalLoan]:  # noqa: ARG002 - as on AWS
        """A database, and the cluster around it. Raises LookupError if it went with a broken cluster."""
        if database not in self._in_use:
            raise LookupError(
                "An earlier test has left the cluster broken for good, and the database that the tests share is gone "
                "with it. Run that test apart from the others."
            )
        cluster, undo = copy(self._cluster), ExitStack()
        cluster.login = replace(cluster.login, database=database)
        found = LocalLoan(cluster, self._doors, undo)
        yield found
        try:
            undo.close()
            if found.may_be_broken and database in self._in_use:
                found.check()
        except Exception:
            # Whatever it is that can't be mended: it goes with its region.
            if database in self._in_use:
                self._in_use.clear()
            with suppress(client.RegionError):
                client.stop_region(cluster.home)

    def _begin(self, home: Home) -> None:
        engine = self._engine
        self._cluster = create(
            home, NAME, READERS, engine=engine, database=OFFICE[engine], parameters=PARAMETERS[engine]
        )
        self._doors = endpoint_socket_addresses(home)
        # Asked once, for all the copies.
        _ = self._cluster.endpoint
        self._in_use: set[str] = set()
        self._spent: list[str] = []

    def _new_database(self) -> str:
        """Raises one of UNREACHABLE."""
        name = f"test_{next(self._numbers)}"
        with closing(self._cluster.connect()) as office, office.cursor() as cursor:
            while self._spent:
                self._drop(cursor, self._spent.pop())
            cursor.execute(CREATE[self._engine].format(name))
        return name

    def _drop(self, cursor: Any, name: str) -> None:
        """Drop a database, whoever is still in it."""
        if self._engine == POSTGRESQL:
            cursor.execute(f"DROP DATABASE IF EXISTS {name} WITH (FORCE)")
            return
        cursor.execute("SELECT id FROM information_schema.processlist WHERE db = %s", (name,))
        for (number,) in cursor.fetchall():
            with suppress(pymysql.OperationalError):  # it has just ended
                cursor.execute("KILL %s", (number,))
        cursor.execute(f"DROP DATABASE IF EXISTS {name}")
