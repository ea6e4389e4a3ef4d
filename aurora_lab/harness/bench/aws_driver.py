"""Prints the write downtime of an AWS Advanced Python Wrapper client: `python -m … HOME CLUSTER FAILOVER_KIND`.

It is a program of its own, because the driver's threads and pools last until their process exits.
"""

import sys
from functools import partial
from pathlib import Path

import click
from aws_advanced_python_wrapper import AwsWrapperConnection, release_resources  # type: ignore[import-untyped]
from aws_advanced_python_wrapper.errors import FailoverSuccessError  # type: ignore[import-untyped]
from psycopg import Connection

from aurora_lab.common.home import Home
from aurora_lab.harness.bench.failover import measure_failover_downtime
from aurora_lab.harness.bench.region import PASSWORD, USER
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.temporary_region import psycopg_options


def main(home: str, name: str, failover_kind: str) -> None:
    """The driver moves the client's connection to the new writer and raises an error. The client retries its row."""
    cluster = ProgramCluster(Home(Path(home)), name, Login(USER, PASSWORD))
    options = psycopg_options(cluster.home, cluster.endpoint, USER, PASSWORD)
    connect = partial(AwsWrapperConnection.connect, Connection.connect, **options)
    try:
        click.echo(measure_failover_downtime(cluster, failover_kind, connect, (FailoverSuccessError,)))
    finally:
        release_resources()


if __name__ == "__main__":
    main(*sys.argv[1:])
