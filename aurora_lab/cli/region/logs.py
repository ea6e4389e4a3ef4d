"""`aurora-lab logs`: prints the region's log, or an instance's server log."""

import os
import time
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

import click

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.options import home_option
from aurora_lab.cli.sanitize import escape_controls
from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.server_logs.files import (
    SCAN_CHUNK_BYTES,
    read_last_lines,
    server_log_path,
)
from aurora_lab.emulator.controlplane.store import Store

POLL_SECONDS = 0.3


@click.command("logs")
@click.argument("instance", required=False)
@click.option(
    "-n",
    "--lines",
    type=click.IntRange(1),
    default=50,
    help="How many lines (default 50).",
    show_default=False,
)
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines until Ctrl-C.")
@home_option
def logs_command(instance: str | None, lines: int, follow: bool) -> None:
    """Show the region's log, or the server log of INSTANCE. The region doesn't have to be running."""
    home = context.get_home()
    path = home.log if instance is None else _find_server_log(home, instance)
    if not path.exists():
        raise CommandError(f"There is no log yet: {path} does not exist.")
    with path.open("rb") as file:
        end = file.seek(0, os.SEEK_END)
        _print_log_text(read_last_lines(file, 0, end, lines))
        if follow:
            file.seek(end)
            _follow_until_rotated(path, file)
    while follow:
        with path.open("rb") as file:
            _follow_until_rotated(path, file)


def _print_log_text(text: bytes) -> None:
    click.echo(escape_controls(text.decode("utf-8", "replace").replace("\r\n", "\n")), nl=False)


def _follow_until_rotated(path: Path, file: BinaryIO) -> None:
    """Print lines as they are appended to `file`, until the log at `path` is rotated."""
    while True:
        rotated = _is_rotated(path, file)  # check first, so that the old log's last lines are printed
        while text := b"".join(file.readlines(SCAN_CHUNK_BYTES)):
            _print_log_text(text)
        if rotated:
            return
        time.sleep(POLL_SECONDS)


def _find_server_log(home: Home, instance: str) -> Path:
    """Look up the path of an instance's server log in the state file. Raise CommandError or StateError."""
    if not home.state.exists():
        raise CommandError(f"There is no instance {instance!r}: no region was started on {home.folder} yet.")
    with closing(Store(home.state)) as store:
        document = store.get(INSTANCE, instance.lower())
        identifiers = [str(item["DBInstanceIdentifier"]) for item in store.all(INSTANCE)]
        cluster = store.get(CLUSTER, document.get("DBClusterIdentifier", "").lower()) if document else None
    if document is None:
        raise CommandError(
            f"There is no instance {instance!r}. The instances are: {', '.join(identifiers) or 'none'}."
        )
    return server_log_path(home, document, cluster)


def _is_rotated(path: Path, file: BinaryIO) -> bool:
    """Return whether `file` was truncated, or `path` now refers to another file."""
    try:
        stat = path.stat()
    except FileNotFoundError:
        return False
    return stat.st_size < file.tell() or not os.path.samestat(stat, os.fstat(file.fileno()))
