"""Creates, inspects and breaks the cluster of a program under test.

`temporary_cluster` uses a separate region, so that taking down an AZ doesn't affect a learner's clusters.
"""

import json
import secrets
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import psycopg
lazy import pymysql

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.common.type_aliases import Document, Environment, LineWriter
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses, endpoint_socket_addresses
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat
from aurora_lab.testing.temporary_region import (
    aws_client,
    psycopg_options,
    require_region_info,
    temporary_region,
)

AddressesByHost = dict[str, str]
"""The IP address of each endpoint, by host name."""

JsonRows = list[list[Any]]
"""The result of a query as the lab's API returns it, with a list for each row."""

POSTGRESQL = "aurora-postgresql"
MYSQL = "aurora-mysql"
DEFAULT_INSTANCE_CLASS = "db.r6g.large"
APP_USER = "app"
TOKEN_MASTER_USER = "owner"
"""The master user of a cluster in which the program signs in with auth tokens."""
APP_USER_GRANTS_SQL = f"""
ALTER SCHEMA public OWNER TO {APP_USER};
DO $$ BEGIN EXECUTE format('GRANT ALL ON DATABASE %I TO {APP_USER}', current_database()); END $$"""
SIGN_IN_METHODS = ("password", "secret", "token")
"""See `Login`."""
LOGIN_VARIABLES = {
    POSTGRESQL: ("PGUSER", "PGPASSWORD", "PGDATABASE"),
    MYSQL: ("MYSQL_USER", "MYSQL_PWD", "MYSQL_DATABASE"),
}
READY_TIMEOUT_SECONDS = 120.0
POLL_SECONDS = 0.05


@dataclass(frozen=True)
class Login:
    """A program's credentials and database.

    If `password` is empty, the program generates an auth token or reads the password from Secrets Manager.
    """

    user: str
    password: str
    database: str = "postgres"
    secret: str = ""
    """The ARN of the secret that holds the password."""

    @property
    def uses_tokens(self) -> bool:
        return not (self.password or self.secret)


class ClusterNotFoundError(client.RegionError, LookupError):
    """The region has no cluster of that name."""


class ProgramCluster:
    """A client for the DB cluster of a program under test. Any method may raise `client.RegionError`."""

    engine = POSTGRESQL

    def __init__(self, home: Home, name: str, login: Login) -> None:
        self.home = home
        self.name = name
        self.login = login

    @property
    def rds(self) -> Any:
        return aws_client(self.home)

    def describe(self) -> Document:
        """Return the cluster's entry in DescribeDBClusters."""
        return dict(self.rds.describe_db_clusters(DBClusterIdentifier=self.name)["DBClusters"][0])

    @cached_property
    def _description(self) -> Document:
        return self.describe()

    @property
    def endpoint(self) -> str:
        return str(self._description["Endpoint"])

    @property
    def reader_endpoint(self) -> str:
        return str(self._description["ReaderEndpoint"])

    @property
    def port(self) -> int:
        return require_region_info(self.home).port

    @property
    def router_address(self) -> str:
        """The IP address that serves all endpoints, for clients that name theirs in the TLS handshake."""
        return require_region_info(self.home).address

    @property
    def has_dedicated_address(self) -> bool:
        """Whether the writer endpoint's host name and `port` reach a listener that serves no other endpoint."""
        return self.endpoint_addresses().get(self.endpoint) != self.router_address

    @property
    def accepts_passwords(self) -> bool:
        """False behind the internet access gateway of express configuration, which accepts only auth tokens."""
        return not self._description.get("InternetAccessGatewayEnabled")

    @property
    def has_superuser(self) -> bool:
        """Whether `execute_as_admin` runs with superuser privileges."""
        return True

    def endpoint_addresses(self) -> AddressesByHost:
        """Return the IP address of each endpoint, by host name."""
        return endpoint_ip_addresses(self.home)

    def create(self, instances: int, size: str = DEFAULT_INSTANCE_CLASS, **params: Any) -> Document:
        """Create the cluster with instances NAME-1, NAME-2 … and return its description, without waiting.

        Further keyword arguments go to CreateDBCluster.
        """
        cluster = {"DBClusterIdentifier": self.name, "Engine": self.engine}
        password = {"MasterUserPassword": self.login.password} if self.login.password else {}
        response = self.rds.create_db_cluster(
            **{**cluster, "MasterUsername": self.login.user, **password, **params}
        )
        for number in range(1, instances + 1):
            instance = {"DBInstanceIdentifier": f"{self.name}-{number}", "DBInstanceClass": size}
            self.rds.create_db_instance(**cluster, **instance)
        return dict(response["DBCluster"])

    def delete(self) -> None:
        """Delete the cluster and its instances, and wait until it is gone."""
        # Delete the readers first. Deleting the writer while readers exist would cause a failover.
        for instance in sorted(self.status()["instances"], key=lambda instance: instance["role"] == "writer"):
            self.rds.delete_db_instance(DBInstanceIdentifier=instance["id"])
        self.rds.delete_db_cluster(DBClusterIdentifier=self.name, SkipFinalSnapshot=True)
        self.rds.get_waiter("db_cluster_deleted").wait(DBClusterIdentifier=self.name)

    def status(self) -> Document:
        return self.cluster_status(self.name)

    def cluster_status(self, name: str) -> Document:
        """Return a cluster's entry in `aurora-lab status`. May raise `ClusterNotFoundError`."""
        clusters: list[Document] = client.region_status(self.home)["clusters"]
        for cluster in clusters:
            if cluster["id"] == name:
                return cluster
        raise ClusterNotFoundError(f"There is no cluster {name}.")

    def writer_and_readers(self) -> tuple[str, list[str]]:
        """Return the identifier of the writer and the sorted identifiers of the readers."""
        # The status would measure every server.
        if (roles := client.call_lab_api(self.home, "roles").get(self.name)) is None:
            raise ClusterNotFoundError(f"There is no cluster {self.name}.")
        writer = next(name for name, is_reader in roles.items() if not is_reader)
        return writer, sorted(roles.keys() - {writer})

    def has_used_other_endpoint(self) -> bool:
        """Return whether the region's recent connections include one to anything but the writer endpoint."""
        connections = client.call_lab_api(self.home, "connections")["connections"]
        return any(connection["host"] != self.endpoint for connection in connections)

    def is_healthy(self) -> bool:
        """Return whether all instances run and all storage nodes are in sync.

        Storage nodes are ignored in a cluster without instances, where they have no writer to replicate from.
        """
        try:
            status = self.status()
        except client.RegionError:
            return False
        return (
            status["status"] == "available"
            and all(
                instance["status"] == "available" and instance["server"] == "running"
                for instance in status["instances"]
            )
            and not (status["instances"] and self.out_of_sync_nodes(status))
        )

    def out_of_sync_nodes(self, status: Document | None = None) -> list[str]:
        """Return the storage nodes that are not in sync. Aurora MySQL has no storage nodes."""
        nodes = ((status or self.status())["volume"] or {}).get("nodes", [])
        return [node["id"] for node in nodes if node["state"] != "in-sync"]

    def progress_snapshot(self) -> str:
        """Return the status of all clusters as a string. `wait_for` treats any change in it as progress."""
        try:
            clusters = client.region_status(self.home)["clusters"]
        except client.RegionError:
            return ""
        return str(
            [
                (
                    cluster["id"],
                    cluster["status"],
                    [
                        (instance["id"], instance["role"], instance["status"], instance["server"])
                        for instance in cluster["instances"]
                    ],
                    [node["state"] for node in (cluster["volume"] or {}).get("nodes", [])],
                )
                for cluster in clusters
            ]
        )

    def wait_for(
        self, condition: Callable[[], object], what: str, seconds: float = READY_TIMEOUT_SECONDS
    ) -> None:
        """Wait until `condition` is true. Raise TimeoutError after `seconds` without progress.

        `what` describes the condition in the error message.
        """
        wait_or_raise(
            condition, what, seconds, POLL_SECONDS, lambda: (self.progress_snapshot(), download_heartbeat())
        )

    def wait_until_healthy(self, seconds: float = READY_TIMEOUT_SECONDS) -> None:
        """Wait until `is_healthy` is true. Raise TimeoutError after `seconds` without progress."""
        self.wait_for(self.is_healthy, f"{self.name} is available", seconds)

    def connect(self, host: str = "", **options: Any) -> psycopg.Connection[Any]:
        """Connect with the program's login, by default to the writer endpoint. May raise psycopg.Error."""
        host = host or self.endpoint
        password = self.auth_token(host, self.login.user) if self.login.uses_tokens else self._password()
        defaults = psycopg_options(self.home, host, self.login.user, password)
        return psycopg.connect(
            **{**defaults, "dbname": self.login.database, "connect_timeout": 10, **options}
        )

    def _password(self) -> str:
        if not self.login.secret:
            return self.login.password
        secret = aws_client(self.home, "secretsmanager").get_secret_value(SecretId=self.login.secret)
        return str(json.loads(secret["SecretString"])["password"])

    def auth_token(self, host: str, user: str) -> str:
        return str(self.rds.generate_db_auth_token(host, self.port, user))

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> JsonRows:
        """Run a statement on one instance as the region's administrator and return its rows."""
        params = {"instance": instance, "database": self.login.database, "sql": sql}
        rows: JsonRows = client.call_lab_api(
            self.home, "sql", {**params, "parameters": list(values) or None}
        )["rows"]
        return rows

    def inject_fault(self, kind: str, name: str, action: str) -> None:
        """Inject or undo a fault, as `aurora-lab fault` does."""
        body = {"kind": kind, "name": name, "action": action}
        client.call_lab_api(
            self.home, "fault", {**body, "cluster": self.name} if kind == "storage-node" else body
        )

    @contextmanager
    def hold_outage(self, seconds: float) -> Iterator[None]:
        """If the writer goes down in this block, keep the cluster without a reachable one for at least `seconds`."""
        body = {"kind": "downtime", "name": self.name, "action": "hold", "seconds": seconds}
        client.call_lab_api(self.home, "fault", body)
        try:
            yield
        finally:
            self.inject_fault("downtime", self.name, "undo")


class MySqlCluster(ProgramCluster):
    """A `ProgramCluster` for Aurora MySQL."""

    engine = MYSQL

    @property
    def port(self) -> int:
        return endpoint_socket_addresses(self.home)[self.endpoint][1]

    @property
    def has_dedicated_address(self) -> bool:
        return True  # a MySQL endpoint has a dedicated IP address, or else a dedicated port

    def connect(self, host: str = "", **options: Any) -> Any:
        """Connect with PyMySQL to the endpoint's address, verifying TLS. May raise pymysql.Error or OSError."""
        if (address := endpoint_socket_addresses(self.home).get(host or self.endpoint)) is None:
            raise OSError(f"{host} doesn't resolve to an address yet")
        login = {"user": self.login.user, "password": self._password(), "database": self.login.database}
        defaults = {**login, "ssl_ca": str(self.home.ca_file), "autocommit": True, "connect_timeout": 10}
        return pymysql.connect(host=address[0], port=address[1], **{**defaults, **options})

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> JsonRows:
        params = {"instance": instance, "sql": sql, "parameters": list(values)}
        return list(client.call_lab_api(self.home, "mysql-sql", params)["rows"])


CLUSTER_CLASSES: Mapping[str, type[ProgramCluster]] = {POSTGRESQL: ProgramCluster, MYSQL: MySqlCluster}


def open_existing_cluster(home: Home, name: str, environ: Environment) -> ProgramCluster:
    """Return a client for an existing cluster, using the login in `environ`.

    Raise `client.RegionError` with advice for the user if the cluster is missing or the login fails.
    """
    status = client.region_status(home)
    clusters = {entry["id"]: entry for entry in status["clusters"]}
    if name not in clusters:
        if any(entry["id"] == name for entry in (*status["databases"], *status["dsql"])):
            raise client.RegionError(
                f"{name} is an RDS instance or a DSQL cluster. The drill supports only Aurora clusters."
            )
        raise client.RegionError(
            f"There is no cluster {name!r}. Existing clusters: {', '.join(clusters) or 'none'}."
        )
    if all(instance["role"] != "writer" for instance in clusters[name]["instances"]):
        raise client.RegionError(
            f"{name} has no writer. Add an instance, or use the cluster that it replicates from, or promote it."
        )
    (description,) = aws_client(home).describe_db_clusters(DBClusterIdentifier=name)["DBClusters"]
    engine = description["Engine"]
    user_variable, password_variable, database_variable = LOGIN_VARIABLES[engine]
    accepts_tokens = engine == POSTGRESQL and description["IAMDatabaseAuthenticationEnabled"]
    password = environ.get(password_variable, "")
    if accepts_tokens and "X-Amz-Signature=" in password:
        raise client.RegionError(
            f"{password_variable} is an auth token, which would expire during the drill. Unset it, and let your "
            "program generate a token for each connection."
        )
    if not environ.get(user_variable) or not (password or accepts_tokens):
        raise client.RegionError(
            f"Set {user_variable} and {password_variable} to your program's credentials for {name}."
        )
    if not (database_name := environ.get(database_variable, clusters[name]["database"])):
        raise client.RegionError(f"Set {database_variable} to your program's database in {name}.")
    cluster = CLUSTER_CLASSES[engine](home, name, Login(environ[user_variable], password, database_name))
    try:
        cluster.connect().close()
    except Exception as error:  # each driver has its own exception classes
        credential = password_variable if password else f"an auth token (since {password_variable} isn't set)"
        raise client.RegionError(
            f"Signing in to {name} with {user_variable} and {credential} failed. {error}"
        ) from error
    return cluster


def create_cluster(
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
    """Create a cluster in the running region and wait until it is healthy. May raise TimeoutError."""
    login = Login(APP_USER, "" if sign_in == "secret" else secrets.token_hex(12), database)
    cluster = CLUSTER_CLASSES[engine](home, name, login)
    params: Document = {"DatabaseName": database, "Tags": list(tags)}
    if sign_in == "secret":
        params["ManageMasterUserPassword"] = True
    elif sign_in == "token":
        params |= {"MasterUsername": TOKEN_MASTER_USER, "EnableIAMDatabaseAuthentication": True}
    if engine == MYSQL:
        # MySQL drivers have no common setting for TLS, so the program's environment can't turn it on.
        parameters = {"require_secure_transport": "OFF", **(parameters or {})}
    if parameters:
        params["DBClusterParameterGroupName"] = create_parameter_group(cluster.rds, name, parameters, engine)
    description = cluster.create(readers + 1, **params)
    cluster.wait_until_healthy()
    if sign_in == "secret":
        cluster.login = replace(login, secret=description["MasterUserSecret"]["SecretArn"])
    elif sign_in == "token":
        cluster.login = replace(login, password="")
        cluster.execute_as_admin(
            cluster.writer_and_readers()[0],
            f"CREATE ROLE {APP_USER} LOGIN; GRANT rds_iam TO {APP_USER}; {APP_USER_GRANTS_SQL}",
        )
    return cluster


def create_parameter_group(
    rds: Any, name: str, parameters: Mapping[str, str], engine: str = POSTGRESQL
) -> str:
    """Create a cluster parameter group with these values, and return its name."""
    (version,) = rds.describe_db_engine_versions(Engine=engine, DefaultOnly=True)["DBEngineVersions"]
    group = {"DBClusterParameterGroupName": name}
    family = version["DBParameterGroupFamily"]
    rds.create_db_cluster_parameter_group(
        **group, DBParameterGroupFamily=family, Description="of a program's cluster"
    )
    for key, value in parameters.items():
        if (key, family) == ("authentication_policy", "aurora-mysql8.0"):
            continue  # version 3 has no such parameter, and always uses mysql_native_password (FACTS 12.19)
        parameter = {"ParameterName": key, "ParameterValue": value, "ApplyMethod": "pending-reboot"}
        rds.modify_db_cluster_parameter_group(**group, Parameters=[parameter])
    return name


@contextmanager
def temporary_cluster(
    name: str, readers: int, progress: LineWriter = lambda _step: None, **options: Any
) -> Iterator[ProgramCluster]:
    """Yield a new cluster in a temporary region. Further keyword arguments go to `create_cluster`.

    May raise `client.RegionError` or TimeoutError.
    """
    with temporary_region(name, progress) as home:
        progress("making a cluster")
        yield create_cluster(home, name, readers, **options)
