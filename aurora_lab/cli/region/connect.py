"""The psql and mysql commands: connect to a cluster with the engine's command-line client."""

import os
import re
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import aws_region_option, home_option
from aurora_lab.common.environment import NO_DOTFILES_VARIABLE, isolated_environment
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.controlplane.dsql.auth_tokens import generate_admin_token
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.iam_authentication.token_validation import generate_auth_token
from aurora_lab.testing import mysql_client


class PassthroughCommand(click.Command):
    """A command that passes everything after `--` to another program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments before the first `--`, and pass the rest as `client_args`."""
        separator = args.index("--") if "--" in args else len(args)
        ctx.params["client_args"] = args[separator + 1 :]
        return super().parse_args(ctx, args[:separator])


@click.command("psql", cls=PassthroughCommand)
@click.argument("cluster")
@click.argument("endpoint", default="writer")
@click.option("-U", "--username", help="The database user (default: the cluster's master user).")
@click.option("-d", "--dbname", help="The database (default: the cluster's initial database, or postgres).")
@aws_region_option
@home_option
def psql_command(
    *,
    cluster: str,
    endpoint: str,
    username: str | None,
    dbname: str | None,
    region: str | None,
    client_args: list[str],
) -> None:
    """Connect to CLUSTER with psql.

    ENDPOINT is writer (the default), reader, an instance name, or a custom endpoint. CLUSTER can also be an RDS DB
    instance, which has only one endpoint.

    Arguments after -- are passed to psql: aurora-lab psql my-cluster reader -- -c 'SELECT 1'

    psql asks for the password, unless PGPASSWORD or ~/.pgpass has it. For an Aurora DSQL cluster, give its
    identifier. Where there is no password, as in DSQL and with express configuration, a token is generated for you.
    """
    home = context.get_home(region)
    info = context.require_running_region(home)
    state = client.region_status(home)
    target = find_connect_target(state, cluster)
    host = endpoint_host(target, endpoint)
    engine = get_engine(str(target.get("engine_version")))
    if engine.client_program != "psql":
        raise CommandError(
            f"{target['id']} is {engine.display_name}, and psql only works with PostgreSQL. "
            f"Try: aurora-lab {engine.client_program} {target['id']}"
        )
    username = username or target["master_username"]
    is_master = username == target["master_username"]
    if is_master and target.get("master_lockout"):
        raise CommandError(target["master_lockout"])
    dbname = dbname or target.get("database") or "postgres"
    psql_folder = find_psql_folder()
    if psql_folder is None:
        raise CommandError("psql was not found. `aurora-lab doctor` says what to do.")
    environment = activation_change(home, info, psql_folder, os.environ).apply(os.environ)
    if is_master and target in (state.get("dsql") or []):
        with isolated_environment():
            environment["PGPASSWORD"] = generate_admin_token(host, info.region)
    elif target.get("internet_gateway") or (is_master and target.get("master_uses_iam")):
        with isolated_environment():
            environment["PGPASSWORD"] = generate_auth_token(host, target["port"], username, info.region)
    psql = str(psql_folder / "psql")
    login = ["-h", host, "-p", str(target["port"]), "-U", username, "-d", dbname]
    os.execve(psql, [psql, *login, *client_args], environment)


def find_connect_target(state: Mapping[str, Any], identifier: str) -> Mapping[str, Any]:
    """Return a cluster, RDS instance or DSQL cluster from the region's status. Raise CommandError if unknown."""
    clusters = [item for kind in ("clusters", "databases", "dsql") for item in state.get(kind) or []]
    for cluster in clusters:
        if cluster["id"].lower() == identifier.lower():
            return dict(cluster)
    if not clusters:
        raise CommandError(f"There is no cluster {identifier!r}: the region has no cluster yet.")
    names = ", ".join(item["id"] for item in clusters)
    raise CommandError(f"There is no cluster {identifier!r}. The clusters are: {names}.")


def endpoint_host(cluster: Mapping[str, Any], endpoint: str) -> str:
    """Return the host name for the ENDPOINT argument. Raise CommandError if there is none."""
    if "instances" not in cluster:
        return _single_endpoint_host(cluster, endpoint)
    if endpoint == "writer":
        return str(cluster["endpoint"])
    if endpoint == "reader":
        return str(cluster["reader_endpoint"])
    custom_endpoints = [
        {**item, "id": item["endpoint"].split(".")[0]} for item in cluster.get("custom") or []
    ]
    candidates = [*(cluster["instances"] or []), *custom_endpoints]
    for item in candidates:
        if item["id"].lower() == endpoint.lower():
            return _require_endpoint(item, endpoint)
    names = ", ".join(["writer", "reader", *(item["id"] for item in candidates)])
    raise CommandError(
        f"The cluster {cluster['id']} has no instance or endpoint {endpoint!r}. Choose from: {names}."
    )


def _single_endpoint_host(target: Mapping[str, Any], endpoint: str) -> str:
    """Return the only endpoint of an RDS instance or a DSQL cluster. Raise CommandError for any other name."""
    if endpoint not in ("writer", target["id"].lower()):
        kind = "an RDS DB instance" if "class" in target else "an Aurora DSQL cluster"
        raise CommandError(
            f"{target['id']} is {kind} and has one endpoint: leave {endpoint!r} out. "
            "To connect to a read replica, use its own identifier."
        )
    return _require_endpoint(target, target["id"])


def _require_endpoint(target: Mapping[str, Any], name: str) -> str:
    if not target.get("endpoint"):
        raise CommandError(
            f"{name} has no endpoint yet: it is {target.get('status')}. Try again in a moment."
        )
    return str(target["endpoint"])


@click.command("mysql", cls=PassthroughCommand)
@click.argument("cluster")
@click.argument("endpoint", default="writer")
@click.option("-u", "--user", help="The database user (default: the cluster's master user).")
@click.option("-D", "--database", help="The database (default: the cluster's initial database).")
@aws_region_option
@home_option
def mysql_command(
    *,
    cluster: str,
    endpoint: str,
    user: str | None,
    database: str | None,
    region: str | None,
    client_args: list[str],
) -> None:
    """Connect to CLUSTER, an Aurora MySQL cluster, with the mysql client.

    ENDPOINT is writer (the default), reader, an instance name, or a custom endpoint. Arguments after -- are passed to
    mysql: aurora-lab mysql my-cluster reader -- -e 'SELECT 1'

    mysql asks for the password, unless MYSQL_PWD or ~/.my.cnf has it.
    """
    home = context.get_home(region)
    context.require_running_region(home)
    target = find_connect_target(client.region_status(home), cluster)
    if (tool := get_engine(str(target.get("engine_version"))).client_program) != "mysql":
        raise CommandError(
            f"{target['id']} is not an Aurora MySQL cluster. Try: aurora-lab {tool} {target['id']}"
        )
    args = [
        "-h",
        endpoint_host(target, endpoint),
        "-P",
        str(target["port"]),
        "-u",
        user or target["master_username"],
    ]
    args += ["--ssl-mode=VERIFY_IDENTITY", f"--ssl-ca={home.ca_file}"]
    if "MYSQL_PWD" not in os.environ and not _option_file_has_password():
        args.append("-p")
    if name := database or target.get("database"):
        args.append(f"--database={name}")
    sys.exit(mysql_client.run_mysql_client(home, "mysql", [*args, *client_args], os.environ))


def _option_file_has_password() -> bool:
    try:
        options = Path("~/.my.cnf").expanduser().read_bytes()
    except OSError, RuntimeError:
        return False
    return NO_DOTFILES_VARIABLE not in os.environ and bool(
        re.search(rb"(?m)^\s*(password\b|!include)", options)
    )
