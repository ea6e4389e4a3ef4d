"""A cluster for a program that is tested: its endpoints, its login, and everything that can happen to it.

`own_cluster` makes one in a region of its own, so that an AZ may go down without harm to a learner's clusters.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import psycopg

from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses, endpoint_socket_addresses
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.own_region import aws, info_of, own_region, way_to

POSTGRESQL, MYSQL = "aurora-postgresql", "aurora-mysql"
ENGINE = {"Engine": POSTGRESQL}
CLASS = "db.r6g.large"
USER = "app"
OWNER = "owner"
"""The master user, where the program's own user signs in with tokens."""
GRANTS = f"""
ALTER SCHEMA public OWNER TO {USER};
DO $$ BEGIN EXECUTE format('GRANT ALL ON DATABASE %I TO {USER}', current_database()); END $$"""
SIGN_IN = ("password", "secret", "token")
"""How a program can sign in: see `Login`."""
LOGIN_VARIABLES = {
    POSTGRESQL: ("PGUSER", "PGPASSWORD", "PGDATABASE"),
    MYSQL: ("MYSQL_USER", "MYSQL_PWD", "MYSQL_DATABASE"),
}
READY_SECONDS, LOOK_SECONDS = 120.0, 0.05


@dataclass(frozen=True)
class Login:
    """How a program signs in. Without a password, it makes a token, or reads the password in Secrets Manager."""

    user: str
    password: str
    database: str = "postgres"
    secret: str = ""
    """The ARN of the secret with the password."""


class NoClusterError(client.RegionError, LookupError):
    """The region has no cluster of that name."""


class ProgramCluster:
    """A DB cluster of the region on `home`. Any method may raise client.RegionError."""

    engine = POSTGRESQL

    def __init__(self, home: Home, name: str, login: Login) -> None:
        self.home = home
        self.name = name
        self.login = login

    @property
    def rds(self) -> Any:
        return aws(self.home)

    @cached_property
    def _cluster(self) -> dict[str, Any]:
        return dict(self.rds.describe_db_clusters(DBClusterIdentifier=self.name)["DBClusters"][0])

    @property
    def endpoint(self) -> str:
        return str(self._cluster["Endpoint"])

    @property
    def reader_endpoint(self) -> str:
        return str(self._cluster["ReaderEndpoint"])

    @property
    def port(self) -> int:
        return info_of(self.home).port

    @property
    def superuser(self) -> bool:
        """Whether `administrate` may do everything."""
        return True

    def addresses(self) -> dict[str, str]:
        """The address of each endpoint, by its name."""
        return endpoint_ip_addresses(self.home)

    def create(self, instances: int, size: str = CLASS, **asked: Any) -> dict[str, Any]:
        """Ask for it, with instances NAME-1, NAME-2 …; see `wait`. Returns the API's answer about the cluster."""
        cluster = {"DBClusterIdentifier": self.name, "Engine": self.engine}
        password = {"MasterUserPassword": self.login.password} if self.login.password else {}
        made = self.rds.create_db_cluster(
            **{**cluster, "MasterUsername": self.login.user, **password, **asked}
        )
        for number in range(1, instances + 1):
            instance = {"DBInstanceIdentifier": f"{self.name}-{number}", "DBInstanceClass": size}
            self.rds.create_db_instance(**cluster, **instance)
        return dict(made["DBCluster"])

    def delete(self) -> None:
        """Delete it with its instances, and wait until it's gone."""
        # The readers first: a writer that goes while there are readers means a failover.
        for item in sorted(self.status()["instances"], key=lambda item: item["role"] == "writer"):
            self.rds.delete_db_instance(DBInstanceIdentifier=item["id"])
        self.rds.delete_db_cluster(DBClusterIdentifier=self.name, SkipFinalSnapshot=True)
        self.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=self.name)

    def status(self) -> dict[str, Any]:
        return self.status_of(self.name)

    def status_of(self, name: str) -> dict[str, Any]:
        """What `aurora-lab status` knows about a cluster of the region. Raises NoClusterError."""
        found: list[dict[str, Any]] = client.region_status(self.home)["clusters"]
        for item in found:
            if item["id"] == name:
                return item
        raise NoClusterError(f"There is no cluster {name}.")

    def roles(self) -> tuple[str, list[str]]:
        """The writer, and the readers."""
        instances = self.status()["instances"]
        writer = next(item["id"] for item in instances if item["role"] == "writer")
        return writer, sorted(item["id"] for item in instances if item["id"] != writer)

    def is_well(self) -> bool:
        """Whether everything runs, and every storage node that has a writer to follow is in sync."""
        try:
            shown = self.status()
        except client.RegionError:
            return False
        return (
            shown["status"] == "available"
            and all(
                item["status"] == "available" and item["server"] == "running" for item in shown["instances"]
            )
            and not (shown["instances"] and self.away(shown))
        )

    def away(self, shown: dict[str, Any] | None = None) -> list[str]:
        """The storage nodes that are not in sync. Aurora MySQL has none."""
        nodes = ((shown or self.status())["volume"] or {}).get("nodes", [])
        return [node["id"] for node in nodes if node["state"] != "in-sync"]

    def signs(self) -> str:
        """The status of everything in the region: while that changes, there's a reason to wait (`until`)."""
        try:
            clusters = client.region_status(self.home)["clusters"]
        except client.RegionError:
            return ""
        return str(
            [
                (
                    shown["id"],
                    shown["status"],
                    [
                        (item["id"], item["role"], item["status"], item["server"])
                        for item in shown["instances"]
                    ],
                    [node["state"] for node in (shown["volume"] or {}).get("nodes", [])],
                )
                for shown in clusters
            ]
        )

    def until(self, condition: Callable[[], object], what: str, seconds: float = READY_SECONDS) -> None:
        """Wait for a condition, which `what` names. Raises TimeoutError if nothing moves for that long."""
        wait_or_raise(condition, what, seconds, LOOK_SECONDS, self.signs)

    def wait(self, seconds: float = READY_SECONDS) -> None:
        """Wait until everything runs. Raises TimeoutError, too."""
        self.until(self.is_well, f"{self.name} is available", seconds)

    def connect(self, host: str = "", **options: Any) -> psycopg.Connection[Any]:
        """Connect to an endpoint (default: the writer's) as the program would. Raises psycopg.Error."""
        way = way_to(self.home, host or self.endpoint, self.login.user, self.login.password)
        return psycopg.connect(**{**way, "dbname": self.login.database, "connect_timeout": 10, **options})

    def administrate(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        """Run a statement as the region's administrator on one instance; returns its rows."""
        asked = {"instance": instance, "database": self.login.database, "sql": sql}
        rows: list[list[Any]] = client.call_lab_api(
            self.home, "sql", {**asked, "parameters": list(values) or None}
        )["rows"]
        return rows

    def fault(self, kind: str, name: str, action: str) -> None:
        """Cause or undo a fault, as `aurora-lab fault` does."""
        body = {"kind": kind, "name": name, "action": action}
        client.call_lab_api(
            self.home, "fault", {**body, "cluster": self.name} if kind == "storage-node" else body
        )


class MySqlCluster(ProgramCluster):
    """The same for Aurora MySQL."""

    engine = MYSQL

    @property
    def port(self) -> int:
        return endpoint_socket_addresses(self.home)[self.endpoint][1]

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect with PyMySQL to an endpoint's own address, with TLS checked. Raises pymysql.Error, OSError."""
        import pymysql  # noqa: PLC0415 - only where there is MySQL

        if (door := endpoint_socket_addresses(self.home).get(host or self.endpoint)) is None:
            raise OSError(f"{host} leads nowhere yet")
        login = {"user": self.login.user, "password": self.login.password, "database": self.login.database}
        usual = {**login, "ssl_ca": str(self.home.ca_file), "autocommit": True, "connect_timeout": 10}
        return pymysql.connect(host=door[0], port=door[1], **{**usual, **options})

    def administrate(self, instance: str, sql: str, *values: Any) -> list[list[Any]]:
        asked = {"instance": instance, "sql": sql, "parameters": list(values)}
        return list(client.call_lab_api(self.home, "mysql-sql", asked)["rows"])


KINDS: Mapping[str, type[ProgramCluster]] = {POSTGRESQL: ProgramCluster, MYSQL: MySqlCluster}


def known_cluster(home: Home, name: str, environ: Mapping[str, str]) -> ProgramCluster:
    """A cluster that is there, with the login in `environ`. Raises client.RegionError, which says what to do."""
    clusters = {item["id"]: item for item in client.region_status(home)["clusters"]}
    if name not in clusters:
        raise client.RegionError(f"There is no cluster {name!r}. There are: {', '.join(clusters) or 'none'}.")
    engine = aws(home).describe_db_clusters(DBClusterIdentifier=name)["DBClusters"][0]["Engine"]
    user, password, database = LOGIN_VARIABLES[engine]
    if not environ.get(user) or not environ.get(password):
        raise client.RegionError(f"Set {user} and {password} to the login of your program in {name}.")
    if not (chosen := environ.get(database, clusters[name]["database"])):
        raise client.RegionError(f"Set {database} to the database of your program in {name}.")
    found = KINDS[engine](home, name, Login(environ[user], environ[password], chosen))
    try:
        found.connect().close()
    except Exception as error:  # each driver has its own
        raise client.RegionError(
            f"Nobody can sign in to {name} with {user} and {password}. {error}"
        ) from error
    return found


def create(
    home: Home,
    name: str,
    readers: int,
    *,
    engine: str = POSTGRESQL,
    database: str = "postgres",
    sign_in: str = "password",
    parameters: Mapping[str, str] | None = None,
    tags: Sequence[Mapping[str, str]] = (),
) -> ProgramCluster:
    """Create a cluster in the running region, and wait until all of it answers. Raises TimeoutError."""
    login = Login(USER, "" if sign_in == "secret" else secrets.token_hex(12), database)
    made = KINDS[engine](home, name, login)
    asked: dict[str, Any] = {"DatabaseName": database, "Tags": list(tags)}
    if sign_in == "secret":
        asked["ManageMasterUserPassword"] = True
    elif sign_in == "token":
        asked |= {"MasterUsername": OWNER, "EnableIAMDatabaseAuthentication": True}
    if engine == MYSQL:
        # Its drivers have no common way to be told of TLS, so a program's settings can't do that.
        parameters = {"require_secure_transport": "OFF", **(parameters or {})}
    if parameters:
        asked["DBClusterParameterGroupName"] = parameter_group(made.rds, name, parameters, engine)
    shown = made.create(readers + 1, **asked)
    made.wait()
    if sign_in == "secret":
        made.login = replace(login, secret=shown["MasterUserSecret"]["SecretArn"])
    elif sign_in == "token":
        made.login = replace(login, password="")
        made.administrate(made.roles()[0], f"CREATE ROLE {USER} LOGIN; GRANT rds_iam TO {USER}; {GRANTS}")
    return made


def parameter_group(rds: Any, name: str, parameters: Mapping[str, str], engine: str = POSTGRESQL) -> str:
    """Create a cluster parameter group with these values, and return its name."""
    (version,) = rds.describe_db_engine_versions(Engine=engine, DefaultOnly=True)["DBEngineVersions"]
    group, family = {"DBClusterParameterGroupName": name}, version["DBParameterGroupFamily"]
    rds.create_db_cluster_parameter_group(
        **group, DBParameterGroupFamily=family, Description="of a program's cluster"
    )
    for key, value in parameters.items():
        changed = {"ParameterName": key, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
        rds.modify_db_cluster_parameter_group(**group, Parameters=[changed])
    return name


@contextmanager
def own_cluster(
    name: str, readers: int, progress: Callable[[str], None] = lambda _step: None, **asked: Any
) -> Iterator[ProgramCluster]:
    """A cluster in a region of its own; `asked` goes to `create`. Raises client.RegionError, TimeoutError."""
    with own_region(name, progress) as home:
        progress("making a cluster")
        yield create(home, name, readers, **asked)
