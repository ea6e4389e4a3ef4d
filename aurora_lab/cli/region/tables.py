"""Shows the region's state in a terminal."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from typing import TYPE_CHECKING, Any

import click
from rich.console import Console
from rich.table import Table
from rich.text import Text

from aurora_lab.cli import context
from aurora_lab.cli.failure import CommandError
from aurora_lab.cli.keys import EndOfInputError, single_keys
from aurora_lab.cli.options import home_option, one_region_option
from aurora_lab.course.views import text_map
from aurora_lab.course.views.text_map import format_lsn
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.engines.registry import get_engine

WIDE = 100
"""The width from which every column is shown, in characters."""
NUMBERS = frozenset({"tier", "ACUs", "lag", "memory"})
"""Columns with figures."""
GOOD = frozenset({"available", "ACTIVE", "running", "synchronous", "in-sync"})
BAD = frozenset(
    {
        *("killed", "paused", "cut", "destroyed", "failed", "stopped"),
        *("storage-full", "inaccessible-encryption-credentials"),
    }
)


def show_status(state: Mapping[str, Any], console: Console) -> None:
    """Print the answer of `/_lab/status`."""
    console.print(_summary(state))
    clusters, databases = state.get("clusters") or [], state.get("databases") or []
    dsql = state.get("dsql") or []
    if not clusters and not databases and not dsql:
        console.print("There is no cluster yet. Make one with `aws rds create-db-cluster`, or open a lesson.")
    for cluster in clusters:
        console.print()
        _show_cluster(cluster, console)
    if databases:
        console.print()
        console.print(Text("RDS DB instances", "bold"))
        for database in databases:
            console.print(f"  endpoint  {database.get('endpoint') or '-'}  port {database.get('port')}")
        console.print(
            _servers(_with_standbys(databases), [name for name in CELLS if name not in ("tier", "ACUs")])
        )
        _show_problems(databases, console)
    for cluster in dsql:
        console.print()
        title = (("Aurora DSQL cluster ", "bold"), (str(cluster["id"]), "bold cyan"), "  ")
        console.print(Text.assemble(*title, _status(cluster.get("status"))))
        _show_problems([cluster], console)
        console.print(f"  endpoint  {cluster.get('endpoint')}  port {cluster.get('port')}")


def megabytes(size: object) -> str:
    """Bytes as whole megabytes, or a dash where they are not known."""
    return f"{size / 2**20:.0f} MB" if isinstance(size, int | float) else "-"


def _summary(state: Mapping[str, Any]) -> Table:
    rows = Table.grid(padding=(0, 2))
    # The reason begins with the runtime's name.
    runtime = state.get("runtime_reason") or state.get("runtime")
    rows.add_row("Region", f"{state.get('region')} at {state.get('url')}, process {state.get('pid')}")
    rows.add_row("Version", str(state.get("version")))
    rows.add_row("Runtime", f"{runtime}; PostgreSQL {state.get('postgresql')}")
    rows.add_row("Lab clock", f"{_clock(state)}documented durations pass {state.get('scale'):g} times faster")
    databases = state.get("databases") or []
    everybody = [
        *(instance for cluster in state.get("clusters") or [] for instance in cluster.get("instances") or []),
        *databases,
        *(item["standby"] for item in databases if item.get("standby")),
    ]
    servers = sum(item.get("memory_bytes") or 0 for item in everybody)
    rows.add_row("Memory", f"region {megabytes(state.get('memory_bytes'))}, servers {megabytes(servers)}")
    rows.add_row("Endpoints", f"every name leads to {state.get('address')}:{state.get('port')}")
    return rows


def _clock(state: Mapping[str, Any]) -> str:
    clock = str(state.get("clock") or "")
    return f"{clock[:10]} {clock[11:19]} UTC, " if clock else ""


def _show_cluster(cluster: Mapping[str, Any], console: Console) -> None:
    version = str(cluster.get("engine_version"))
    title = Text.assemble(
        ("Cluster ", "bold"),
        (str(cluster["id"]), "bold cyan"),
        f"  {get_engine(version).display_name} {version}  ",
        _status(cluster.get("status")),
    )
    console.print(title)
    _show_problems([cluster, *(cluster.get("instances") or [])], console)
    console.print(f"  writer endpoint  {cluster.get('endpoint')}  port {cluster.get('port')}")
    console.print(f"  reader endpoint  {cluster.get('reader_endpoint')}")
    for custom in cluster.get("custom") or []:
        console.print(f"  custom endpoint  {custom.get('endpoint')}")
    instances = cluster.get("instances") or []
    if instances:
        left_out = set() if console.width >= WIDE else {"AZ", "class"}
        if not any(item.get("serverless") for item in instances):
            left_out.add("ACUs")
        console.print(_servers(instances, [name for name in CELLS if name not in left_out]))
        _say_what_is_not_enforced(instances, console)
    else:
        console.print("  It has no instance yet. Add one with `aws rds create-db-instance`.")
    if volume := cluster.get("volume"):
        _show_volume(volume, console)


def _show_problems(items: list[Mapping[str, Any]], console: Console) -> None:
    """Print the causes that keep servers from running, each once."""
    for cause in text_map.unique_problems(items):
        console.print(Text(f"  {cause}", "red"))


def _say_what_is_not_enforced(instances: list[Mapping[str, Any]], console: Console) -> None:
    running = [item for item in instances if item.get("serverless") and item.get("server") == "running"]
    if any(not item["serverless"]["enforced"] for item in running):
        console.print(
            "  ACUs are measured and billed, but not enforced: "
            "a server that is no container may use all of this machine."
        )


def _show_volume(volume: Mapping[str, Any], console: Console) -> None:
    """Print the quorum and positions of a volume, and the state of each storage node."""
    nodes = volume.get("nodes") or []
    idle = all(node.get("state") == "idle" for node in nodes)
    in_sync = sum(node.get("state") == "in-sync" for node in nodes)
    if idle:
        said = Text("no writer runs; the storage nodes keep the log", "yellow")
    elif volume.get("write_quorum"):
        said = Text(f"{in_sync} of {len(nodes)} storage nodes in sync, commits go on", "green")
    else:
        said = Text(f"{in_sync} of {len(nodes)} storage nodes in sync, 4 are needed: commits wait", "red")
    if not volume.get("read_quorum"):
        said.append("; no read quorum: a writer that fails now cannot be replaced", "red")
    console.print(Text.assemble("  volume  ", said, f", epoch {volume.get('epoch')}"))
    # With one protection group, PGCL and VCL are the same.
    reached = f"PGCL = VCL {format_lsn(volume.get('vcl'))}, VDL {format_lsn(volume.get('vdl'))}"
    memory = megabytes(sum(node.get("memory_bytes") or 0 for node in nodes))
    console.print(f"          {reached}; memory {memory}")
    for zone in [] if idle else sorted({str(node.get("az")) for node in nodes}):
        shown = Text(f"          {zone}")
        for node in nodes:
            if node.get("az") == zone:
                shown.append(f"  {node['id']} ")
                shown.append_text(_status(node.get("state")))
                shown.append(f" {format_lsn(node.get('scl'))}")
        console.print(shown)


def _with_standbys(databases: list[Mapping[str, Any]]) -> Iterator[Mapping[str, Any]]:
    """The servers of RDS instances: a standby has no name, and is shown below its instance."""
    for item in databases:
        yield {**item, "role": f"replica of {item['source']}" if item.get("source") else "primary"}
        if standby := item.get("standby"):
            status = "synchronous" if standby["synchronous"] else "being made"
            about = {"id": "", "role": "standby, serves nobody", "status": status, "class": item.get("class")}
            yield {**standby, **about}


def _servers(servers: Iterable[Mapping[str, Any]], columns: list[str]) -> Table:
    table = Table(box=None, padding=(0, 0, 0, 2), header_style="dim")
    for name in columns:
        table.add_column(name, justify="right" if name in NUMBERS else "left", overflow="fold")
    for item in servers:
        table.add_row(*(CELLS[name](item) for name in columns))
    return table


def _status(word: object) -> Text:
    style = "green" if word in GOOD else "red" if word in BAD else "yellow"
    return Text(str(word), style=style)


def _server(instance: Mapping[str, Any]) -> Text:
    """The server's state; for a paused serverless instance, its pause."""
    pause = (instance.get("serverless") or {}).get("pause")
    return Text(str(pause), "yellow") if pause else _status(instance.get("server"))


def _acus(instance: Mapping[str, Any]) -> str:
    """The ACUs that a serverless instance has, of its maximum."""
    found = instance.get("serverless")
    return f"{found['acus'] or 0:g} of {found['max']:g}" if found else "-"


def _lag(instance: Mapping[str, Any]) -> str:
    lag = instance.get("lag_ms")
    if instance.get("role") == "writer" or lag is None:
        return "-"
    return f"{lag:.0f} ms"


CELLS: Mapping[str, Callable[[Mapping[str, Any]], str | Text]] = {
    "instance": lambda item: str(item["id"]),
    "role": lambda item: Text(str(item.get("role")), "bold" if item.get("role") == "writer" else ""),
    "status": lambda item: _status(item.get("status")),
    "AZ": lambda item: str(item.get("az") or "-"),
    "tier": lambda item: str(item.get("tier", "-")),
    "class": lambda item: str(item.get("class") or "-"),
    "server": _server,
    "ACUs": _acus,
    "lag": _lag,
    "memory": lambda item: megabytes(item.get("memory_bytes")),
}
"""The columns of a table of servers, in order."""


# `map`: the live map in a terminal.

if TYPE_CHECKING:
    from aurora_lab.course.views.map_frames import FrameSequence
    from aurora_lab.emulator.controlplane.home import Home

LOOK_SECONDS = 0.25
KEYS = "[q] quit"


@click.command("map")
@click.argument("cluster", required=False)
@click.option("--once", is_flag=True, help="Print it once, as it is now.")
@one_region_option
@home_option
def map_command(*, cluster: str | None, once: bool, region: str | None) -> None:
    """Show the live map of the region, or of one CLUSTER.

    Who writes and who reads, where each endpoint leads now, connections, lag, storage nodes, RDS DB instances and
    the last events. It follows what happens until q or Ctrl-C. Without a terminal it is printed once.
    """
    home = context.home(region)
    context.info(home)
    seen = client.fetch_live_state(home)
    if cluster is not None and not any(item["id"] == cluster for item in seen["clusters"]):
        there = ", ".join(item["id"] for item in seen["clusters"]) or "none"
        raise CommandError(f"There is no cluster {cluster} in the region. There are: {there}.")
    from aurora_lab.course.views.map_frames import FrameSequence  # noqa: PLC0415 - only if there is something to show
    from aurora_lab.course.views.terminal_map import render_terminal_map  # noqa: PLC0415 - rich takes its time

    frames = FrameSequence(seen, cluster)
    if once or not (sys.stdin.isatty() and sys.stdout.isatty()):
        console = context.console()
        console.print(render_terminal_map(frames.last, cluster, console.width))
        return
    _follow(home, cluster, frames)
    click.echo("The region goes on as it is.")


def _follow(home: Home, cluster: str | None, frames: FrameSequence) -> None:
    """Update the map until `q`, Ctrl-C, or the end of the terminal."""
    from rich.console import Console  # noqa: PLC0415 - rich takes its time
    from rich.live import Live  # noqa: PLC0415

    from aurora_lab.course.views.terminal_map import render_terminal_map  # noqa: PLC0415

    console = Console(highlight=False)

    try:
        with single_keys() as read_key, Live(console=console, screen=True, auto_refresh=False) as live:
            size = None
            while True:
                before = frames.last
                if (
                    frames.advance(_look(home), datetime.now().astimezone()) is not before
                    or size != console.size
                ):
                    size = console.size
                    live.update(
                        render_terminal_map(frames.last, cluster, size.width, key_help=KEYS), refresh=True
                    )
                if read_key(LOOK_SECONDS) in ("q", "Q"):
                    return
    except (KeyboardInterrupt, EndOfInputError):
        return


def _look(home: Home) -> dict[str, object] | None:
    try:
        return client.fetch_live_state(home)
    except RegionError:
        return None
