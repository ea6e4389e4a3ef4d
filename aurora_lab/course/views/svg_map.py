"""Renders the region's live state as an SVG map. It does no I/O.

Color is never the only indicator of a role. A writer has a diamond, a thick outline and a label, a reader has a
circle, and an RDS standby has a square. Lines are solid for the cluster endpoint, dashed for the reader endpoint, and
dotted for custom endpoints. Text and background use the notebook's theme (JupyterLab's and VS Code's variables).
Lines have colors of medium lightness, which are visible on light and dark themes.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from html import escape
from textwrap import wrap

from aurora_lab.course.views import text_map
from aurora_lab.course.views.drawing import (
    BACKGROUND_COLOR,
    DIM_TEXT_COLOR,
    PANEL_COLOR,
    TEXT_COLOR,
    THEME_CSS,
    chars_that_fit,
    svg_text,
)
from aurora_lab.course.views.text_map import CUSTOM, READER, WRITER, EndpointRoute, LiveState

WIDTH = 820
NARROW_WIDTH = 560
"""For a panel beside a notebook. Below WIDTH, text is wrapped and storage nodes are stacked, at the same font size."""
STYLE_ATTRIBUTE = f'style="max-width:100%;height:auto;{THEME_CSS}"'
MARGIN = 12
GAP = 8
PILL_TOP = 38
PILL_WIDTH = 270
PILL_HEIGHT = 42
LANE_WIDTH = 9
BOX_GAP = 8
LINE_HEIGHT = 15
NODE_HEIGHT = 42
ROLE_COLORS = {WRITER: "#d4682a", READER: "#4a84d8", CUSTOM: "#9a72d8"}
DASHES = {WRITER: "", READER: " stroke-dasharray='7 4'", CUSTOM: " stroke-dasharray='2 3'"}
ERROR_COLOR = "#d64560"
NEUTRAL_COLOR = "#8a919c"
HIGHLIGHT = "fill='none' stroke='#e6b800' stroke-opacity='0.55' stroke-width='11'"
"""A halo around what a failover's step is about."""
STANDBY = "standby"
"""An RDS Multi-AZ instance's standby serves no clients, so it must not look like a reader."""
Section = tuple[str, float]
"""The markup of a part of the map, and its height."""
Rect = tuple[float, float, float, float]
"""Left, top, width and height."""


@dataclass(frozen=True, slots=True)
class _BoxText:
    """The text of an instance's box, broken into lines."""

    name: str
    name_lines: Sequence[str]
    name_size: int
    lines: Sequence[str]

    @property
    def line_count(self) -> int:
        return len(self.name_lines) + len(self.lines)


def render_svg_map(
    state: LiveState,
    clusters: Sequence[LiveState],
    rds_instances: Sequence[LiveState],
    empty_message: str,
    map_width: int = WIDTH,
) -> str:
    """Render the whole map, with clusters above RDS instances."""
    return _stack_sections(
        _draw_sections(state, clusters, rds_instances, empty_message, map_width), map_width
    )


def render_svg_volume(volume: LiveState, caption: Sequence[str]) -> str:
    """Render only the map's storage part, above the lines of a caption."""
    markup, height = _draw_volume(volume, GAP, WIDTH)
    lines = [
        (svg_text(MARGIN + 6, 14, line, 16, bold=True, max_width=WIDTH - 2 * MARGIN), 22.0)
        for line in caption
    ]
    return _stack_sections([(markup, height + 2 * GAP), *lines], WIDTH)


def _stack_sections(sections: Iterable[Section], map_width: int) -> str:
    parts = []
    top = 0.0
    for markup, height in sections:
        parts.append(f"<g transform='translate(0 {top:g})'>{markup}</g>")
        top += height
    return (
        f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {map_width} {top:g}' width='{map_width}' "
        f"height='{top:g}' role='img' {STYLE_ATTRIBUTE} "
        "font-family='system-ui, sans-serif'><title>Map of the region</title>"
        f"<rect width='{map_width}' height='{top:g}' rx='8' fill='{BACKGROUND_COLOR}'/>{''.join(parts)}</svg>"
    )


def _draw_sections(
    state: LiveState,
    clusters: Sequence[LiveState],
    rds_instances: Sequence[LiveState],
    empty_message: str,
    map_width: int,
) -> Iterable[Section]:
    """Yield (markup, height) for each section of the map, from top to bottom."""
    zones = [str(state["region"]) + letter for letter in "abc"]
    if not clusters and not rds_instances:
        yield svg_text(map_width / 2, 44, empty_message, 15, DIM_TEXT_COLOR, anchor="middle"), 72
    for cluster in clusters:
        if "client" in cluster:
            yield _draw_client(cluster, map_width)
        yield _draw_cluster(cluster, zones, map_width)
        yield _draw_problems([cluster, *cluster["instances"]], map_width)
    if rds_instances:
        yield _draw_rds_instances(rds_instances, zones, map_width)
        yield _draw_problems(rds_instances, map_width)


def _draw_client(cluster: LiveState, map_width: int) -> Section:
    """Draw a program for a failover's step, with a line down to the cluster endpoint in the next section."""
    state, can_write = cluster["client"]
    width = (map_width - 2 * MARGIN) / len(text_map.endpoint_routes(cluster))
    line = (
        f"stroke='{ROLE_COLORS[WRITER]}'" if can_write else f"stroke='{ERROR_COLOR}' stroke-dasharray='6 4'"
    )
    text = f"{'✓' if can_write else '✗'} A program on the cluster endpoint: {state}"
    # The line starts left of the cluster's title, and within the endpoint's label.
    x = MARGIN + width / 2 - min(width - 8, PILL_WIDTH) / 2 + 24
    markup = (
        f"<rect class='al-client' x='{MARGIN + 4}' y='{GAP}' width='{map_width - 2 * MARGIN - 8}' height='26' rx='6' "
        f"fill='none' stroke-width='2' {line}/>"
        f"<path d='M {x:g} 34 v {PILL_TOP}' stroke-width='2' {line}/>"
    )
    return markup + svg_text(MARGIN + 14, 26, text, 13, bold=True), 34


def _draw_problems(items: Iterable[LiveState], map_width: int) -> Section:
    """Draw the reasons why servers aren't running. They are wrapped and not truncated, because they say what to do."""
    max_chars = int(chars_that_fit(map_width - 2 * MARGIN - 12, 12, bold=True))
    lines = [line for cause in text_map.unique_problems(items) for line in wrap(f"✗ {cause}", max_chars)]
    markup = (
        svg_text(MARGIN + 6, 12 + number * 17, line, 12, ERROR_COLOR, bold=True)
        for number, line in enumerate(lines)
    )
    return "".join(markup), 17 * len(lines) + 8 * bool(lines)


class _ClusterLayout:
    """The coordinates in a cluster's section of the map."""

    def __init__(self, cluster: LiveState, zones: Sequence[str], map_width: int) -> None:
        self.map_width = map_width
        self.endpoints = text_map.endpoint_routes(cluster)
        by_zone = text_map.group_by_zone(cluster["instances"])
        self.zones = {zone: by_zone.get(zone, []) for zone in zones}
        self.column_width = (map_width - 2 * MARGIN) / len(zones)
        self.top = PILL_TOP + PILL_HEIGHT + 14 + 7 * len(self.endpoints)
        max_per_zone = max(map(len, self.zones.values()))
        self.gutter = 14 + LANE_WIDTH * len(self.endpoints)
        self.texts = {
            item["id"]: _instance_text(item, self.box_width, map_width) for item in cluster["instances"]
        }
        self.box_height = 22 + LINE_HEIGHT * max([4, *(text.line_count for text in self.texts.values())])
        self.bottom = self.top + 30 + max(1, max_per_zone) * (self.box_height + BOX_GAP)
        self.boxes: dict[str, tuple[float, float]] = {}
        for number, items in enumerate(self.zones.values()):
            for level, item in enumerate(items):
                left = self.zone_left(number) + self.gutter
                self.boxes[item["id"]] = (left, self.top + 28 + level * (self.box_height + BOX_GAP))

    @property
    def box_width(self) -> float:
        return self.column_width - GAP - self.gutter - 10

    def zone_left(self, number: int) -> float:
        return MARGIN + number * self.column_width + GAP / 2

    def lane_x(self, left: float, number: int) -> float:
        """Return the x of the vertical line for endpoint `number`, to the left of the box at `left`."""
        return left - self.gutter + 10 + number * LANE_WIDTH


def _draw_cluster(cluster: LiveState, zones: Sequence[str], map_width: int) -> Section:
    layout = _ClusterLayout(cluster, zones, map_width)
    markup = svg_text(
        map_width / 2,
        24,
        f"cluster {cluster['id']}: {text_map.format_cluster_status(cluster)}",
        15,
        bold=True,
        max_width=map_width - 2 * MARGIN if map_width < WIDTH else 0,
        anchor="middle",
    )
    max_connections = max([10, *(int(item.get("connections") or 0) for item in cluster["instances"])])
    for number, (zone, items) in enumerate(layout.zones.items()):
        markup += _draw_zone(
            layout.zone_left(number), layout.top, layout.column_width - GAP, layout.bottom, zone
        )
        for item in items:
            markup += _draw_instance(item, layout, max_connections)
    if not cluster["instances"]:
        markup += svg_text(map_width / 2, layout.top + 70, "no instance", 13, DIM_TEXT_COLOR, anchor="middle")
    # Draw endpoints last, on top, because the map is mainly about what they resolve to.
    for number, endpoint in enumerate(layout.endpoints):
        is_highlighted = endpoint.kind == cluster.get("highlighted_endpoint")
        markup += _draw_endpoint(layout, number, endpoint, is_highlighted)
    volume, height = _draw_volume(cluster.get("volume"), layout.bottom + 8, map_width)
    return markup + volume, layout.bottom + 8 + height + 14


def _draw_zone(left: float, top: float, width: float, bottom: float, zone: str) -> str:
    return (
        f"<rect x='{left:g}' y='{top:g}' width='{width:g}' height='{bottom - top:g}' rx='6' fill='none' "
        f"stroke='{NEUTRAL_COLOR}' stroke-dasharray='1 3'/>"
        + svg_text(left + width - 8, top + 17, zone, 12, DIM_TEXT_COLOR, anchor="end")
    )


def _draw_endpoint(layout: _ClusterLayout, number: int, endpoint: EndpointRoute, is_highlighted: bool) -> str:
    """Draw an endpoint's label, and a line from it to each instance that it resolves to.

    The line runs down the left edge of the instance's AZ, where each endpoint has its own lane, and ends in an arrow.
    """
    step = (layout.map_width - 2 * MARGIN) / len(layout.endpoints)
    middle = MARGIN + step * (number + 0.5)
    width = min(step - 8, PILL_WIDTH)
    color = ROLE_COLORS[endpoint.kind]
    dashes = DASHES[endpoint.kind]
    line = f"fill='none' stroke='{color}' stroke-width='2'{dashes}"
    bus = PILL_TOP + PILL_HEIGHT + 10 + number * 7
    markup = ""
    trunks: dict[float, float] = {}
    for member in endpoint.instances:
        if member in layout.boxes:
            left, top = layout.boxes[member]
            lane = layout.lane_x(left, number)
            arrow_y = top + 12 + number * LANE_WIDTH
            trunks[lane] = max(trunks.get(lane, 0.0), arrow_y)
            markup += (
                f"<path class='al-{endpoint.kind} al-arrow' data-to='{escape(member)}' "
                f"d='M {lane:g} {arrow_y:g} H {left - 6:g}' {line}/>"
                f"<path d='M {left - 7:g} {arrow_y - 4:g} l 7 4 l -7 4 z' fill='{color}'/>"
            )
    for lane, trunk_bottom in trunks.items():
        trunk = f"<path d='M {middle:g} {PILL_TOP + PILL_HEIGHT} V {bus:g} H {lane:g} V {trunk_bottom:g}'"
        markup += (f"{trunk} {HIGHLIGHT}/>" if is_highlighted else "") + f"{trunk} {line}/>"
    left = middle - width / 2
    if is_highlighted:
        markup += _draw_highlight((left, PILL_TOP, width, PILL_HEIGHT), 12)
    label = endpoint.label
    target = endpoint.target_text
    if len(label) > chars_that_fit(width - 12, 13, bold=True):
        label = endpoint.name
    if len(endpoint.instances) > 1 and len(target) + 2 > chars_that_fit(width - 12, 12):
        target = f"{len(endpoint.instances)} instances"
    return (
        markup + f"<g><title>{escape(endpoint.label)} points to {escape(endpoint.target_text)}</title>"
        f"<rect x='{left:g}' y='{PILL_TOP}' width='{width:g}' height='{PILL_HEIGHT}' rx='12' fill='{BACKGROUND_COLOR}' "
        f"stroke='{color}' stroke-width='2'{dashes}/>"
        + svg_text(middle, PILL_TOP + 17, label, 13, bold=True, max_width=width - 12, anchor="middle")
        + svg_text(middle, PILL_TOP + 34, f"→ {target}", 12, max_width=width - 12, anchor="middle")
        + "</g>"
    )


def _draw_highlight(rect: Rect, radius: int) -> str:
    left, top, width, height = rect
    return f"<rect x='{left:g}' y='{top:g}' width='{width:g}' height='{height:g}' rx='{radius}' {HIGHLIGHT}/>"


def _instance_text(item: LiveState, box_width: float, map_width: int) -> _BoxText:
    """Return a box's text. In a failover's step, a "note" replaces the connections, which weren't recorded."""
    lines = text_map.instance_lines(item)
    if "note" in item:
        lines[2] = item["note"]
    elif map_width >= WIDTH and len(lines[2]) > chars_that_fit(box_width - 20, 12):
        lines[2] = text_map.format_connections_and_lag(item, short=True)
    return _fit_box_text(str(item["id"]), lines, box_width, map_width)


def _fit_box_text(name: str, lines: Sequence[str], box_width: float, map_width: int) -> _BoxText:
    """Break a box's text into lines if the map is narrow.

    Each comma starts a line even where there is room, so that a changing figure doesn't change the box's height.
    """
    if map_width >= WIDTH:
        return _BoxText(name, [name], 14, lines)
    max_chars = chars_that_fit(box_width - 20, 12)
    wrapped = [
        part for line in lines for phrase in line.split(", ") for part in _wrap_name(phrase, max_chars)
    ]
    return _BoxText(name, _wrap_name(name, chars_that_fit(box_width - 36, 13, bold=True)), 13, wrapped)


def _wrap_name(text: str, max_chars: float) -> list[str]:
    """Wrap text after spaces and hyphens. `textwrap` doesn't break at a hyphen that is next to a digit."""
    lines: list[str] = []
    for word in re.findall(r"[^ -]+[ -]*", text):
        if lines and len((lines[-1] + word).rstrip()) <= max_chars:
            lines[-1] += word
        else:
            lines.append(word)
    return [line.rstrip() for line in lines]


def _draw_instance(item: LiveState, layout: _ClusterLayout, max_connections: int) -> str:
    role = item["role"]
    (left, top) = layout.boxes[item["id"]]
    width = layout.box_width
    height = layout.box_height
    share = min(1.0, int(item.get("connections") or 0) / max_connections)
    bar = (
        f"<rect x='{left + 14:g}' y='{top + height - 8:g}' width='{(width - 28) * share:g}' height='3' "
        f"fill='{ROLE_COLORS[role]}'/>"
    )
    box = _draw_box(
        (left, top, width, height), layout.texts[item["id"]], role, is_healthy=text_map.is_serving(item)
    )
    highlight = _draw_highlight((left, top, width, height), 6) if item.get("note") else ""
    return highlight + box + (bar if share else "")


def _draw_box(rect: Rect, text: _BoxText, role: str, *, is_healthy: bool) -> str:
    """Draw an instance's symbol and name above lines of text. The outline is dashed unless it is healthy."""
    left, top, width, height = rect
    color = ROLE_COLORS.get(role, NEUTRAL_COLOR)
    stroke_width = 3 if role == WRITER else 1.5
    dashes = "" if is_healthy else " stroke-dasharray='6 4'"
    x = left + 17
    y = top + 17
    hollow = f"fill='none' stroke='{color}' stroke-width='2.5'"
    symbol = {
        WRITER: f"<path d='M {x:g} {y - 7:g} l 7 7 l -7 7 l -7 -7 z' fill='{color}'/>",
        READER: f"<circle cx='{x:g}' cy='{y:g}' r='5.5' {hollow}/>",
        STANDBY: f"<rect x='{x - 5:g}' y='{y - 5:g}' width='10' height='10' {hollow}/>",
    }[role]
    markup = (
        f"<g class='al-box al-{role}' data-id='{escape(text.name)}'>"
        f"<title>{escape(', '.join([text.name, *text.lines]))}</title>"
        f"<rect x='{left:g}' y='{top:g}' width='{width:g}' height='{height:g}' rx='6' "
        f"fill='{PANEL_COLOR if is_healthy else BACKGROUND_COLOR}' stroke='{color}' "
        f"stroke-width='{stroke_width:g}'{dashes}/>{symbol}"
    )
    for number, line in enumerate(text.name_lines):
        y = top + 22 + number * LINE_HEIGHT
        markup += svg_text(left + 30, y, line, text.name_size, bold=True, max_width=width - 36)
    for number, line in enumerate(text.lines, len(text.name_lines)):
        markup += svg_text(left + 14, top + 23 + number * LINE_HEIGHT, line, 12, max_width=width - 20)
    return markup + "</g>"


def _draw_volume(volume: LiveState | None, top: float, map_width: int) -> Section:
    middle = map_width / 2
    max_width = map_width - 60
    is_narrow = map_width < WIDTH
    if not volume or not volume["nodes"]:
        label = svg_text(middle, top + 23, "cluster volume, spread over the three AZs", 13, anchor="middle")
        return _draw_volume_frame(top, 36, map_width) + label, 36
    title = f"cluster volume: {text_map.format_volume_health(volume)}"
    markup = svg_text(
        middle,
        top + 20,
        title,
        12 if is_narrow else 13,
        bold=True,
        max_width=max_width,
        anchor="middle",
    )
    details = text_map.format_volume_details(volume)
    lines = text_map.describe_lost_quorum(volume)
    lines += [(line, False) for line in (details if is_narrow else ["; ".join(details)]) if line]
    for number, (line, is_loss) in enumerate(lines):
        y = top + 38 + number * LINE_HEIGHT
        color = ERROR_COLOR if is_loss else TEXT_COLOR
        markup += svg_text(middle, y, line, 12, color, bold=is_loss, max_width=max_width, anchor="middle")
    # Keep room for the usual lines, so that the nodes don't move during a failover.
    nodes_top = top + 35 + LINE_HEIGHT * max(len(lines), 2 if is_narrow else 1)
    row_count = 1
    zones = text_map.group_by_zone(volume["nodes"])
    column_width = (map_width - 2 * MARGIN) / len(zones)
    for number, nodes in enumerate(zones.values()):
        per_row = 1 if is_narrow else len(nodes)
        width = (column_width - GAP - 16) / per_row
        for index, node in enumerate(nodes):
            row, column = divmod(index, per_row)
            row_count = max(row_count, row + 1)
            left = MARGIN + number * column_width + GAP / 2 + 8 + column * width + 3
            markup += _draw_storage_node(node, left, nodes_top + row * (NODE_HEIGHT + GAP), width - 6)
    height = nodes_top - top + row_count * (NODE_HEIGHT + GAP)
    frame = _draw_volume_frame(top, height, map_width, has_lost_quorum=text_map.has_lost_quorum(volume))
    return frame + markup, height


def _draw_volume_frame(top: float, height: float, map_width: int, *, has_lost_quorum: bool = False) -> str:
    color, stroke_width = (ERROR_COLOR, 4) if has_lost_quorum else (NEUTRAL_COLOR, 1.5)
    return (
        f"<rect class='al-volume' x='{MARGIN + 4}' y='{top:g}' width='{map_width - 2 * MARGIN - 8}' "
        f"height='{height:g}' rx='14' fill='none' stroke='{color}' stroke-width='{stroke_width:g}'/>"
    )


def _draw_storage_node(node: LiveState, left: float, top: float, width: float) -> str:
    is_healthy = node["state"] == text_map.IN_SYNC
    state = str(node["state"])
    symbol = text_map.node_symbol(node)
    line = (
        f"stroke='{NEUTRAL_COLOR}'"
        if is_healthy
        else (
            f"stroke='{NEUTRAL_COLOR if state in text_map.TRANSIENT_NODE_STATES else ERROR_COLOR}' "
            "stroke-width='2' stroke-dasharray='5 3'"
        )
    )
    return (
        f"<g class='al-node' data-id='{escape(node['id'])}'><title>{escape(str(node['id']))} {escape(state)}</title>"
        f"<rect x='{left:g}' y='{top:g}' width='{width:g}' height='{NODE_HEIGHT}' rx='5' "
        f"fill='{PANEL_COLOR if is_healthy else BACKGROUND_COLOR}' {line}/>"
        + svg_text(left + 7, top + 17, f"{symbol} {node['id']} {state}", 12, max_width=width - 7)
        + svg_text(left + 7, top + 34, text_map.format_node_scl(node), 12, max_width=width - 9)
        + "</g>"
    )


def _draw_rds_instances(rds_instances: Sequence[LiveState], zones: Sequence[str], map_width: int) -> Section:
    """Draw each RDS instance and standby in its AZ. An instance's box names the target of its endpoint."""
    boxes_by_zone: dict[str, list[tuple[str, list[str], str, bool]]] = {zone: [] for zone in zones}
    for item in rds_instances:
        lines = [
            f"{text_map.format_rds_role(item)}, {text_map.instance_status(item)}",
            f"{item.get('storage_gib', '?')} GiB dedicated, {item.get('class', '')}",
            text_map.format_connections_and_lag(item),
            f"endpoint → {text_map.format_rds_target(item)}",
        ]
        role = READER if item.get("source") else WRITER
        boxes_by_zone.setdefault(str(item["az"]), []).append(
            (item["id"], lines, role, text_map.is_serving(item))
        )
        if standby := item.get("standby"):
            standby_lines = [
                text_map.format_standby_state(standby),
                "replicated storage",
                "not readable",
                "no endpoint",
            ]
            is_healthy = text_map.is_running(standby) and bool(standby["synchronous"])
            boxes_by_zone.setdefault(str(standby["az"]), []).append(
                (f"standby of {item['id']}", standby_lines, STANDBY, is_healthy)
            )
    column = (map_width - 2 * MARGIN) / len(boxes_by_zone)
    width = column - GAP - 20
    texts = {
        name: _fit_box_text(name, lines, width, map_width)
        for boxes in boxes_by_zone.values()
        for name, lines, _, _ in boxes
    }
    top = 34
    height = 20 + LINE_HEIGHT * max(text.line_count for text in texts.values())
    max_per_zone = max(map(len, boxes_by_zone.values()))
    bottom = top + 30 + max_per_zone * (height + BOX_GAP)
    markup = svg_text(map_width / 2, 22, "RDS DB instances", 15, bold=True, anchor="middle")
    for number, (zone, boxes) in enumerate(boxes_by_zone.items()):
        left = MARGIN + number * column + GAP / 2
        markup += _draw_zone(left, top, column - GAP, bottom, zone)
        for level, (name, _, role, is_healthy) in enumerate(boxes):
            y = top + 28 + level * (height + BOX_GAP)
            markup += _draw_box((left + 10, y, width, height), texts[name], role, is_healthy=is_healthy)
    return markup, bottom + 14
