"""The container's entry point: starts the region, creates a cluster and exits when the region does.

The cluster has a writer and a reader. As in the postgres image, its login and database come from environment
variables, and its parameters from arguments such as `-c max_connections=50`.
"""

from __future__ import annotations

import os
import secrets
import signal
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

import click
import psycopg
from psycopg import sql

from aurora_lab.common.home import DEFAULT_REGION, DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.schema.documents import REGION
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS, Login, ProgramCluster, create_parameter_group

API_PORT, WRITER_PORT, READER_PORT = 4566, 5432, 5433
DNS_ID = "clocalregion"
"""The same in every container, so that a network alias can be an endpoint's name."""
TEMPLATES_FOLDER = Path(os.environ.get("AURORA_LAB_TEMPLATES", "/opt/aurora-lab/templates"))
READY_FILE = Path("/dev/shm/aurora-lab-ready")
"""The health check tests for this file, because a connection would resume a paused cluster. A restart removes it."""
POLL_SECONDS = 0.1
MIN_PASSWORD_LENGTH = 8
IGNORED_PARAMETERS = frozenset({"fsync", "full_page_writes"})
"""Parameters that Testcontainers' PostgreSQL modules set, but that Aurora doesn't let users change."""


def main(arguments: Sequence[str]) -> int:
    for signum in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signum, lambda *_: sys.exit(0))
    READY_FILE.unlink(missing_ok=True)
    home = Home(Path(os.environ["AURORA_LAB_HOME"]))
    cluster = cluster_from_environment(home, os.environ)
    try:
        cluster_parameters = parse_parameters(arguments)
        region_pid = start_region_and_load_boto3(home, cluster.name)
        existing = cluster.rds.describe_db_clusters()["DBClusters"]
        if cluster.name not in {description["DBClusterIdentifier"] for description in existing}:
            create_cluster(cluster, cluster_parameters)
        cluster.wait_until_healthy()
        print_endpoints(cluster)
        READY_FILE.touch()
        return wait_for_region_exit(region_pid)
    except (client.RegionError, psycopg.Error, TimeoutError, ValueError) as error:
        click.echo(error, err=True)
        return 1
    except Exception as error:
        if not type(error).__module__.startswith("botocore"):
            raise
        click.echo(error, err=True)
        return 1
    finally:
        client.stop_region(home)


def start_region_and_load_boto3(home: Home, cluster: str) -> int:
    """Run `start_region`, and load boto3 meanwhile to save time. Return the region's process ID.

    Loading boto3 takes half as long as starting the region.
    """
    with ThreadPoolExecutor(1) as executor:
        future = executor.submit(start_region, home, cluster)
        import boto3  # noqa: PLC0415

        boto3.client("rds", DEFAULT_REGION, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET)
        return future.result()


def cluster_from_environment(home: Home, environ: Mapping[str, str]) -> ProgramCluster:
    user = environ.get("POSTGRES_USER") or "postgres"
    login = Login(user, environ.get("POSTGRES_PASSWORD") or "postgres", environ.get("POSTGRES_DB") or user)
    return ProgramCluster(home, environ.get("DB_CLUSTER_IDENTIFIER") or "aurora", login)


def parse_parameters(arguments: Sequence[str]) -> dict[str, str]:
    """Return the parameters in `postgres -c NAME=VALUE …`. Raise ValueError for any other arguments."""
    tokens = list(arguments)
    if tokens[:1] == ["postgres"]:
        del tokens[0]
    pairs = [token.partition("=") for token in tokens[1::2]]
    if (
        any(token != "-c" for token in tokens[::2])
        or len(tokens) % 2
        or not all(value for *_, value in pairs)
    ):
        raise ValueError(f"{' '.join(tokens)!r} isn't understood. Set parameters with `-c NAME=VALUE`.")
    return {name: value for name, _, value in pairs if name not in IGNORED_PARAMETERS}


def start_region(home: Home, cluster: str) -> int:
    """Start the region with its ports open to other machines, and return its process ID. May raise RegionError."""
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
        return client.launch_subprocess([*arguments, *options], *rest)

    return client.start_region(home, "embedded", templates=TEMPLATES_FOLDER, launcher=launch).pid


def create_cluster(cluster: ProgramCluster, cluster_parameters: Mapping[str, str]) -> None:
    """Create the cluster with a writer and a reader. Raise botocore's ClientError if the API refuses a request.

    The cluster has a temporary password until both instances are available, because some clients treat the first
    successful login as readiness.
    """
    rds, login, temporary_password = cluster.rds, cluster.login, secrets.token_hex(12)
    group = (
        {"DBClusterParameterGroupName": create_parameter_group(rds, cluster.name, cluster_parameters)}
        if cluster_parameters
        else {}
    )
    cluster.create(2, MasterUserPassword=temporary_password, DatabaseName=login.database, **group)
    wait_or_raise(
        partial(are_instances_available, cluster),
        f"{cluster.name} is available",
        READY_TIMEOUT_SECONDS,
        POLL_SECONDS,
        download_heartbeat,
    )
    cluster.wait_until_healthy()
    if len(login.password) >= MIN_PASSWORD_LENGTH:
        params = {"MasterUserPassword": login.password, "ApplyImmediately": True}
        rds.modify_db_cluster(DBClusterIdentifier=cluster.name, **params)
    else:
        # RDS refuses passwords such as `test`, but SQL may set them.
        user, password = sql.Identifier(login.user), sql.Literal(login.password)
        with cluster.connect(password=temporary_password) as connection:
            connection.execute(sql.SQL("ALTER ROLE {} PASSWORD {}").format(user, password))
    wait_or_raise(partial(can_sign_in, cluster), f"{login.user} can sign in")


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
