"""Renders the live map for a terminal, with rich's tables."""

from collections.abc import Iterator

from rich.console import Group, RenderableType
from rich.panel import Panel
from rich.table import Column, Table
from rich.text import Text

from aurora_lab.course.views import map_model, text_map
from aurora_lab.course.views.map_frames import LIVE, Frame
from aurora_lab.course.views.map_model import PRIMARY, READER, REPLICA, WRITER, LiveState
from aurora_lab.course.views.map_replication import find_replications
from aurora_lab.course.views.map_scaling import format_auto_scaling

ROLE_STYLES = {WRITER: "bold dark_orange", PRIMARY: "bold dark_orange", READER: "blue", REPLICA: "blue"}
MIN_SIDE_BY_SIDE_WIDTH = 96
"""In a terminal with fewer columns, the AZs are stacked."""


def render_terminal_map(
    frame: Frame, cluster: str | None, width: int, *, key_help: str = ""
) -> RenderableType:
    """Render a frame. `key_help` tells the user how to quit."""
    databases = map_model.select_databases(frame.region_state, cluster)
    parts: list[RenderableType] = []
    if key_help:
        parts.append(Text(f"{frame.status_line} {key_help}", "dim" if frame.state == LIVE else "bold"))
        parts += [Text(line, "bold") for line in frame.recent_changes]
    parts += map(Text, text_map.format_preamble(frame.region_state, cluster))
    for item in databases:
        parts += _render_database(item, item.get("region", frame.region_state["region"]), width)
    for link in find_replications(databases):
        parts.append(Text(text_map.format_replication(link), "bold red" if link.failure else "bold"))
    for title, lines in text_map.recent_activity(frame.region_state):
        parts += [
            Text(title, "bold"),
            *(Text(f"  {line}", no_wrap=True, overflow="ellipsis") for line in lines),
        ]
    return Group(*parts)


def _render_database(database: LiveState, region: str, width: int) -> Iterator[RenderableType]:
    yield Text(text_map.format_title(database), "bold")
    for line in filter(
        None,
        [
            text_map.format_subtitle(database),
            *format_auto_scaling(database),
            *text_map.proxy_and_storage_lines(database),
        ],
    ):
        yield Text(f"  {line}")
    for cause in map_model.unique_problems([database, *database["instances"]]):
        yield Text(f"  {cause}", "bold red")
    endpoints = Table.grid(padding=(0, 1))
    for endpoint in map_model.endpoint_routes(database):
        style = ROLE_STYLES.get(endpoint.kind, "magenta")
        endpoints.add_row(Text(f"  {endpoint.label}", style), Text(f"──▶ {endpoint.target_text}", style))
    yield endpoints
    volume = database.get("volume")
    nodes = map_model.group_by_zone(volume["nodes"] if volume else ())
    panels = []
    for zone in (region + letter for letter in "abc"):
        boxes = [_render_box(item) for item in database["instances"] if item["az"] == zone]
        is_down = zone in database.get("failed_zones", ())
        panels.append(
            Panel(
                Group(*boxes or [Text("no instance", "dim")], *map(_render_node, nodes.get(zone, ()))),
                title=f"✗ {zone} is down" if is_down else zone,
                title_align="left",
                border_style="red" if is_down else "none",
            )
        )
    grid = Table.grid(*(Column(ratio=1) for _ in panels), expand=True)
    grid.add_row(*panels)
    yield Group(*panels) if width < MIN_SIDE_BY_SIDE_WIDTH else grid
    if volume:
        yield Text("\n".join(text_map.volume_summary(volume)), "bold red" * map_model.has_lost_quorum(volume))


def _render_box(item: LiveState) -> Text:
    name = f"{text_map.SYMBOLS[item['role']]} {item['id']}"
    details = "".join(f"\n  {line}" for line in text_map.instance_lines(item))
    return Text.assemble((name, ROLE_STYLES.get(item["role"], "")), details)


def _render_node(node: LiveState) -> Text:
    return Text(f"{text_map.node_symbol(node)} {text_map.format_node(node)}")
