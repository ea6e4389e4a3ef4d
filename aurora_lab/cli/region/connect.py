"""`env` and `psql`: connect by hand."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.options import home_option, one_region_option
from aurora_lab.cli.typed import say
from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.client.environment import EnvironmentChange, activation_change, deactivation_change
from aurora_lab.emulator.client.launchers import configure_shell_clients
from aurora_lab.emulator.controlplane.dsql.auth_tokens import generate_admin_token
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.environment import NO_DOTFILES_VARIABLE, isolated_environment
from aurora_lab.testing import mysql_client

# Environment changes in each shell's syntax, quoted so that no value can run as a command.

SHELLS = ("bash", "zsh", "fish", "powershell")

USE = {
    "bash": 'eval "$(aurora-lab env)"',
    "zsh": 'eval "$(aurora-lab env)"',
    "fish": "aurora-lab env | source",
    "powershell": "aurora-lab env | Out-String | Invoke-Expression",
}
"""How to run the printed lines."""

_PROGRAMS = {
    "bash": "bash",
    "sh": "bash",
    "dash": "bash",
    "ksh": "bash",
    "zsh": "zsh",
    "fish": "fish",
    "pwsh": "powershell",
    "powershell": "powershell",
}


def render(change: EnvironmentChange, shell: str) -> str:
    """Return the lines that make `change` in `shell` (one of SHELLS).

    Each line ends in a semicolon, so that an `eval` whose quotes were forgotten still works.
    """
    lines = [_unset(name, shell) for name in change.unset]
    lines += [_set(name, value, shell) for name, value in change.values.items()]
    return "".join(f"{line};\n" for line in lines)


def detect(ancestors: Iterable[str]) -> str:
    """The shell that a command was typed in, from the names of its ancestors, nearest first."""
    for name in ancestors:
        if shell := _PROGRAMS.get(name.removesuffix(".exe").lstrip("-").lower()):
            return shell
    return "powershell" if os.name == "nt" else "bash"


def ancestors() -> list[str]:
    """The names of the processes above this one, nearest first."""
    import psutil  # noqa: PLC0415 - only `env` without --shell needs it

    try:
        return [process.name() for process in psutil.Process().parents()]
    except psutil.Error:
        return []


def _set(name: str, value: str, shell: str) -> str:
    if shell == "fish":
        if name == "PATH":
            return "set -gx PATH " + " ".join(_fish(folder) for folder in value.split(os.pathsep))
        return f"set -gx {name} {_fish(value)}"
    if shell == "powershell":
        quoted = value.replace("'", "''")
        return f"$env:{name} = '{quoted}'"
    return f"export {name}={shlex.quote(value)}"


def _unset(name: str, shell: str) -> str:
    if shell == "fish":
        return f"set -e {name}"
    if shell == "powershell":
        return f"Remove-Item -ErrorAction SilentlyContinue Env:{name}"
    return f"unset {name}"


def _fish(value: str) -> str:
    escaped = value.replace("\\", "\\\\").replace("'", "\\'")
    return f"'{escaped}'"


# `env` and `psql`.

ENDPOINTS = ("writer", "reader")
WORDS = "aurora_lab.words"


@click.command("env")
@click.option(
    "--shell", type=click.Choice(SHELLS), help="Whose syntax to print (default: the shell you are in)."
)
@click.option("--unset", is_flag=True, help="Print the way back: your own AWS settings, or none.")
@home_option
def env_command(shell: str | None, unset: bool) -> None:
    """Print shell lines that lead AWS clients and psql to the region.

    Have them carried out with: eval "$(aurora-lab env)"

    Drivers that are not libpq (asyncpg, pg8000, node-postgres, JDBC) cannot look up an endpoint's name by that alone:
    see aurora-lab hosts --help
    """
    home = context.home()
    shell = shell or detect(ancestors())
    if unset:
        change = deactivation_change(home, find_psql_folder(), os.environ)
    else:
        info = context.info(home)
        configure_shell_clients(home, info, os.environ)
        change = activation_change(home, info, find_psql_folder(), os.environ)
    click.echo(render(change, shell), nl=False)
    if sys.stdout.isatty():
        use = USE[shell].replace("aurora-lab env", "aurora-lab env --unset" if unset else "aurora-lab env")
        say(f"# Nothing has changed yet. To have these lines carried out: {use}", error=True)


class WithWords(click.Command):
    """A command that passes everything after `--` to another program."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Split the words at the first `--`."""
        at = args.index("--") if "--" in args else len(args)
        ctx.meta[WORDS] = args[at + 1 :]
        return super().parse_args(ctx, args[:at])


@click.command("psql", cls=WithWords, options_metavar="[OPTIONS]")
@click.argument("cluster")
@click.argument("endpoint", default="writer")
@click.option("-U", "--username", help="The database user (default: the cluster's master user).")
@click.option("-d", "--dbname", help="The database (default: the one made with the cluster, or postgres).")
@one_region_option
@home_option
@click.pass_context
def psql_command(
    ctx: click.Context,
    *,
    cluster: str,
    endpoint: str,
    username: str | None,
    dbname: str | None,
    region: str | None,
) -> None:
    """Connect to CLUSTER with psql.

    ENDPOINT is writer (the default), reader, the name of an instance, or that of a custom endpoint. An RDS DB
    instance is named in CLUSTER's place, and has one endpoint. What follows -- goes to psql:
    aurora-lab psql my-cluster reader -- -c 'SELECT 1'

    psql asks for the password, unless PGPASSWORD or ~/.pgpass has it. For an Aurora DSQL cluster, named by its
    identifier, a token is made.
    """
    home = context.home(region)
    found = context.info(home)
    state = client.region_status(home)
    described = describe(state, cluster)
    host = host_of(described, endpoint)
    engine = get_engine(str(described.get("engine_version")))
    if engine.client_program != "psql":
        raise CommandError(
            f"{described['id']} is {engine.display_name}, and psql speaks to PostgreSQL. "
            f"Try: aurora-lab {engine.client_program} {described['id']}"
        )
    username = username or str(described["master_username"])
    dbname = dbname or str(described.get("database") or "postgres")
    tools = find_psql_folder()
    if tools is None:
        raise CommandError("psql was not found. `aurora-lab doctor` says what to do.")
    environment = activation_change(home, found, tools, os.environ).apply(os.environ)
    if described in (state.get("dsql") or []) and username == described["master_username"]:
        with isolated_environment():
            environment["PGPASSWORD"] = generate_admin_token(host, found.region)
    words = ["-h", host, "-p", str(described["port"]), "-U", username, "-d", dbname, *ctx.meta[WORDS]]
    _run([str(tools / "psql"), *words], environment)


def describe(state: Mapping[str, Any], wanted: str) -> Mapping[str, Any]:
    """A cluster, RDS instance or DSQL cluster in the region's status. Raises CommandError."""
    clusters = [each for kind in ("clusters", "databases", "dsql") for each in state.get(kind) or []]
    for cluster in clusters:
        if str(cluster["id"]).lower() == wanted.lower():
            return dict(cluster)
    if not clusters:
        raise CommandError(f"There is no cluster {wanted!r}: the region has no cluster yet.")
    names = ", ".join(str(each["id"]) for each in clusters)
    raise CommandError(f"There is no cluster {wanted!r}. Those there are: {names}.")


def host_of(cluster: Mapping[str, Any], wanted: str) -> str:
    """The host name of an endpoint, as the commands name it. Raises CommandError."""
    if "instances" not in cluster:
        return _database_host(cluster, wanted)
    instances = cluster.get("instances") or []
    if wanted == "writer":
        return str(cluster["endpoint"])
    if wanted == "reader":
        return str(cluster["reader_endpoint"])
    customs = [{**item, "id": item["endpoint"].split(".")[0]} for item in cluster.get("custom") or []]
    for item in (*instances, *customs):
        if str(item["id"]).lower() == wanted.lower():
            if not item.get("endpoint"):
                raise CommandError(
                    f"{wanted} has no endpoint yet: it is {item.get('status')}. Try again in a moment."
                )
            return str(item["endpoint"])
    raise CommandError(
        f"The cluster {cluster['id']} has no instance or endpoint {wanted!r}. "
        f"There are: {', '.join((*ENDPOINTS, *(str(item['id']) for item in (*instances, *customs))))}."
    )


def _database_host(database: Mapping[str, Any], wanted: str) -> str:
    """The only endpoint of an RDS DB instance or an Aurora DSQL cluster. Raises CommandError for another name."""
    if wanted not in ("writer", str(database["id"]).lower()):
        kind = "an RDS DB instance" if "class" in database else "an Aurora DSQL cluster"
        raise CommandError(
            f"{database['id']} is {kind} and has one endpoint: leave {wanted!r} out. "
            "A read replica is an instance of its own."
        )
    if not database.get("endpoint"):
        raise CommandError(
            f"{database['id']} has no endpoint yet: it is {database.get('status')}. Try again in a moment."
        )
    return str(database["endpoint"])


def _run(command: list[str], environment: Mapping[str, str]) -> None:
    """Replace this process with `command`. On Windows, which can't do that, run it and exit with its code."""
    if os.name != "nt":
        os.execve(command[0], command, dict(environment))
    sys.exit(subprocess.run(command, env=dict(environment), check=False).returncode)


# `mysql`: connect to an Aurora MySQL cluster by hand.


@click.command("mysql", cls=WithWords, options_metavar="[OPTIONS]")
@click.argument("cluster")
@click.argument("endpoint", default="writer")
@click.option("-u", "--user", help="The database user (default: the cluster's master user).")
@click.option("-D", "--database", help="The database (default: the one made with the cluster).")
@one_region_option
@home_option
@click.pass_context
def mysql_command(
    ctx: click.Context,
    *,
    cluster: str,
    endpoint: str,
    user: str | None,
    database: str | None,
    region: str | None,
) -> None:
    """Connect to CLUSTER, an Aurora MySQL cluster, with the program mysql.

    ENDPOINT is writer (the default), reader, the name of an instance, or that of a custom endpoint. What follows --
    goes to mysql: aurora-lab mysql my-cluster reader -- -e 'SELECT 1'

    It asks for the password, unless MYSQL_PWD or ~/.my.cnf has it.
    """
    home = context.home(region)
    context.info(home)
    found = describe(client.region_status(home), cluster)
    if (tool := get_engine(str(found.get("engine_version"))).client_program) != "mysql":
        raise CommandError(f"{found['id']} is no Aurora MySQL cluster. Try: aurora-lab {tool} {found['id']}")
    words = [
        "-h",
        host_of(found, endpoint),
        "-P",
        str(found["port"]),
        "-u",
        user or str(found["master_username"]),
    ]
    words += ["--ssl-mode=VERIFY_IDENTITY", f"--ssl-ca={home.ca_file}"]
    if "MYSQL_PWD" not in os.environ and not _option_file_has_password():
        words.append("-p")
    if name := database or found.get("database"):
        words.append(f"--database={name}")
    try:
        sys.exit(mysql_client.run(home, "mysql", [*words, *ctx.meta[WORDS]], os.environ))
    except RuntimeUnavailableError as error:
        raise CommandError(str(error)) from error


def _option_file_has_password() -> bool:
    try:
        options = Path("~/.my.cnf").expanduser().read_bytes()
    except (OSError, RuntimeError):
        return False
    return NO_DOTFILES_VARIABLE not in os.environ and bool(
        re.search(rb"(?m)^\s*(password\b|!include)", options)
    )


# `hosts`: the endpoints' names for drivers that are not libpq.

AGAIN = "Run it again when clusters or instances have come or gone."


@click.command("hosts")
@click.option("--install", is_flag=True, help="Put the lines into the hosts file.")
@click.option("--remove", is_flag=True, help="Take them out again.")
@click.option("--yes", is_flag=True, help="Do not ask.")
@click.option(
    "--file",
    type=click.Path(path_type=Path, dir_okay=False, readable=False),
    default=hosts_file.HOSTS_PATH,
    show_default=True,
    help="The hosts file.",
)
@home_option
def hosts_command(*, install: bool, remove: bool, yes: bool, file: Path) -> None:
    """Print the lines by which this machine finds the region's endpoints, one for each.

    psql and all that is made of libpq need none of them. Other drivers have the system look up an endpoint's name.
    What works for each, in a shell of the lab:

    \b
    any driver       aurora-lab hosts --install     (needs root)
    asyncpg, pg8000  as they are, after `from aurora_lab import lab`
    node-postgres    host: process.env.PGHOSTADDR, ssl: {servername: ENDPOINT,
                     ca: fs.readFileSync(process.env.PGSSLROOTCERT)}
    JDBC             aurora-lab hosts > FILE; java -Djdk.net.hosts.file=FILE …

    The port is $PGPORT. On Linux, each endpoint has an address of its own, which stays. So these lines also help a
    client that sends no name in its TLS handshake, such as pgloader. Only lines between this command's own two
    markers are ever changed.
    """
    if install and remove:
        raise click.UsageError("--install and --remove are opposites: give one of them.")
    home = context.home()
    if remove:
        _change(file, [], yes, home)
        return
    info = context.info(home)
    found = endpoint_ip_addresses(home)
    if not found:
        raise CommandError("The region has no endpoint yet: create a cluster first.")
    ours = hosts_file.format_entries(found)
    if install:
        _change(file, ours, yes, home)
        click.echo(f"{AGAIN} {_port(info)}")
        return
    for line in ours:
        click.echo(line)
    if sys.stdout.isatty():
        click.echo(f"# {_port(info)}", err=True)


def _port(info: RegionInfo) -> str:
    return f"Connect to port {info.port}, with TLS."


def _change(file: Path, ours: list[str], yes: bool, home: Home) -> None:
    """Replace this command's lines in the hosts file, or remove them if `ours` is empty."""
    try:
        text = hosts_file.read_hosts(file)
        changed = hosts_file.replace_lab_block(text, ours) if ours else hosts_file.remove_lab_block(text)
        if changed == text:
            click.echo(f"{file} needs no change.")
            return
        if not os.access(file if file.exists() else file.parent, os.W_OK):
            raise PermissionError
        question = f"Put these lines into {file}?" if ours else f"Take the lines of aurora-lab out of {file}?"
        context.agree(question, f"This would change {file}.", yes, ours)
        hosts_file.write_hosts(file, changed)
    except hosts_file.MarkerError as error:
        raise CommandError(
            f"In {file}, {error}. Nothing was changed: remove the lines of aurora-lab there yourself."
        ) from error
    except PermissionError as error:
        raise CommandError(
            f"Only root may change {file}. Nothing was changed: run {_as_root(file, ours, home)}"
        ) from error
    holds = f"{len(ours)} endpoints of the region" if ours else "no line of aurora-lab"
    click.echo(f"{file} has {holds} now.")


def _as_root(file: Path, ours: list[str], home: Home) -> str:
    """The same command for root, who has another PATH and another home."""
    program = ["sudo", sys.executable, "-P", "-m", "aurora_lab.cli", "hosts"]
    options = ["--install" if ours else "--remove"]
    options += ["--file", str(file)] if file != hosts_file.HOSTS_PATH else []
    return shlex.join([*program, *options, "--home", str(home.folder.absolute())])
