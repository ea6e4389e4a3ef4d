"""`aurora-lab map`: shows the live map in a terminal."""

import sys
from datetime import datetime

import click
from rich.console import Console
from rich.live import Live

from aurora_lab.cli import context
from aurora_lab.cli.errors import CommandError
from aurora_lab.cli.keys import key_reader
from aurora_lab.cli.options import aws_region_option, home_option
from aurora_lab.common.home import Home
from aurora_lab.course.views.map_frames import FrameSequence
from aurora_lab.course.views.terminal_map import render_terminal_map
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError

POLL_SECONDS = 0.25
KEY_HELP = "[q] quit"


@click.command("map")
@click.argument("cluster", required=False)
@click.option("--once", is_flag=True, help="Print the current map once and exit.")
@aws_region_option
@home_option
def map_command(*, cluster: str | None, once: bool, region: str | None) -> None:
    """Show the live map of the region, or of one CLUSTER.

    It shows writers and readers, the current target of each endpoint, connections, lag, storage nodes, RDS DB
    instances and recent events. It updates until q or Ctrl-C. Without a terminal, it is printed once.
    """
    home = context.get_home(region)
    context.require_running_region(home)
    map_data = client.fetch_live_state(home)
    if cluster is not None and not any(item["id"] == cluster for item in map_data["clusters"]):
        available = ", ".join(item["id"] for item in map_data["clusters"]) or "none"
        raise CommandError(f"There is no cluster {cluster} in the region. The clusters are: {available}.")
    frames = FrameSequence(map_data, cluster)
    if once or not (sys.stdin.isatty() and sys.stdout.isatty()):
        console = context.make_console()
        console.print(render_terminal_map(frames.last, cluster, console.width))
        return
    _run_live_map(home, cluster, frames)
    click.echo("The region keeps running.")


def _run_live_map(home: Home, cluster: str | None, frames: FrameSequence) -> None:
    """Update the map until `q`, Ctrl-C or the end of input."""
    console = Console(highlight=False)

    try:
        with key_reader() as read_key, Live(console=console, screen=True, auto_refresh=False) as live:
            size = None
            while True:
                previous_frame = frames.last
                frame = frames.advance(_fetch_map_data(home), datetime.now().astimezone())
                if frame is not previous_frame or size != console.size:
                    size = console.size
                    live.update(
                        render_terminal_map(frames.last, cluster, size.width, key_help=KEY_HELP), refresh=True
                    )
                if read_key(POLL_SECONDS) in ("q", "Q"):
                    return
    except KeyboardInterrupt, EOFError:
        return


def _fetch_map_data(home: Home) -> dict[str, object] | None:
    try:
        return client.fetch_live_state(home)
    except RegionError:
        return None
