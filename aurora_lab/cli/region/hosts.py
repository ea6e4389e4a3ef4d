"""`aurora-lab hosts`: prints or installs hosts-file entries for drivers that don't use libpq."""

import os
import shlex
import sys
from pathlib import Path

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option, yes_option
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client.client import endpoint_ip_addresses
from aurora_lab.emulator.endpoints import hosts_file

RERUN_HINT = "Run it again after creating or deleting clusters or instances."


@click.command("hosts")
@click.option("--install", is_flag=True, help="Add the entries to the hosts file.")
@click.option("--remove", is_flag=True, help="Remove the entries from the hosts file.")
@yes_option
@click.option(
    "--file",
    type=click.Path(path_type=Path, dir_okay=False, readable=False),
    default=hosts_file.HOSTS_PATH,
    show_default=True,
    help="The hosts file.",
)
@home_option
def hosts_command(*, install: bool, remove: bool, yes: bool, file: Path) -> None:
    """Print a hosts-file entry for each of the region's endpoints.

    psql and other libpq clients don't need them. Other drivers resolve endpoint names through the system.
    In a lab shell, use one of these:

    \b
    any driver       aurora-lab hosts --install     (needs root)
    asyncpg, pg8000  work unchanged after `from aurora_lab import lab`
    node-postgres    host: process.env.PGHOSTADDR, ssl: {servername: ENDPOINT,
                     ca: fs.readFileSync(process.env.PGSSLROOTCERT)}
    JDBC             aurora-lab hosts > FILE; java -Djdk.net.hosts.file=FILE …

    The port is $PGPORT. On Linux, each endpoint has its own fixed address, so these entries also help a
    client that sends no name in its TLS handshake, such as pgloader. Only lines between this command's two
    markers are ever changed.
    """
    if install and remove:
        raise click.UsageError("--install and --remove are opposites: give one of them.")
    home = context.get_home()
    if remove:
        _update_hosts_file(file, [], yes, home)
        return
    info = context.require_running_region(home)
    addresses = endpoint_ip_addresses(home)
    if not addresses:
        raise CommandError("The region has no endpoint yet: create a cluster first.")
    entries = hosts_file.format_entries(addresses)
    if install:
        _update_hosts_file(file, entries, yes, home)
        click.echo(f"{RERUN_HINT} {_port_hint(info)}")
        return
    for line in entries:
        click.echo(line)
    if sys.stdout.isatty():
        click.echo(f"# {_port_hint(info)}", err=True)


def _port_hint(info: RegionInfo) -> str:
    return f"Connect to port {info.port}, with TLS."


def _update_hosts_file(file: Path, entries: list[str], yes: bool, home: Home) -> None:
    """Replace this command's entries in the hosts file, or remove them if `entries` is empty."""
    try:
        text = hosts_file.read_hosts(file)
        new_text = (
            hosts_file.replace_lab_block(text, entries) if entries else hosts_file.remove_lab_block(text)
        )
        if new_text == text:
            click.echo(f"{file} needs no change.")
            return
        if not os.access(file if file.exists() else file.parent, os.W_OK):
            raise PermissionError
        question = f"Put these lines into {file}?" if entries else f"Remove aurora-lab's entries from {file}?"
        context.confirm(question, f"This would change {file}.", yes, entries)
        hosts_file.write_hosts(file, new_text)
    except hosts_file.MarkerError as error:
        raise CommandError(
            f"In {file}, {error}. Nothing was changed. Remove aurora-lab's entries from that file manually."
        ) from error
    except PermissionError as error:
        raise CommandError(
            f"Only root may change {file}. Nothing was changed: run {_sudo_command(file, entries, home)}"
        ) from error
    summary = f"entries for {len(entries)} endpoints" if entries else "no aurora-lab entries"
    click.echo(f"{file} now has {summary}.")


def _sudo_command(file: Path, entries: list[str], home: Home) -> str:
    """Return this command for sudo, with absolute paths because root has a different PATH and home."""
    program = ["sudo", sys.executable, "-P", "-m", "aurora_lab.cli", "hosts"]
    options = ["--install" if entries else "--remove"]
    options += ["--file", str(file)] if file != hosts_file.HOSTS_PATH else []
    return shlex.join([*program, *options, "--home", str(home.folder.absolute())])
