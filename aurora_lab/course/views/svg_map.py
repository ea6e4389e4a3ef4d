"""Renders the region's live state as an SVG map of any width, at one font size. It does no I/O.

A database is drawn from top to bottom: endpoints, instances and storage, across a column for each AZ.

Color is never the only indicator. A writer has a diamond and a thick outline, a reader has a circle, and an RDS standby
has a square. Lines are solid for the cluster endpoint, dashed for the reader endpoint, and dotted for other endpoints.
Text and background use the notebook's theme. Lines have colors of medium lightness, which are visible on any theme.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from html import escape
from itertools import pairwise
from textwrap import wrap

from aurora_lab.course.views import text_map
from aurora_lab.course.views.drawing import BACKGROUND_COLOR, THEME_CSS, chars_that_fit, svg_text
from aurora_lab.course.views.text_map import CUSTOM, GLOBAL, READER, WRITER, EndpointRoute, LiveState

WIDTH = 720
MIN_WIDTH = 330
STYLE_ATTRIBUTE = f'style="max-width:100%;height:auto;{THEME_CSS}"'
MARGIN = 6
GAP = 6
LINE_HEIGHT = 15
FONT_SIZE = 12
PILL_HEIGHT = 24
MAX_BOX_WIDTH = 190
MAX_NAME_LINES = 3
MAX_PICTURES = 2
LANE_WIDTH = 4
ERROR_COLOR = "#d32f4b"
NEUTRAL_COLOR = "#8a919c"
STORAGE_COLOR = "#2f9e83"
COLORS = {
    **dict.fromkeys((WRITER, text_map.PRIMARY), "#d9772b"),
    **dict.fromkeys((READER, text_map.REPLICA), "#4a84d8"),
    **dict.fromkeys((CUSTOM, GLOBAL), "#9a72d8"),
    text_map.STANDBY: NEUTRAL_COLOR,
}
DASHES = {WRITER: "none", READER: "6 3", CUSTOM: "2 3", GLOBAL: "2 3"}
FAILURE_STATUSES = ("down", "failed", "not responding", "rebooting")
HIGHLIGHT = "fill='none' stroke='#e6b800' stroke-opacity='0.55' stroke-width='9'"
"""A halo around what a failover's step is about."""
Rect = tuple[float, float, float, float]
"""Left, top, width and height."""


class _Canvas:
    """Collects markup from top to bottom. `y` is where the next part begins."""

    def __init__(self, width: int) -> None:
        self.width = width
        self.column_width = (width - 2 * MARGIN - 2 * GAP) / 3
        self.y = 2.0
        self.parts: list[str] = []

    def column_left(self, zone: str) -> float:
        return MARGIN + "abc".find(zone[-1]) % 3 * (self.column_width + GAP)

    def write(self, text: str, *, size: int = FONT_SIZE, bold: bool = False) -> None:
        """Add centered text. It is wrapped and not truncated, because it may say what to do."""
        max_chars = int(chars_that_fit(self.width - 4 * MARGIN, size, bold))
        has_long_word = any(len(word) > max_chars for word in text.split())
        for line in wrap(text, max_chars, break_on_hyphens=has_long_word):
            self.y += size + 3
            self.parts.append(svg_text(self.width / 2, self.y - 3, line, size, bold=bold, anchor="middle"))

    def to_svg(self) -> str:
        return (
            f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {self.width} {self.y:g}' width='{self.width}' "
            f"height='{self.y:g}' role='img' {STYLE_ATTRIBUTE} "
            "font-family='system-ui, sans-serif'><title>Map of the region</title>"
            f"<rect width='100%' height='100%' rx='8' fill='{BACKGROUND_COLOR}'/>{''.join(self.parts)}</svg>"
        )


def render_svg_map(state: LiveState, cluster: str | None = None, width: int = WIDTH) -> str:
    """Render the map of one cluster, or of everything."""
    canvas = _Canvas(width)
    databases = text_map.select_databases(state, cluster)
    for line in text_map.format_preamble(state, cluster):
        canvas.y += 8
        canvas.write(line, size=13)
    if not databases:
        top = canvas.y + 10
        canvas.y = top + 70
        canvas.parts += [_draw_zone(canvas, state["region"] + letter, top, "") for letter in "abc"]
        canvas.y += GAP
    for previous, database in pairwise([{}, *databases]):
        # A side bar has room for two pictures, and that of a single RDS instance says the least.
        if len(databases) > MAX_PICTURES and database.get("is_rds") and len(database["instances"]) == 1:
            _write_rds_instance(canvas, database)
        else:
            _draw_replication(canvas, previous, database)
            _draw_database(canvas, database, database.get("region", state["region"]))
    canvas.write(text_map.format_omitted(state))
    return canvas.to_svg()


def render_svg_volume(volume: LiveState, caption: Sequence[str]) -> str:
    """Render only the map's storage part, above the lines of a caption."""
    canvas = _Canvas(WIDTH)
    _draw_volume(canvas, {"volume": volume})
    canvas.y += GAP
    for line in caption:
        canvas.write(line, size=16, bold=True)
        canvas.y += GAP
    return canvas.to_svg()


def _write_rds_instance(canvas: _Canvas, database: LiveState) -> None:
    canvas.y += GAP
    canvas.write(text_map.format_title(database), size=13, bold=True)
    canvas.write(f"{text_map.instance_status(database)}, in {database['az']}, with its own disk")
    for cause in text_map.unique_problems([database]):
        canvas.write(f"✗ {cause}", bold=True)
    canvas.y += GAP


def _draw_replication(canvas: _Canvas, above: LiveState, below: LiveState) -> None:
    text, is_up = text_map.format_replication(above, below)
    if not text:
        return
    arrow = "↓" if above["global"]["is_primary"] else "↑"
    rect = (4 * MARGIN, canvas.y - 4, canvas.width - 8 * MARGIN, PILL_HEIGHT)
    canvas.parts.append(_draw_panel(rect, 12, COLORS[GLOBAL] if is_up else ERROR_COLOR, 1.5))
    canvas.write(f"{arrow if is_up else '✗'} {text}", bold=True)
    canvas.y += GAP


def _draw_database(canvas: _Canvas, database: LiveState, region: str) -> None:
    routes = text_map.endpoint_routes(database)
    servers = database["instances"]
    canvas.y += GAP
    canvas.write(text_map.format_title(database), size=13, bold=True)
    canvas.write(text_map.format_location(database))
    canvas.y += GAP
    if "client" in database:
        _draw_client(canvas, database, len(routes))
    pills_top = canvas.y
    zones_top = pills_top + PILL_HEIGHT + 28
    behind = len(canvas.parts)
    canvas.y = zones_top + 10
    boxes = _draw_servers(canvas, servers, len(routes))
    (_draw_disks if database.get("is_rds") else _draw_volume)(canvas, database)
    canvas.y += 24
    for zone in (region + letter for letter in "abc"):
        failure = (
            "Region down"
            if database.get("is_region_down")
            else "AZ down" * (zone in database.get("failed_zones", ()))
        )
        canvas.parts.insert(behind, _draw_zone(canvas, zone, zones_top, failure))
    # Endpoints go on top, because the map is mainly about what they resolve to.
    for number, route in enumerate(routes):
        is_highlighted = route.kind == database.get("highlighted_endpoint")
        pill = _pill_rect(canvas, number, len(routes), pills_top)
        canvas.parts.append(_draw_endpoint(route, pill, boxes, (number, len(routes)), is_highlighted))
    for server in servers:
        if server.get("is_blocked"):
            left, top, width, _ = boxes[server["id"]][0]
            canvas.parts.append(_draw_badge(left + width / 2, top - 6, "blocked"))
    canvas.y += 16
    for cause in text_map.unique_problems([database, *servers]):
        canvas.write(f"✗ {cause}", bold=True)
        canvas.y += GAP


def _draw_rect(rect: Rect, radius: float, attributes: str) -> str:
    left, top, width, height = rect
    return f"<rect x='{left:.1f}' y='{top:g}' width='{width:.1f}' height='{height:g}' rx='{radius:g}' {attributes}/>"


def _draw_panel(rect: Rect, radius: float, color: str, stroke_width: float = 1, dashes: str = "none") -> str:
    """Draw an opaque rectangle with an outline and a tint of `color`."""
    outline = f"stroke='{color}' stroke-width='{stroke_width:g}' stroke-dasharray='{dashes}'"
    tint = _draw_rect(rect, radius, f"fill='{color}' fill-opacity='0.1' {outline}")
    return _draw_rect(rect, radius, f"fill='{BACKGROUND_COLOR}'") + tint


def _draw_badge(x: float, y: float, failure: str) -> str:
    width = 8 * len(failure) + 24
    badge = _draw_rect((x - width / 2, y - 9, width, 17), 8, f"class='al-failure' fill='{ERROR_COLOR}'")
    return badge + svg_text(x, y + 4, f"✗ {failure}", FONT_SIZE, "#fff", bold=True, anchor="middle")


def _draw_zone(canvas: _Canvas, zone: str, top: float, failure: str) -> str:
    """Draw an AZ's column, from `top` to the canvas's position."""
    rect = (canvas.column_left(zone), top, canvas.column_width, canvas.y - top)
    middle = rect[0] + canvas.column_width / 2
    label = svg_text(middle, canvas.y - 8, zone, FONT_SIZE, anchor="middle")
    if not failure:
        return _draw_rect(rect, 8, f"fill='{NEUTRAL_COLOR}' fill-opacity='0.13'") + label
    style = f"fill='{ERROR_COLOR}' fill-opacity='0.2' stroke='{ERROR_COLOR}' stroke-width='1.5'"
    return _draw_rect(rect, 8, style) + label + _draw_badge(middle, canvas.y + 6, failure)


def _draw_client(canvas: _Canvas, cluster: LiveState, endpoint_count: int) -> None:
    """Draw a program for a failover's step, with a line down to the cluster endpoint."""
    state, can_write = cluster["client"]
    color, dashes = (COLORS[WRITER], "none") if can_write else (ERROR_COLOR, "6 4")
    top = canvas.y
    left, _, width, _ = _pill_rect(canvas, 0, endpoint_count, top)
    canvas.parts.append(
        _draw_panel((MARGIN, top, canvas.width - 2 * MARGIN, 38), 8, color, 1.5, dashes)
        + f"<path d='M {left + width / 2:.1f} {top + 38:g} v 12' stroke='{color}' stroke-width='2'/>"
    )
    canvas.y += 4
    canvas.write(f"{'✓' if can_write else '✗'} A program on the cluster endpoint")
    canvas.write(state, bold=True)
    canvas.y = top + 50


def _pill_rect(canvas: _Canvas, number: int, count: int, top: float) -> Rect:
    step = (canvas.width - 2 * MARGIN) / count
    width = min(step - GAP, 160)
    return (MARGIN + step * (number + 0.5) - width / 2, top, width, PILL_HEIGHT)


def _draw_endpoint(
    route: EndpointRoute,
    pill: Rect,
    boxes: dict[str, tuple[Rect, int]],
    position: tuple[int, int],
    is_highlighted: bool,
) -> str:
    """Draw an endpoint's label, and an arrow from it to each instance that it resolves to.

    An arrow enters an AZ's first box from above. To the other boxes, it runs down the endpoint's lane at their left.
    """
    number, count = position
    color = COLORS[route.kind]
    x = pill[0] + pill[2] / 2
    y = pill[1] + PILL_HEIGHT
    markup = _draw_rect(pill, 12, HIGHLIGHT) if is_highlighted else ""
    for name in filter(boxes.__contains__, route.instances):
        (left, top, width, _), level = boxes[name]
        if level:
            end = left - 4 - LANE_WIDTH * (count - number)
            turn = top + 12 + 10 * number
            tail = f"V {turn:g} H {left - 5:.1f}"
            head = f"M {left - 7:.1f} {turn - 4:g} l 7 4 l -7 4 z"
        else:
            end = left + width / 2 + 14 * (number - (count - 1) / 2)
            tail = ""
            head = f"M {end - 4.5:.1f} {top - 8:g} l 4.5 8 l 4.5 -8 z"
        path = f"d='M {x:.1f} {y:g} C {x:.1f} {y + 24:g} {end:.1f} {y + 4:g} {end:.1f} {y + 31:g} {tail}'"
        markup += f"<path {path} {HIGHLIGHT}/>" if is_highlighted else ""
        markup += (
            f"<path class='al-{route.kind} al-arrow' data-to='{escape(name)}' {path} fill='none' stroke='{color}' "
            f"stroke-width='2' stroke-dasharray='{DASHES[route.kind]}'/><path d='{head}' fill='{color}'/>"
        )
    max_width = pill[2] - 6
    label = route.label if len(route.label) <= chars_that_fit(max_width, FONT_SIZE) else route.name
    return (
        f"{markup}<g><title>{escape(route.label)} points to {escape(route.target_text)}</title>"
        + _draw_panel(pill, 12, color if route.instances else NEUTRAL_COLOR, 1.5, DASHES[route.kind])
        + svg_text(x, y - 8, label, FONT_SIZE, max_width=max_width, anchor="middle")
        + "</g>"
    )


def _draw_servers(canvas: _Canvas, servers: Sequence[LiveState], lanes: int) -> dict[str, tuple[Rect, int]]:
    """Draw the boxes, each with a line down to its storage. Return each one's place, and its level in its AZ."""
    zones = [server["az"] for server in servers]
    levels = max(map(zones.count, zones), default=1)
    gutter = 2 + LANE_WIDTH * lanes if levels > 1 else 0
    width = min(canvas.column_width - 12 - gutter, MAX_BOX_WIDTH)
    texts = [_fit_box_text(server, width) for server in servers]
    height = 10 + LINE_HEIGHT * max((len(name) + len(lines) for name, lines in texts), default=2)
    bottom = canvas.y + levels * (height + GAP) + 10
    boxes: dict[str, tuple[Rect, int]] = {}
    for index, (server, (name, lines)) in enumerate(zip(servers, texts, strict=True)):
        zone = zones[index]
        level = zones[:index].count(zone)
        left = canvas.column_left(zone) + (canvas.column_width + gutter - width) / 2
        top = canvas.y + level * (height + GAP)
        rect = (left, top, width, height)
        boxes[server["id"]] = (rect, level)
        # The line passes on the right of any box below.
        start = (
            f"{left + width:.1f} {top + height - 12:g} h 4"
            if zone in zones[index + 1 :]
            else f"{left + width / 2:.1f} {top + height:g}"
        )
        canvas.parts.append(
            f"<path class='al-storage-link' d='M {start} V {bottom:g}' fill='none' stroke='{STORAGE_COLOR}' "
            f"stroke-width='2' stroke-dasharray='{'none' if text_map.is_serving(server) else '2 3'}'/>"
            + _draw_box(rect, server, name, lines)
        )
    if not servers:
        canvas.y += 12
        canvas.write("no instance")
    canvas.y = bottom
    return boxes


def _fit_box_text(server: LiveState, width: float) -> tuple[list[str], list[str]]:
    """Return the lines of a box's name, and its other lines.

    In a narrow box, each comma starts a line, so that a changing figure doesn't change the box's height.
    """
    lines = text_map.instance_lines(server)
    lines[0] = f"{text_map.SYMBOLS[server['role']]} {lines[0]}"
    max_chars = chars_that_fit(width - 10, FONT_SIZE)
    if width < MAX_BOX_WIDTH:
        lines = [phrase for line in lines for phrase in line.split(", ")]
    lines = [re.sub("connections?", "conn.", line) if len(line) > max_chars else line for line in lines]
    name = _wrap_name(server["id"], chars_that_fit(width - 10, FONT_SIZE, bold=True))
    name[MAX_NAME_LINES - 1 :] = filter(None, ["".join(name[MAX_NAME_LINES - 1 :])])
    return list(map(str.strip, name)), [part for line in lines for part in wrap(line, int(max_chars)) or [""]]


def _wrap_name(text: str, max_chars: float) -> list[str]:
    """Wrap text after spaces and hyphens. `textwrap` doesn't break at a hyphen that is next to a digit."""
    lines: list[str] = []
    for word in re.findall(r"[^ -]+[ -]*", text):
        if lines and len((lines[-1] + word).rstrip()) <= max_chars:
            lines[-1] += word
        else:
            lines.append(word)
    return lines


def _draw_box(rect: Rect, server: LiveState, name: Sequence[str], lines: Sequence[str]) -> str:
    """Draw a server's name above lines of text. The outline is dashed unless it serves, and red if it has failed."""
    left, top, width, _ = rect
    status = text_map.instance_status(server)
    color = ERROR_COLOR if status in FAILURE_STATUSES else COLORS[server["role"]]
    markup = (
        f"<g class='al-box al-{server['role']}' data-id='{escape(server['id'])}' data-status='{escape(status)}'>"
        f"<title>{escape(', '.join([server['id'], *text_map.instance_lines(server)]))}</title>"
        + (_draw_rect(rect, 7, HIGHLIGHT) if server.get("note") else "")
        + _draw_panel(
            rect,
            7,
            color,
            2.5 if server["role"] in (WRITER, text_map.PRIMARY) else 1.5,
            "none" if status == "available" else "5 3",
        )
    )
    for number, line in enumerate([*name, *lines], start=1):
        y = top + 2 + number * LINE_HEIGHT
        markup += svg_text(left + 7, y, line, FONT_SIZE, bold=number <= len(name), max_width=width - 10)
    if status in FAILURE_STATUSES:
        markup += (
            f"<circle class='al-failure' cx='{left + width - 3:.1f}' cy='{top + 1:g}' r='9' fill='{ERROR_COLOR}'/>"
            + svg_text(left + width - 3, top + 5, "✗", FONT_SIZE, "#fff", bold=True, anchor="middle")
        )
    return markup + "</g>"


def _draw_disks(canvas: _Canvas, database: LiveState) -> None:
    """Draw the storage of RDS instances, which isn't shared."""
    zones = [server["az"] for server in database["instances"]]
    for zone in dict.fromkeys(zones):
        left = canvas.column_left(zone) + 1
        width = canvas.column_width - 2
        label = "its own disk" if zones.count(zone) == 1 else "a disk each"
        canvas.parts.append(
            _draw_panel((left, canvas.y, width, 24), 7, STORAGE_COLOR, 1.5)
            + svg_text(left + width / 2, canvas.y + 16, label, FONT_SIZE, anchor="middle")
        )
    canvas.y += 24


def _draw_volume(canvas: _Canvas, cluster: LiveState) -> None:
    top = canvas.y
    behind = len(canvas.parts)
    volume = cluster.get("volume") or {"nodes": []}
    canvas.y += GAP
    if volume["nodes"]:
        _draw_storage_nodes(canvas, volume["nodes"])
        canvas.write("cluster volume", bold=True)
        canvas.write(text_map.format_volume_health(volume))
        for line, is_loss in text_map.describe_lost_quorum(volume):
            canvas.write(line, bold=is_loss)
        for line in text_map.format_volume_details(volume):
            canvas.write(line)
    else:
        canvas.write("cluster volume", bold=True)
        is_secondary = not cluster.get("global", {}).get("is_primary", True)
        description = "a copy of the primary's volume" if is_secondary else "spread over the three AZs"
        canvas.write("unreachable" if cluster.get("is_region_down") else description)
    for remark in text_map.format_volume_remarks(cluster):
        canvas.write(remark, bold=True)
    canvas.y += GAP
    has_failed = (
        text_map.has_lost_quorum(volume)
        or text_map.had_lost_quorum(cluster)
        or text_map.has_lost_key(cluster)
        or cluster.get("is_region_down")
    )
    color, stroke_width = (ERROR_COLOR, 3) if has_failed else (STORAGE_COLOR, 1.5)
    frame = _draw_panel(
        (MARGIN + 3, top, canvas.width - 2 * MARGIN - 6, canvas.y - top), 10, color, stroke_width
    )
    canvas.parts.insert(behind, f"<g class='al-volume'>{frame}</g>")


def _draw_storage_nodes(canvas: _Canvas, nodes: Sequence[LiveState]) -> None:
    """Draw each node in its AZ: only its name, or also its state and log position if the map has those."""
    is_detailed = any(node["scl"] for node in nodes)
    width, height = (min(canvas.column_width - 12, 108), 34) if is_detailed else (44, 20)
    per_row = 2 if 2 * width + GAP < canvas.column_width else 1
    for zone, members in text_map.group_by_zone(nodes).items():
        for index, node in enumerate(members):
            row, column = divmod(index, per_row)
            middle = canvas.column_left(zone) + canvas.column_width / 2
            middle += (column - (per_row - 1) / 2) * (width + 4)
            top = canvas.y + row * (height + 4)
            symbol = text_map.node_symbol(node)
            label = f"{symbol} {node['id']}"
            lines = [f"{label} {node['state']}", text_map.format_node_scl(node)] if is_detailed else [label]
            color, dashes = (ERROR_COLOR, "4 2") if symbol == "✗" else (STORAGE_COLOR, "none")
            canvas.parts.append(
                f"<g class='al-node' data-id='{escape(node['id'])}'>"
                f"<title>{escape(node['id'])} {escape(node['state'])}</title>"
                + _draw_panel((middle - width / 2, top, width, height), 5, color, 1 + (symbol == "✗"), dashes)
                + "".join(
                    svg_text(middle, top + number * 14, line, 11, max_width=width, anchor="middle")
                    for number, line in enumerate(lines, start=1)
                )
                + "</g>"
            )
    canvas.y += 2 // per_row * (height + 4)
