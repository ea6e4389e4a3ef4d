"""The container's entry point: starts the region, creates a cluster and exits when the region does.

The cluster has a writer and a reader. As in the postgres image, its login and database come from environment
variables, its parameters from arguments such as `-c max_connections=50`, and its first data from init scripts.
"""

import os
import re
import secrets
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

import click
import psycopg
from psycopg import sql
lazy import boto3

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import DEFAULT_REGION, DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.state.validation import validate_password
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, Login, ProgramCluster, create_parameter_group
from aurora_lab.testing.temporary_region import require_region_info

API_PORT, WRITER_PORT, READER_PORT = 4566, 5432, 5433
DNS_ID = "clocalregion"
"""The same in every container, so that a network alias can be an endpoint's name."""
TEMPLATES_FOLDER = Path(os.environ.get("AURORA_LAB_TEMPLATES", "/opt/aurora-lab/templates"))
READY_FILE = Path("/dev/shm/aurora-lab-ready")
"""The health check tests for this file, because a connection would resume a paused cluster. A restart removes it."""
PASSWORD_FILE = Path("/dev/shm/aurora-lab-pgpass")
"""The image's PGPASSFILE. As in the postgres image, clients in the container need no password."""
INIT_FOLDER = Path("/docker-entrypoint-initdb.d")
POLL_SECONDS = 0.1
DEFAULT_NAME = "postgres"
IGNORED_VARIABLES = ("POSTGRES_HOST_AUTH_METHOD", "POSTGRES_INITDB_ARGS", "POSTGRES_INITDB_WALDIR", "PGDATA")
CREATE_USER_SQL = """
CREATE ROLE {user} LOGIN CREATEDB CREATEROLE ROLE CURRENT_USER;
GRANT rds_superuser TO {user} WITH ADMIN OPTION;
ALTER DATABASE postgres OWNER TO {user};
ALTER DATABASE template1 OWNER TO {user}"""
"""Gives a user the master user's privileges."""
IGNORED_PARAMETERS = frozenset({"fsync", "full_page_writes"})
"""Parameters that Testcontainers' PostgreSQL modules set, but that Aurora doesn't let users change."""


def main(arguments: Sequence[str]) -> int:
    if arguments and arguments[0] != "postgres" and not arguments[0].startswith("-"):
        return run_other_command(arguments)
    for signum in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signum, lambda *_: sys.exit(0))
    READY_FILE.unlink(missing_ok=True)
    home = Home(Path(os.environ["AURORA_LAB_HOME"]))
    for name in filter(os.environ.get, IGNORED_VARIABLES):
        click.echo(f"{name} is ignored, because Aurora has no such setting.", err=True)
    try:
        cluster = cluster_from_environment(home, os.environ)
        cluster_parameters = parse_parameters(arguments)
        write_password_file(cluster.login)
        # While scripts run, no port is published, so that no client finds half a schema.
        has_scripts = INIT_FOLDER.exists() and any(file.name[0] != "." for file in INIT_FOLDER.iterdir())
        region_pid = start_region_and_load_boto3(home, cluster.name, publish=not has_scripts)
        initialize_once(cluster, cluster_parameters, has_scripts)
        if has_scripts:
            client.stop_region(home)
            region_pid = start_region(home, cluster.name)
        cluster.wait_until_healthy()
        print_endpoints(cluster)
        READY_FILE.touch()
        return wait_for_region_exit(region_pid)
    except subprocess.CalledProcessError:  # the script has printed its error
        return 1
    except (client.RegionError, psycopg.Error, OSError, ValueError) as error:
        click.echo(error, err=True)
        return 1
    except Exception as error:
        if not type(error).__module__.startswith("botocore"):
            raise
        click.echo(error, err=True)
        return 1
    finally:
        client.stop_region(home)


def run_other_command(arguments: Sequence[str]) -> int:
    """Replace this process with a command such as `bash`, as the postgres image does. Return only if that fails."""
    try:
        os.execvp(arguments[0], list(arguments))
    except OSError as error:
        click.echo(f"{arguments[0]}: {error.strerror}", err=True)
    return 127


def start_region_and_load_boto3(home: Home, cluster: str, *, publish: bool) -> int:
    """Run `start_region`, and load boto3 meanwhile to save time. Return the region's process ID.

    Loading boto3 takes half as long as starting the region.
    """
    with ThreadPoolExecutor(1) as executor:
        future = executor.submit(start_region, home, cluster, publish=publish)
        boto3.client("rds", DEFAULT_REGION, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET)
        return future.result()


def cluster_from_environment(home: Home, environ: Mapping[str, str]) -> ProgramCluster:
    """Raise OSError or ValueError if there is no password, or a variable that ends in `_FILE` can't be used."""

    def read(name: str, default: str = DEFAULT_NAME) -> str:
        if not (file := environ.get(f"{name}_FILE")):
            return environ.get(name) or default
        if environ.get(name):
            raise ValueError(f"Set either {name} or {name}_FILE, not both.")
        return Path(file).read_text(encoding="utf-8").rstrip("\n") or default

    user = read("POSTGRES_USER")
    if not (password := read("POSTGRES_PASSWORD", "")):
        raise ValueError(
            "The database user needs a password. Set POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE, for example with "
            "`docker run -e POSTGRES_PASSWORD`, which takes it from your shell."
        )
    login = Login(user, password, read("POSTGRES_DB", user))
    return ProgramCluster(home, environ.get("DB_CLUSTER_IDENTIFIER") or "aurora", login)


def write_password_file(login: Login) -> None:
    password = re.sub(r"[\\:]", r"\\\g<0>", login.password)
    write_atomically(PASSWORD_FILE, f"*:*:*:*:{password}\n", mode=0o600)


def parse_parameters(arguments: Sequence[str]) -> dict[str, str]:
    """Return the parameters in `postgres -c NAME=VALUE --NAME=VALUE …`. Raise ValueError for any other arguments."""
    tokens = iter(arguments[1:] if list(arguments[:1]) == ["postgres"] else arguments)
    parameters = {}
    for token in tokens:
        name, _, value = (next(tokens, "") if token == "-c" else token[2:]).partition("=")
        if not (token.startswith(("-c", "--")) and name and value):
            raise ValueError(
                f"{' '.join(arguments)!r} isn't understood. Set parameters with `-c NAME=VALUE`."
            )
        parameters[name.replace("-", "_")] = value
    return {name: value for name, value in parameters.items() if name not in IGNORED_PARAMETERS}


def start_region(home: Home, cluster: str, *, publish: bool = True) -> int:
    """Start the region, and return its process ID. `publish` opens its ports to others. May raise RegionError."""
    home.ensure_private()
    if not home.state.exists():
        with closing(Store(home.state)) as store:
            store.put(REGION, "self", {**asdict(load_identity(store)), "dns_id": DNS_ID})
    options = [
        f"--publish-api={API_PORT}",
        f"--publish={WRITER_PORT}={names.cluster_endpoint(cluster, DNS_ID, DEFAULT_REGION)}",
        f"--publish={READER_PORT}={names.reader_endpoint(cluster, DNS_ID, DEFAULT_REGION)}",
    ]

    def launch(arguments: Sequence[str], *rest: Any) -> client.RegionProcess:
        return client.launch_subprocess([*arguments, *options] if publish else arguments, *rest)

    return client.start_region(home, "embedded", templates=TEMPLATES_FOLDER, launcher=launch).pid


def initialize_once(
    cluster: ProgramCluster, cluster_parameters: Mapping[str, str], has_scripts: bool
) -> None:
    """Create the cluster and run the init scripts, unless an earlier start has completed that."""
    rds = cluster.rds
    unfinished = cluster.home.folder / f"{cluster.name}.initializing"
    if cluster.name in {each["DBClusterIdentifier"] for each in rds.describe_db_clusters()["DBClusters"]}:
        if not unfinished.exists():
            return
        cluster.wait_until_healthy()
        cluster.delete()
    if unfinished.exists():
        with suppress(rds.exceptions.DBParameterGroupNotFoundFault):
            rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName=cluster.name)
    unfinished.touch()
    create_cluster(cluster, cluster_parameters)
    if has_scripts:
        run_init_scripts(cluster)
    unfinished.unlink()


def create_cluster(cluster: ProgramCluster, cluster_parameters: Mapping[str, str]) -> None:
    """Create the cluster with a writer and a reader. Raise botocore's ClientError if the API refuses a request.

    The API refuses names and passwords that the postgres image takes, such as `user`, `test-db` and `test`. Those are
    set with SQL, as they would be on AWS. The password comes last, because some clients treat the first successful
    login as readiness.
    """
    rds, login, engine = cluster.rds, cluster.login, ENGINES[cluster.engine]
    is_master = is_valid(engine.validate_master_username, login.user)
    master_login = Login(login.user if is_master else DEFAULT_NAME, secrets.token_hex(12))
    master = ProgramCluster(cluster.home, cluster.name, master_login)
    params = {}
    statements = [] if is_master else [CREATE_USER_SQL]
    if cluster_parameters:
        params["DBClusterParameterGroupName"] = create_parameter_group(rds, cluster.name, cluster_parameters)
    if is_valid(engine.validate_database_name, login.database):
        params["DatabaseName"] = login.database
    elif login.database != "template1":
        statements.append("CREATE DATABASE {database}")
    statements.append("ALTER DATABASE {database} OWNER TO {user}")
    master.create(2, **params)
    wait_or_raise(
        partial(are_instances_available, cluster),
        f"{cluster.name} is available",
        READY_TIMEOUT_SECONDS,
        POLL_SECONDS,
        download_heartbeat,
    )
    cluster.wait_until_healthy()
    names = {"user": sql.Identifier(login.user), "database": sql.Identifier(login.database)}
    with master.connect() as connection:
        for statement in statements:
            connection.execute(sql.SQL(statement).format(**names))
        if is_master and is_valid(validate_password, login.password):
            rds.modify_db_cluster(
                DBClusterIdentifier=cluster.name, MasterUserPassword=login.password, ApplyImmediately=True
            )
        else:
            connection.execute(sql.SQL("ALTER ROLE {} PASSWORD {}").format(names["user"], login.password))
    wait_or_raise(partial(can_sign_in, cluster), f"{login.user} can sign in")


def is_valid(validate: Callable[[str], None], value: str) -> bool:
    try:
        validate(value)
    except AwsError:
        return False
    return True


def run_init_scripts(cluster: ProgramCluster) -> None:
    """Raise CalledProcessError if one fails."""
    login = cluster.login
    variables = {
        **os.environ,
        **cluster.home.environment(require_region_info(cluster.home)),
        "PGHOST": cluster.endpoint,
        "PGUSER": login.user,
        "PGPASSWORD": login.password,
        "POSTGRES_USER": login.user,
        "POSTGRES_PASSWORD": login.password,
        "POSTGRES_DB": login.database,
    }
    subprocess.run([Path(__file__).with_name("run_init_scripts"), INIT_FOLDER], env=variables, check=True)


def are_instances_available(cluster: ProgramCluster) -> bool:
    """Return whether all instances are available. This costs the region a sixth as much as a full health check."""
    instances = cluster.rds.describe_db_instances()["DBInstances"]
    return all(instance["DBInstanceStatus"] == "available" for instance in instances)


def can_sign_in(cluster: ProgramCluster) -> bool:
    try:
        cluster.connect().close()
    except psycopg.OperationalError:
        return False
    return True


def print_endpoints(cluster: ProgramCluster) -> None:
    """Print the ports and host names, with PostgreSQL's ready message, which Testcontainers waits for."""
    click.echo(f"AWS API: port {API_PORT}")
    for role, port, name in (
        ("writer", WRITER_PORT, cluster.endpoint),
        ("reader", READER_PORT, cluster.reader_endpoint),
    ):
        click.echo(f"{role}: database system is ready to accept connections on port {port}, also as {name}")


def wait_for_region_exit(region_pid: int) -> int:
    """Reap child processes, including orphans, until the region exits. Return its exit code."""
    while True:
        pid, status = os.wait()
        if pid == region_pid:
            return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
