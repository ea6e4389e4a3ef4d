"""`logs`: the log of the region or of one server."""

from __future__ import annotations

import os
import time
from contextlib import closing
from pathlib import Path
from typing import BinaryIO

import click

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.harmless import harmless
from aurora_lab.cli.options import home_option
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.controlplane.server_logs.files import (
    SCAN_CHUNK_BYTES,
    read_last_lines,
    server_log_path,
)
from aurora_lab.emulator.controlplane.store import Store

LOOK_EVERY_SECONDS = 0.3


@click.command("logs")
@click.argument("instance", required=False)
@click.option("-n", "--lines", type=click.IntRange(1), default=50, help="How many lines (default 50).")
@click.option("-f", "--follow", is_flag=True, help="Go on with what is written, until Ctrl-C.")
@home_option
def logs_command(instance: str | None, lines: int, follow: bool) -> None:
    """Show the region's log, or the own log of INSTANCE's server. The region need not run."""
    home = context.home()
    path = home.log if instance is None else _server_log(home, instance)
    if not path.exists():
        raise CommandError(f"There is no log yet: {path} does not exist.")
    with path.open("rb") as file:
        end = file.seek(0, os.SEEK_END)
        _show(read_last_lines(file, 0, end, lines))
        if follow:
            file.seek(end)
            _follow(path, file)
    while follow:
        with path.open("rb") as file:
            _follow(path, file)


def _show(text: bytes) -> None:
    click.echo(harmless(text.decode("utf-8", "replace").replace("\r\n", "\n")), nl=False)


def _follow(path: Path, file: BinaryIO) -> None:
    """Show what is added to an open log, until `path` is another log."""
    while True:
        replaced = _replaced(path, file)  # asked first, so that the old log's last lines are shown
        while text := b"".join(file.readlines(SCAN_CHUNK_BYTES)):
            _show(text)
        if replaced:
            return
        time.sleep(LOOK_EVERY_SECONDS)


def _server_log(home: Home, instance: str) -> Path:
    """The log of an instance's server, found in the state file. Raises CommandError, StateError."""
    if not home.state.exists():
        raise CommandError(f"There is no instance {instance!r}: no region was started on {home.folder} yet.")
    with closing(Store(home.state)) as store:
        found = store.get(INSTANCE, instance.lower())
        there = [str(item["DBInstanceIdentifier"]) for item in store.all(INSTANCE)]
        cluster = store.get(CLUSTER, found.get("DBClusterIdentifier", "").lower()) if found else None
    if found is None:
        raise CommandError(
            f"There is no instance {instance!r}. Those there are: {', '.join(there) or 'none'}."
        )
    return server_log_path(home, found, cluster)


def _replaced(path: Path, file: BinaryIO) -> bool:
    """Whether the open file was truncated, or another one has its name now."""
    try:
        now = path.stat()
    except FileNotFoundError:
        return False
    return now.st_size < file.tell() or not os.path.samestat(now, os.fstat(file.fileno()))
