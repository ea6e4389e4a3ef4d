"""Renders the region's live state as an SVG map of any width, at one font size. It does no I/O.

A database is drawn from top to bottom: endpoints, instances and storage, across a column for each AZ.
Replication is a thick arrow, between two pictures or two disks. Once it has stopped, it is dashed, and crossed out.

Color is never the only indicator. A writer has a diamond and a thick outline, a reader has a circle, and an RDS standby
has a square. Lines are solid for the cluster endpoint, dashed for the reader endpoint, and dotted for other endpoints.
Text and background use the notebook's theme. Lines have colors of medium lightness, which are visible on any theme.
"""

import re
from collections.abc import Sequence
from textwrap import wrap

from aurora_lab.common.html_text import markup
from aurora_lab.course.views import map_model, map_scaling, text_map
from aurora_lab.course.views.drawing import BACKGROUND_COLOR, TEXT_COLOR, THEME_CSS, chars_that_fit, svg_text
from aurora_lab.course.views.map_model import CUSTOM, GLOBAL, PROXY, READER, WRITER, EndpointRoute, LiveState
from aurora_lab.course.views.map_replication import Replication, find_replication, find_server_replications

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
MAX_DETAILED_INSTANCES = 4
AUTO_SCALED_NAME = re.compile(r"application-autoscaling-.+(.{5})")
GAUGE_HEIGHT = 15
SHOWN_LSN_DIGITS = 5
DISK_HEIGHT = 34
PROXY_HEIGHT = 66
"""What a proxy and its clients need above the endpoints' labels."""
ARROW_HEAD = 11
LANE_WIDTH = 4
ERROR_COLOR = "#d32f4b"
NEUTRAL_COLOR = "#8a919c"
STORAGE_COLOR = "#2f9e83"
REPLICATION_COLOR = "#b455c8"
DEPLOYMENT_COLORS = {"blue": "#3d7be0", "green": "#3aa54a"}
PLAIN_FRAME = f"fill='none' stroke='{NEUTRAL_COLOR}'"
COLORS = {
    **dict.fromkeys((WRITER, map_model.PRIMARY), "#d9772b"),
    **dict.fromkeys((READER, map_model.REPLICA), "#4a84d8"),
    **dict.fromkeys((CUSTOM, GLOBAL, PROXY), "#9a72d8"),
    map_model.STANDBY: NEUTRAL_COLOR,
}
DASHES = {WRITER: "none", READER: "6 3", CUSTOM: "2 3", GLOBAL: "2 3", PROXY: "none"}
FAILURE_STATUSES = ("down", "failed", "not responding", "rebooting")
HIGHLIGHT = "fill='none' stroke='#e6b800' stroke-opacity='0.55' stroke-width='9'"
"""A halo around what a failover's step is about."""
Point = tuple[float, float]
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
    databases = map_model.select_databases(state, cluster)
    preamble = text_map.format_preamble(state, cluster)
    # A side bar has just enough room for two pictures, so a list of snapshots has to follow them.
    is_full = len(databases) > 1 and not state.get("undone_lesson")
    _write_lines(canvas, [] if is_full else preamble)
    if not databases:
        top = canvas.y + 10
        canvas.y = top + 70
        canvas.parts += [_draw_zone(canvas, state["region"] + letter, top, "") for letter in "abc"]
        canvas.y += GAP
    for index, database in enumerate(databases):
        for above in databases[:index]:
            if link := find_replication(above, database):
                _draw_link_between(canvas, link, points_down=True)
            elif link := find_replication(database, above):
                _draw_link_between(canvas, link, points_down=False)
        _draw_database(canvas, database, database.get("region", state["region"]))
    _write_lines(canvas, preamble if is_full else [])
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


def _write_lines(canvas: _Canvas, lines: Sequence[str]) -> None:
    for line in lines:
        canvas.y += 8
        canvas.write(line, size=13)


def _link_color(link: Replication) -> str:
    if link.inactivity:
        return NEUTRAL_COLOR
    return ERROR_COLOR if link.failure else REPLICATION_COLOR


def _draw_link(link: Replication, path: str, tip: Point, *, points_down: bool) -> str:
    """Draw a replication's arrow, which ends at `tip`. `path` leads to where its head begins."""
    color = _link_color(link)
    x, y = tip
    head = f"M {x:.1f} {y:g} l -7 {-ARROW_HEAD if points_down else ARROW_HEAD} h 14 z"
    return markup(
        t"<g class='al-replication' data-from='{link.source['id']}' data-to='{link.target['id']}'>"
        t"<title>{text_map.format_replication(link)}</title>"
        t"<path d='{path}' fill='none' stroke='{color}' stroke-width='{2 if link.stop_reason else 4}' "
        t"stroke-dasharray='{'3 3' if link.stop_reason else 'none'}'/><path d='{head}' fill='{color}'/></g>"
    )


def _draw_link_between(canvas: _Canvas, link: Replication, *, points_down: bool) -> None:
    """Draw the arrow between two pictures, with its words on the right."""
    x = 5 * MARGIN
    top = canvas.y - 3
    left = x + 3 * MARGIN
    max_width = canvas.width - left
    state = text_map.format_replication_state(link)
    lines = [
        (line, bold)
        for text, bold in ((text_map.format_replication_ends(link), True), (state, False))
        for line in _wrap_name(text, chars_that_fit(max_width, FONT_SIZE, bold))
    ]
    bottom = top + 14 + LINE_HEIGHT * max(len(lines), 2)
    tail, tip = (top, bottom) if points_down else (bottom, top)
    neck = tip - ARROW_HEAD if points_down else tip + ARROW_HEAD
    canvas.parts.append(_draw_link(link, f"M {x} {tail:g} V {neck:g}", (x, tip), points_down=points_down))
    if link.stop_reason:
        canvas.parts.append(_draw_cross(x, (tail + neck) / 2, _link_color(link)))
    for number, (line, bold) in enumerate(lines, start=1):
        y = top + 3 + number * LINE_HEIGHT
        canvas.parts.append(svg_text(left, y, line.strip(), FONT_SIZE, bold=bold, max_width=max_width))
    canvas.y = bottom - 1


def _draw_database(canvas: _Canvas, database: LiveState, region: str) -> None:
    routes = map_model.endpoint_routes(database)
    proxies = map_model.list_proxies(database)
    servers = database["instances"]
    is_compared = database["is_compared"]
    top = canvas.y + 1
    first_part = len(canvas.parts)
    canvas.y += GAP
    canvas.write(text_map.format_title(database), size=13, bold=True)
    canvas.write(text_map.format_subtitle(database))
    canvas.y += GAP
    _draw_auto_scaling(canvas, database)
    if "client" in database:
        _draw_client(canvas, database, len(routes))
    pills_top = canvas.y + (PROXY_HEIGHT if proxies else 0)
    zones_top = pills_top + PILL_HEIGHT + (14 if is_compared else 28)
    behind = len(canvas.parts)
    canvas.y = zones_top + 10
    boxes = _draw_servers(canvas, database, len(routes))
    if database.get("is_rds"):
        _draw_disks(canvas, database)
    else:
        _draw_volume(canvas, database)
    canvas.y += 20 if is_compared else 24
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
        canvas.parts.append(
            _draw_routes(route, pill, boxes, (number, len(routes)), zones_top, is_highlighted=is_highlighted)
        )
        canvas.parts.append(
            _draw_proxy(route, pill, proxies[number]) if route.kind == PROXY else _draw_endpoint(route, pill)
        )
    for server in servers:
        if server.get("is_blocked"):
            left, box_top, width, _ = boxes[server["id"]][0]
            canvas.parts.append(_draw_badge(left + width / 2, box_top - 6, "blocked"))
    canvas.y += GAP if is_compared and not text_map.format_outages(database) else 16
    _write_problems(canvas, database)
    if is_compared:
        color = DEPLOYMENT_COLORS.get(database.get("deployment", {}).get("color"))
        style = (
            f"fill='{color}' fill-opacity='0.1' stroke='{color}' stroke-width='2'" if color else PLAIN_FRAME
        )
        canvas.parts.insert(first_part, _draw_rect((1, top, canvas.width - 2, canvas.y - top), 10, style))
        canvas.y += 3


def _draw_auto_scaling(canvas: _Canvas, cluster: LiveState) -> None:
    if not (gauge := map_scaling.find_reader_gauge(cluster)):
        return
    top = canvas.y
    behind = len(canvas.parts)
    readers, *policies = map_scaling.format_auto_scaling(cluster)
    canvas.y += 3
    canvas.write(readers, bold=True)
    if not cluster["auto_scaling"].get("hides_limits"):
        rect = (canvas.width / 2 - 120, canvas.y + 4, 240, GAUGE_HEIGHT)
        canvas.parts.append(_draw_gauge(gauge, rect, "readers"))
        canvas.y += GAUGE_HEIGHT + GAP
    for line in policies:
        canvas.write(line)
    canvas.y += GAP
    canvas.parts.insert(
        behind, _draw_panel((MARGIN, top, canvas.width - 2 * MARGIN, canvas.y - top), 8, NEUTRAL_COLOR)
    )
    canvas.y += GAP


def _draw_gauge(gauge: map_scaling.Gauge, rect: Rect, unit: str) -> str:
    """Draw a labeled bar from 0 to the maximum that is filled up to the value, with a tick at the minimum."""
    left, top, width, height = rect
    scale = width / (max(gauge.maximum, gauge.value) or 1)
    label = f"{gauge.value:g} of {gauge.maximum:g} {unit}"
    return (
        "<g class='al-gauge'>"
        + _draw_rect(
            (left, top, scale * gauge.value, height), 2, f"fill='{COLORS[READER]}' fill-opacity='0.35'"
        )
        + _draw_rect(rect, 2, PLAIN_FRAME)
        + svg_text(left + width / 2, top + height - 3, label, FONT_SIZE, anchor="middle", max_width=width)
        + f"<path d='M {left + scale * gauge.minimum:.1f} {top - 3:g} v 5' stroke='{TEXT_COLOR}' "
        "stroke-width='2'/></g>"
    )


def _write_problems(canvas: _Canvas, database: LiveState) -> None:
    for cause in map_model.unique_problems([database, *database["instances"]]):
        canvas.write(f"✗ {cause}", bold=True)
        canvas.y += GAP
    for link in find_server_replications(database):
        if consequence := text_map.describe_unreplicated_writes(link):
            canvas.write(consequence, bold=True)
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


def _draw_routes(
    route: EndpointRoute,
    pill: Rect,
    boxes: dict[str, tuple[Rect, int]],
    position: tuple[int, int],
    zones_top: float,
    *,
    is_highlighted: bool,
) -> str:
    """Draw an arrow from an endpoint or a proxy to each instance that it leads to.

    An arrow enters an AZ's first box from above. To the other boxes, it runs down the endpoint's lane at their left.
    """
    number, count = position
    color = COLORS[route.kind]
    x = pill[0] + pill[2] / 2
    y = pill[1] + PILL_HEIGHT
    svg = _draw_rect(pill, 12, HIGHLIGHT) if is_highlighted else ""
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
        curve = f"C {x:.1f} {zones_top - 4:g} {end:.1f} {y + 4:g} {end:.1f} {zones_top + 3:g}"
        path = f"d='M {x:.1f} {y:g} {curve} {tail}'"
        svg += f"<path {path} {HIGHLIGHT}/>" if is_highlighted else ""
        svg += markup(
            t"<path class='al-{route.kind} al-arrow' data-to='{name}' {path:safe} fill='none' stroke='{color}' "
            t"stroke-width='2' stroke-dasharray='{DASHES[route.kind]}'/><path d='{head}' fill='{color}'/>"
        )
    return svg


def _draw_proxy(route: EndpointRoute, pill: Rect, proxy: LiveState) -> str:
    """Draw a proxy that ends where an endpoint's label would, below its clients."""
    left, pill_top, width, _ = pill
    top = pill_top - PROXY_HEIGHT
    x = left + width / 2
    color = COLORS[PROXY]
    clients, *pool = text_map.format_proxy_load(proxy)
    svg = (
        markup(
            t"<g class='al-proxy' data-id='{route.name}'>"
            t"<title>{route.label} points to {route.target_text}</title>"
        )
        + _draw_panel((left, top, width, 22), 7, NEUTRAL_COLOR, 1.5)
        + svg_text(x, top + 15, clients, FONT_SIZE, anchor="middle")
        + f"<path d='M {x:.1f} {top + 22:g} v 8' stroke='{color}' stroke-width='2'/>"
        + f"<path d='M {x - 4.5:.1f} {top + 29:g} l 4.5 8 l 4.5 -8 z' fill='{color}'/>"
        + _draw_panel((left, top + 37, width, PROXY_HEIGHT + PILL_HEIGHT - 37), 7, color, 1.5)
    )
    for number, line in enumerate([route.label, *pool]):
        fitted = _abbreviate(line, chars_that_fit(width - 6, FONT_SIZE))
        y = top + 53 + number * LINE_HEIGHT
        svg += svg_text(x, y, fitted, FONT_SIZE, bold=not number, max_width=width - 6, anchor="middle")
    return svg + "</g>"


def _draw_endpoint(route: EndpointRoute, pill: Rect) -> str:
    x = pill[0] + pill[2] / 2
    y = pill[1] + PILL_HEIGHT
    color = COLORS[route.kind]
    max_width = pill[2] - 6
    label = route.label if len(route.label) <= chars_that_fit(max_width, FONT_SIZE) else route.name
    return (
        markup(t"<g><title>{route.label} points to {route.target_text}</title>")
        + _draw_panel(pill, 12, color if route.instances else NEUTRAL_COLOR, 1.5, DASHES[route.kind])
        + svg_text(x, y - 8, label, FONT_SIZE, max_width=max_width, anchor="middle")
        + "</g>"
    )


def _draw_servers(canvas: _Canvas, database: LiveState, lanes: int) -> dict[str, tuple[Rect, int]]:
    """Draw the boxes, each with a line down to its storage. Return each one's place, and its level in its AZ."""
    servers = database["instances"]
    zones = [server["az"] for server in servers]
    levels = max(map(zones.count, zones), default=1)
    gutter = 2 + LANE_WIDTH * lanes if levels > 1 else 0
    width = min(canvas.column_width - 12 - gutter, MAX_BOX_WIDTH)
    is_brief = database["is_compared"] or len(servers) > MAX_DETAILED_INSTANCES
    texts = [_fit_box_text(server, width, is_brief=is_brief) for server in servers]
    height = 10 + LINE_HEIGHT * max((len(name) + len(lines) for name, lines in texts), default=2)
    height += GAUGE_HEIGHT + 3 if any(map(map_scaling.find_capacity_gauge, servers)) else 0
    bottom = canvas.y + levels * (height + GAP) + (4 if database["is_compared"] else 10)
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
        if database.get("is_rds"):
            disk_left, _, disk_width, _ = _disk_rect(canvas, servers, server, bottom)
            start += f" V {bottom - 5:g} H {disk_left + disk_width / 2:.1f}"
        canvas.parts.append(
            f"<path class='al-storage-link' d='M {start} V {bottom:g}' fill='none' stroke='{STORAGE_COLOR}' "
            f"stroke-width='2' stroke-dasharray='{'none' if map_model.is_serving(server) else '2 3'}'/>"
            + _draw_box(rect, server, name, lines)
        )
    if not servers:
        canvas.y += 12
        canvas.write("no instance")
    canvas.y = bottom
    return boxes


def _fit_box_text(server: LiveState, width: float, *, is_brief: bool) -> tuple[list[str], list[str]]:
    """Return the lines of a box's name, and its other lines.

    In a narrow box, each comma starts a line, so that a changing figure doesn't change the box's height. If `is_brief`,
    such a box has no instance class, so that two pictures, or many instances, fit into a side bar.
    """
    lines = text_map.instance_lines(
        {**server, "class": None} if is_brief and width < MAX_BOX_WIDTH else server
    )
    if server.get("access"):  # It implies "available".
        lines[0] = f"{server['role']}, {server['access']}"
    if is_brief:
        lines = list(filter(None, lines))
    lines[0] = f"{text_map.SYMBOLS[server['role']]} {lines[0]}"
    max_chars = chars_that_fit(width - 10, FONT_SIZE)
    if width < MAX_BOX_WIDTH:
        lines = [phrase for line in lines for phrase in line.split(", ")]
    lines = [_abbreviate(line, max_chars) for line in lines]
    short_id = AUTO_SCALED_NAME.sub(r"auto-scaled …\1", server["id"])
    name = _wrap_name(short_id, chars_that_fit(width - 10, FONT_SIZE, bold=True))
    name[MAX_NAME_LINES - 1 :] = filter(None, ["".join(name[MAX_NAME_LINES - 1 :])])
    return list(map(str.strip, name)), [part for line in lines for part in wrap(line, int(max_chars)) or [""]]


def _abbreviate(line: str, max_chars: float) -> str:
    return re.sub("connections?", "conn.", line) if len(line) > max_chars else line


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
    left, top, width, height = rect
    status = map_model.instance_status(server)
    color = ERROR_COLOR if status in FAILURE_STATUSES else COLORS[server["role"]]
    svg = (
        markup(
            t"<g class='al-box al-{server['role']}' data-id='{server['id']}' data-status='{status}'>"
            t"<title>{', '.join([server['id'], *text_map.instance_lines(server)])}</title>"
        )
        + (_draw_rect(rect, 7, HIGHLIGHT) if server.get("note") else "")
        + _draw_panel(
            rect,
            7,
            color,
            2.5 if server["role"] in (WRITER, map_model.PRIMARY) else 1.5,
            "none" if status == "available" else "5 3",
        )
    )
    for number, line in enumerate([*name, *lines], start=1):
        y = top + 2 + number * LINE_HEIGHT
        svg += svg_text(left + 7, y, line, FONT_SIZE, bold=number <= len(name), max_width=width - 10)
    if gauge := map_scaling.find_capacity_gauge(server):
        svg += _draw_gauge(
            gauge, (left + 7, top + height - GAUGE_HEIGHT - GAP, width - 14, GAUGE_HEIGHT), "ACUs"
        )
    if status in FAILURE_STATUSES:
        svg += _draw_cross(left + width - 3, top + 1, ERROR_COLOR)
    return svg + "</g>"


def _draw_cross(x: float, y: float, color: str) -> str:
    circle = f"<circle class='al-failure' cx='{x:.1f}' cy='{y:g}' r='9' fill='{color}'/>"
    return circle + svg_text(x, y + 4, "✗", FONT_SIZE, "#fff", bold=True, anchor="middle")


def _disk_rect(canvas: _Canvas, servers: Sequence[LiveState], server: LiveState, top: float) -> Rect:
    """Return the place of an RDS server's disk. Those of one AZ stand side by side, the lowest box's on the left."""
    neighbors = [item["id"] for item in reversed(servers) if item["az"] == server["az"]]
    step = (canvas.column_width - GAP) / len(neighbors)
    width = min(step - GAP, MAX_BOX_WIDTH)
    middle = canvas.column_left(server["az"]) + GAP / 2 + step * (neighbors.index(server["id"]) + 0.5)
    return (middle - width / 2, top, width, DISK_HEIGHT)


def _draw_disks(canvas: _Canvas, database: LiveState) -> None:
    """Draw a disk for each RDS server, and below them the arrows from disk to disk, each in its own lane."""
    servers = database["instances"]
    links = list(find_server_replications(database))
    middles = {}
    for server in servers:
        rect = _disk_rect(canvas, servers, server, canvas.y)
        middles[server["id"]] = rect[0] + rect[2] / 2
        is_behind = any(link.target is server and map_model.is_behind(link) for link in links)
        canvas.parts.append(_draw_disk(rect, server, is_behind=is_behind))
    canvas.y += DISK_HEIGHT
    bottom = canvas.y
    canvas.y += 8 if links else 0
    labels = ""
    for link in sorted(links, key=lambda link: abs(middles[link.source["id"]] - middles[link.target["id"]])):
        start, end = middles[link.source["id"]], middles[link.target["id"]]
        lane = canvas.y + 12
        path = f"M {start:.1f} {bottom:g} V {lane:g} H {end:.1f} V {bottom + ARROW_HEAD:g}"
        canvas.parts.append(_draw_link(link, path, (end, bottom), points_down=False))
        labels += _draw_link_label(canvas, link, ((start + end) / 2, lane), abs(end - start) - 16)
        canvas.y += 22
    canvas.parts.append(labels)


def _draw_link_label(canvas: _Canvas, link: Replication, middle: Point, room: float) -> str:
    """Draw the longest label that fits between the two disks, or else the shortest."""
    state = text_map.format_replication_state(link)
    if link.stop_reason:
        labels = [f"✗ no replication: {state}", "✗ no replication"]
    elif link.is_synchronous:
        labels = ["synchronous replication", state]
    else:
        labels = [
            ", ".join(filter(None, [kind, state]))
            for kind in ("asynchronous replication", "async. replication", "async.")
        ]
    label = next((text for text in labels if len(text) <= chars_that_fit(room - 8, 11)), labels[-1])
    width = 8 + len(label) / chars_that_fit(1, 11)
    x = min(max(middle[0], MARGIN + width / 2), canvas.width - MARGIN - width / 2)
    panel = _draw_panel((x - width / 2, middle[1] - 9, width, 18), 9, _link_color(link), 1.5)
    return panel + svg_text(x, middle[1] + 4, label, 11, anchor="middle")


def _draw_disk(rect: Rect, server: LiveState, *, is_behind: bool) -> str:
    left, top, width, height = rect
    is_down = server.get("is_down")
    color = ERROR_COLOR if is_down or is_behind else STORAGE_COLOR
    state = "behind" if is_behind else "unreachable" if is_down else ""
    lines = ["its own disk" if chars_that_fit(width, FONT_SIZE) > 12 else "disk", *filter(None, [state])]
    first_line = top + height / 2 + 12 - LINE_HEIGHT * len(lines) / 2
    return (
        markup(t"<g class='al-disk' data-id='{server['id']}'><title>disk of {server['id']}</title>")
        + _draw_panel(rect, 7, color, 1.5)
        + "".join(
            svg_text(
                left + width / 2,
                first_line + number * 14,
                line,
                FONT_SIZE,
                bold=number > 0,
                max_width=width,
                anchor="middle",
            )
            for number, line in enumerate(lines)
        )
        + "</g>"
    )


def _draw_volume(canvas: _Canvas, cluster: LiveState) -> None:
    top = canvas.y
    behind = len(canvas.parts)
    volume = cluster.get("volume") or {"nodes": []}
    canvas.y += GAP
    if volume["nodes"]:
        _draw_storage_nodes(canvas, volume["nodes"])
        canvas.write(
            text_map.SHARED_VOLUME_LABEL if cluster.get("is_beside_rds") else "cluster volume", bold=True
        )
        canvas.write(text_map.format_volume_health(volume))
        for line, is_loss in text_map.describe_lost_quorum(volume):
            canvas.write(line, bold=is_loss)
        for line in text_map.format_volume_details(volume):
            canvas.write(line)
    else:
        canvas.write("cluster volume", bold=True)
        is_secondary = not cluster.get("global", {}).get("is_primary", True)
        description = "a copy of the primary's volume" if is_secondary else "spread over the three AZs"
        if source := cluster.get("replica_of"):
            description = f"a copy of the disk of {source}"
        canvas.write("unreachable" if cluster.get("is_region_down") else description)
    for remark in text_map.format_volume_remarks(cluster):
        canvas.write(remark, bold=True)
    canvas.y += GAP
    has_failed = (
        map_model.has_lost_quorum(volume)
        or map_model.had_lost_quorum(cluster)
        or map_model.has_lost_key(cluster)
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
    # Only the last digits tell the nodes apart. The line below them has a whole position.
    prefixes = {str(node["scl"])[:-SHOWN_LSN_DIGITS] for node in nodes if node["scl"]}
    shared = prefixes.pop() if len(prefixes) == 1 else ""
    width, height = (min(canvas.column_width - 12, 108), 34) if is_detailed else (44, 20)
    per_row = 2 if 2 * width + GAP < canvas.column_width else 1
    for zone, members in map_model.group_by_zone(nodes).items():
        for index, node in enumerate(members):
            row, column = divmod(index, per_row)
            middle = canvas.column_left(zone) + canvas.column_width / 2
            middle += (column - (per_row - 1) / 2) * (width + 4)
            top = canvas.y + row * (height + 4)
            symbol = text_map.node_symbol(node)
            label = f"{symbol} {node['id']}"
            scl = text_map.format_node_scl(node).replace(f" {shared}", " …", 1 if shared else 0)
            lines = [f"{label} {node['state']}", scl] if is_detailed else [label]
            color, dashes = (ERROR_COLOR, "4 2") if symbol == "✗" else (STORAGE_COLOR, "none")
            canvas.parts.append(
                markup(
                    t"<g class='al-node' data-id='{node['id']}'><title>{node['id']} {node['state']}</title>"
                )
                + _draw_panel((middle - width / 2, top, width, height), 5, color, 1 + (symbol == "✗"), dashes)
                + "".join(
                    svg_text(middle, top + number * 14, line, 11, max_width=width, anchor="middle")
                    for number, line in enumerate(lines, start=1)
                )
                + "</g>"
            )
    canvas.y += 2 // per_row * (height + 4)
