"""Prints the region's status as tables, for `aurora-lab status`."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text

from aurora_lab.course.views import map_model
from aurora_lab.course.views.text_map import format_lsn
from aurora_lab.emulator.controlplane.engines.registry import get_engine

MIN_WIDTH_FOR_ALL_COLUMNS = 100
NUMERIC_COLUMNS = frozenset({"tier", "ACUs", "lag", "memory"})
HEALTHY_STATES = frozenset({"available", "ACTIVE", "running", "synchronous", "in-sync"})
FAILED_STATES = frozenset(
    {
        *("killed", "paused", "cut", "destroyed", "failed", "stopped"),
        *("storage-full", "inaccessible-encryption-credentials"),
    }
)


def print_status(state: Mapping[str, Any], console: Console) -> None:
    """Print the response of `/_lab/status`."""
    console.print(_summary_table(state))
    clusters = state.get("clusters") or []
    rds_instances = state.get("databases") or []
    dsql = state.get("dsql") or []
    if not clusters and not rds_instances and not dsql:
        console.print(
            "There is no cluster yet. Create one with `aws rds create-db-cluster`, or open a lesson."
        )
    for cluster in clusters:
        console.print()
        _print_cluster(cluster, console)
    if rds_instances:
        console.print()
        console.print(Text("RDS DB instances", "bold"))
        for instance in rds_instances:
            console.print(f"  endpoint  {instance.get('endpoint') or '-'}  port {instance.get('port')}")
        console.print(
            _servers_table(
                _rds_server_rows(rds_instances),
                [name for name in COLUMN_FORMATTERS if name not in ("tier", "ACUs")],
            )
        )
        _print_problems(rds_instances, console)
    for cluster in dsql:
        console.print()
        title = (("Aurora DSQL cluster ", "bold"), (str(cluster["id"]), "bold cyan"), "  ")
        console.print(Text.assemble(*title, _colored_status(cluster.get("status"))))
        _print_problems([cluster], console)
        console.print(f"  endpoint  {cluster.get('endpoint')}  port {cluster.get('port')}")


def format_megabytes(size: object) -> str:
    """Format a size in bytes as whole megabytes, or as a dash if it is unknown."""
    return f"{size / 2**20:.0f} MB" if isinstance(size, int | float) else "-"


def _summary_table(state: Mapping[str, Any]) -> Table:
    rows = Table.grid(padding=(0, 2))
    # `runtime_reason` begins with the runtime's name, so it can replace `runtime`.
    runtime = state.get("runtime_reason") or state.get("runtime")
    rows.add_row("Region", f"{state.get('region')} at {state.get('url')}, process {state.get('pid')}")
    rows.add_row("Version", str(state.get("version")))
    rows.add_row("Runtime", f"{runtime}; PostgreSQL {state.get('postgresql')}")
    rows.add_row(
        "Lab clock",
        f"{_format_lab_clock(state)}documented durations pass {state.get('scale'):g} times faster",
    )
    rds_instances = state.get("databases") or []
    all_servers = [
        *(instance for cluster in state.get("clusters") or [] for instance in cluster.get("instances") or []),
        *rds_instances,
        *(item["standby"] for item in rds_instances if item.get("standby")),
    ]
    server_bytes = sum(item.get("memory_bytes") or 0 for item in all_servers)
    rows.add_row(
        "Memory",
        f"region {format_megabytes(state.get('memory_bytes'))}, servers {format_megabytes(server_bytes)}",
    )
    rows.add_row("Endpoints", f"every name can be reached at {state.get('address')}:{state.get('port')}")
    return rows


def _format_lab_clock(state: Mapping[str, Any]) -> str:
    clock = str(state.get("clock") or "")
    return f"{clock[:10]} {clock[11:19]} UTC, " if clock else ""


def _print_cluster(cluster: Mapping[str, Any], console: Console) -> None:
    version = str(cluster.get("engine_version"))
    title = Text.assemble(
        ("Cluster ", "bold"),
        (str(cluster["id"]), "bold cyan"),
        f"  {get_engine(version).display_name} {version}  ",
        _colored_status(cluster.get("status")),
    )
    console.print(title)
    _print_problems([cluster, *(cluster.get("instances") or [])], console)
    console.print(f"  writer endpoint  {cluster.get('endpoint')}  port {cluster.get('port')}")
    console.print(f"  reader endpoint  {cluster.get('reader_endpoint')}")
    for custom in cluster.get("custom") or []:
        console.print(f"  custom endpoint  {custom.get('endpoint')}")
    instances = cluster.get("instances") or []
    if instances:
        hidden_columns = set() if console.width >= MIN_WIDTH_FOR_ALL_COLUMNS else {"AZ", "class"}
        if not any(item.get("serverless") for item in instances):
            hidden_columns.add("ACUs")
        console.print(
            _servers_table(instances, [name for name in COLUMN_FORMATTERS if name not in hidden_columns])
        )
        _warn_if_acus_not_enforced(instances, console)
    else:
        console.print("  It has no instance yet. Add one with `aws rds create-db-instance`.")
    if volume := cluster.get("volume"):
        _print_volume(volume, console)


def _print_problems(items: list[Mapping[str, Any]], console: Console) -> None:
    """Print each distinct reason why a server isn't running."""
    for cause in map_model.unique_problems(items):
        console.print(Text(f"  {cause}", "red"))


def _warn_if_acus_not_enforced(instances: list[Mapping[str, Any]], console: Console) -> None:
    running = [item for item in instances if item.get("serverless") and item.get("server") == "running"]
    if any(not item["serverless"]["enforced"] for item in running):
        console.print(
            "  ACUs are measured and billed, but not enforced: "
            "a server outside a container may use all of this machine."
        )


def _print_volume(volume: Mapping[str, Any], console: Console) -> None:
    """Print a volume's quorum and LSNs, and the state of each storage node."""
    nodes = volume.get("nodes") or []
    idle = all(node.get("state") == "idle" for node in nodes)
    in_sync = sum(node.get("state") == "in-sync" for node in nodes)
    if idle:
        summary = Text("no writer is running; the storage nodes keep the WAL", "yellow")
    elif volume.get("write_quorum"):
        summary = Text(f"{in_sync} of {len(nodes)} storage nodes in sync, commits succeed", "green")
    else:
        summary = Text(
            f"{in_sync} of {len(nodes)} storage nodes in sync, but 4 are needed, so commits wait", "red"
        )
    if not volume.get("read_quorum"):
        summary.append("; no read quorum: a writer that fails now cannot be replaced", "red")
    console.print(Text.assemble("  volume  ", summary, f", epoch {volume.get('epoch')}"))
    # With one protection group, PGCL and VCL are the same.
    lsns = f"PGCL = VCL {format_lsn(volume.get('vcl'))}, VDL {format_lsn(volume.get('vdl'))}"
    memory = format_megabytes(sum(node.get("memory_bytes") or 0 for node in nodes))
    console.print(f"          {lsns}; memory {memory}")
    for zone in [] if idle else sorted({str(node.get("az")) for node in nodes}):
        line = Text(f"          {zone}")
        for node in nodes:
            if node.get("az") == zone:
                line.append(f"  {node['id']} ")
                line.append_text(_colored_status(node.get("state")))
                line.append(f" {format_lsn(node.get('scl'))}")
        console.print(line)


def _rds_server_rows(rds_instances: list[Mapping[str, Any]]) -> Iterator[Mapping[str, Any]]:
    """Yield a row for each RDS instance, followed by an unnamed row for its standby."""
    for instance in rds_instances:
        yield {
            **instance,
            "role": f"replica of {instance['source']}" if instance.get("source") else "primary",
        }
        if standby := instance.get("standby"):
            status = "synchronous" if standby["synchronous"] else "being made"
            overrides = {
                "id": "",
                "role": "standby, not readable",
                "status": status,
                "class": instance.get("class"),
            }
            yield {**standby, **overrides}


def _servers_table(servers: Iterable[Mapping[str, Any]], columns: list[str]) -> Table:
    table = Table(box=None, padding=(0, 0, 0, 2), header_style="dim")
    for name in columns:
        table.add_column(name, justify="right" if name in NUMERIC_COLUMNS else "left", overflow="fold")
    for item in servers:
        table.add_row(*(COLUMN_FORMATTERS[name](item) for name in columns))
    return table


def _colored_status(status: object) -> Text:
    style = "green" if status in HEALTHY_STATES else "red" if status in FAILED_STATES else "yellow"
    return Text(str(status), style=style)


def _format_server_state(instance: Mapping[str, Any]) -> Text:
    """Return the server's state, or the pause state of a paused serverless instance."""
    pause = (instance.get("serverless") or {}).get("pause")
    return Text(str(pause), "yellow") if pause else _colored_status(instance.get("server"))


def _format_acus(instance: Mapping[str, Any]) -> str:
    """Format a serverless instance's current and maximum ACUs."""
    serverless = instance.get("serverless")
    return f"{serverless['acus'] or 0:g} of {serverless['max']:g}" if serverless else "-"


def _format_lag(instance: Mapping[str, Any]) -> str:
    lag = instance.get("lag_ms")
    if instance.get("role") == "writer" or lag is None:
        return "-"
    return f"{lag:.0f} ms"


COLUMN_FORMATTERS: Mapping[str, Callable[[Mapping[str, Any]], str | Text]] = {
    "instance": lambda item: str(item["id"]),
    "role": lambda item: Text(str(item.get("role")), "bold" if item.get("role") == "writer" else ""),
    "status": lambda item: _colored_status(item.get("status")),
    "AZ": lambda item: str(item.get("az") or "-"),
    "tier": lambda item: str(item.get("tier", "-")),
    "class": lambda item: str(item.get("class") or "-"),
    "server": _format_server_state,
    "ACUs": _format_acus,
    "lag": _format_lag,
    "memory": lambda item: format_megabytes(item.get("memory_bytes")),
}
"""The columns of a server table, in order, each with the function that formats its cells."""
