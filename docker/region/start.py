"""The container's program: starts the region, makes a cluster in it, and ends with the region.

The cluster has a writer and a reader. Its login and database come from the postgres image's variables, and so do its
parameters: `-c max_connections=50`.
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

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import DEFAULT_REGION, DUMMY_KEY, DUMMY_SECRET, Home
from aurora_lab.emulator.controlplane.resources.documents import REGION
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.store import Store
from aurora_lab.emulator.endpoints import names
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import READY_SECONDS, Login, ProgramCluster, parameter_group

API_PORT, WRITER_PORT, READER_PORT = 4566, 5432, 5433
DNS_ID = "clocalregion"
"""The same in every container, so that a network alias can be an endpoint's name."""
TEMPLATES = Path(os.environ.get("AURORA_LAB_TEMPLATES", "/opt/aurora-lab/templates"))
READY = Path("/dev/shm/aurora-lab-ready")
"""What the health check looks for; gone when the container restarts. A connection would wake a paused cluster."""
POLL_SECONDS = 0.1
SHORTEST_PASSWORD = 8
NOBODYS = frozenset({"fsync", "full_page_writes"})
"""Parameters that Testcontainers' PostgreSQL modules set, and that Aurora keeps to itself."""


def main(arguments: Sequence[str]) -> int:
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: sys.exit(0))
    READY.unlink(missing_ok=True)
    home = Home(Path(os.environ["AURORA_LAB_HOME"]))
    cluster = wanted(home, os.environ)
    try:
        given = parameters(arguments)
        region = start_meanwhile(home, cluster.name)
        there = cluster.rds.describe_db_clusters()["DBClusters"]
        if cluster.name not in {each["DBClusterIdentifier"] for each in there}:
            create(cluster, given)
        cluster.wait()
        tell(cluster)
        READY.touch()
        return until_it_ends(region)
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


def start_meanwhile(home: Home, cluster: str) -> int:
    """Like `start`, and load boto3 meanwhile, which takes half as long."""
    with ThreadPoolExecutor(1) as thread:
        started = thread.submit(start, home, cluster)
        import boto3  # noqa: PLC0415

        boto3.client("rds", DEFAULT_REGION, aws_access_key_id=DUMMY_KEY, aws_secret_access_key=DUMMY_SECRET)
        return started.result()


def wanted(home: Home, environ: Mapping[str, str]) -> ProgramCluster:
    """The cluster that the container's variables describe."""
    user = environ.get("POSTGRES_USER") or "postgres"
    login = Login(user, environ.get("POSTGRES_PASSWORD") or "postgres", environ.get("POSTGRES_DB") or user)
    return ProgramCluster(home, environ.get("DB_CLUSTER_IDENTIFIER") or "aurora", login)


def parameters(arguments: Sequence[str]) -> dict[str, str]:
    """The parameters in `postgres -c NAME=VALUE …`. Raises ValueError."""
    words = list(arguments)
    if words[:1] == ["postgres"]:
        del words[0]
    pairs = [word.partition("=") for word in words[1::2]]
    if any(word != "-c" for word in words[::2]) or len(words) % 2 or not all(value for *_, value in pairs):
        raise ValueError(f"{' '.join(words)!r} isn't understood. Set parameters with `-c NAME=VALUE`.")
    return {name: value for name, _, value in pairs if name not in NOBODYS}


def start(home: Home, cluster: str) -> int:
    """Start the region, which other machines can reach. Returns its process id. Raises RegionError."""
    home.ensure_private()
    if not home.state.exists():
        with closing(Store(home.state)) as store:
            store.put(REGION, "self", {**asdict(load_identity(store)), "dns_id": DNS_ID})
    options = [
        f"--publish-api={API_PORT}",
        f"--publish={WRITER_PORT}={names.cluster_endpoint(cluster, DNS_ID, DEFAULT_REGION)}",
        f"--publish={READER_PORT}={names.reader_endpoint(cluster, DNS_ID, DEFAULT_REGION)}",
    ]

    def launch(given: Sequence[str], *rest: Any) -> client.RegionProcess:
        return client.launch_subprocess([*given, *options], *rest)

    return client.start_region(home, "embedded", templates=TEMPLATES, launcher=launch).pid


def create(cluster: ProgramCluster, given: Mapping[str, str]) -> None:
    """Create the cluster, a writer and a reader. Raises botocore's ClientError if the API refuses something.

    Until all are there, its password is another one, because some clients take the first answer for a sign to begin.
    """
    rds, login, first = cluster.rds, cluster.login, secrets.token_hex(12)
    group = {"DBClusterParameterGroupName": parameter_group(rds, cluster.name, given)} if given else {}
    cluster.create(2, MasterUserPassword=first, DatabaseName=login.database, **group)
    wait_or_raise(partial(is_available, cluster), f"{cluster.name} is available", READY_SECONDS, POLL_SECONDS)
    cluster.wait()
    if len(login.password) >= SHORTEST_PASSWORD:
        changed = {"MasterUserPassword": login.password, "ApplyImmediately": True}
        rds.modify_db_cluster(DBClusterIdentifier=cluster.name, **changed)
    else:
        # RDS refuses passwords such as `test`, but SQL may set them.
        user, password = sql.Identifier(login.user), sql.Literal(login.password)
        with cluster.connect(password=first) as connection:
            connection.execute(sql.SQL("ALTER ROLE {} PASSWORD {}").format(user, password))
    wait_or_raise(partial(answers, cluster), f"{login.user} can sign in")


def is_available(cluster: ProgramCluster) -> bool:
    """Whether all instances are, by a question that costs the region a sixth of what `cluster.wait` asks."""
    instances = cluster.rds.describe_db_instances()["DBInstances"]
    return all(instance["DBInstanceStatus"] == "available" for instance in instances)


def answers(cluster: ProgramCluster) -> bool:
    """Whether the program's user can sign in."""
    try:
        cluster.connect().close()
    except psycopg.OperationalError:
        return False
    return True


def tell(cluster: ProgramCluster) -> None:
    """Say where everything is; a line for each instance, as PostgreSQL does, for which Testcontainers waits."""
    click.echo(f"AWS API: port {API_PORT}")
    for what, port, name in (
        ("writer", WRITER_PORT, cluster.endpoint),
        ("reader", READER_PORT, cluster.reader_endpoint),
    ):
        click.echo(f"{what}: database system is ready to accept connections on port {port}, also as {name}")


def until_it_ends(region: int) -> int:
    """Wait for the region's process, and for those that lost their parent. Returns the region's exit code."""
    while True:
        process, status = os.wait()
        if process == region:
            return os.waitstatus_to_exitcode(status)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
