"""Renders the README's animation: the live map during an AZ failure, then the exercise's card.

The result is an SVG animated with CSS, because a README can't run scripts.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import pairwise
from typing import Any

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import StallTimeout, wait_or_raise
from aurora_lab.course.display.cards import Status
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import CoursePaths
from aurora_lab.course.views import drawing, svg_map
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request
from aurora_lab.testing.cluster import DEFAULT_INSTANCE_CLASS, POSTGRESQL_ENGINE_PARAMS
from aurora_lab.testing.temporary_region import aws_client, temporary_region

OUTPUT_FILE = "pictures/failover.svg"
"""Where the animation is written. It goes inside the lessons folder, which every copy of the course includes."""
LESSON, EXERCISE = "01", "01.8"
CLUSTER = "bakery"
FAILOVER_PATTERN = re.compile(r"(us-\w+-\d\w) failed, (\S+) took over")
INSTANCE_AZ_PATTERN = re.compile(r"([\w-]+) in (us-\w+-\d\w)")
PREDICTION_ROWS = re.compile(r"Question:|Prediction:")
POLL_SECONDS = 0.02
MIN_FRAME_SECONDS, LAST_FRAME_SECONDS, SLOWDOWN_FACTOR = 1.1, 4.5, 2.0
DARK_THEME = "--al-ink:#e6e9ef;--al-dim:#a4adba;--al-ground:#161a21;--al-panel:#232934"

MapSample = tuple[float, dict[str, Any]]
"""Seconds since the start of the recording, and the live map's data at that time."""


def render_animation(paths: CoursePaths) -> str:
    """Record a failover in a temporary region, and return it as an SVG with the solved exercise's card."""
    card = _read_solved_card(paths)
    card_text = " ".join(card[1:])
    (zone, _), instance_zones = _parse_failover(card_text), dict(INSTANCE_AZ_PATTERN.findall(card_text))
    with temporary_region("film") as home:
        samples = _record_failover(home, instance_zones, zone)
    return _render_svg(samples, card)


def _read_solved_card(paths: CoursePaths) -> list[str]:
    """Return the lines of the exercise's card in the solved notebook, up to the prediction."""
    solved = notebooks.read(paths.source_path(LESSON).with_suffix(".ipynb"))
    for cell in solved.cells:
        for output in cell.get("outputs", ()):
            text = "".join(output.get("data", {}).get("text/plain", ""))
            if f" {EXERCISE} " in text.partition("\n")[0] and "passed" in text:
                return [line.strip() for line in PREDICTION_ROWS.split(text)[0].splitlines()]
    raise LookupError(f"the solved notebook of lesson {LESSON} has no card for {EXERCISE}")


def _parse_failover(card_text: str) -> tuple[str, str]:
    """Return the AZ that failed and the instance that took over."""
    match = FAILOVER_PATTERN.search(card_text)
    if match is None:
        raise LookupError(f"the card for {EXERCISE} doesn't name the failed AZ: {card_text}")
    return match[1], match[2]


def _record_failover(home: Home, instance_zones: dict[str, str], zone: str) -> list[MapSample]:
    """Create a cluster, fail the writer's AZ, and return each state that the live map goes through."""
    rds = aws_client(home)
    rds.create_db_cluster(
        DBClusterIdentifier=CLUSTER,
        MasterUsername="baker",
        MasterUserPassword="fresh-rolls-1",
        **POSTGRESQL_ENGINE_PARAMS,
    )
    # The first instance created becomes the writer, so start with the one in the AZ that will fail.
    for name in sorted(instance_zones, key=lambda name: instance_zones[name] != zone):
        params = {
            "DBInstanceIdentifier": name,
            "AvailabilityZone": instance_zones[name],
            "DBInstanceClass": DEFAULT_INSTANCE_CLASS,
        }
        rds.create_db_instance(DBClusterIdentifier=CLUSTER, **params, **POSTGRESQL_ENGINE_PARAMS)
        wait_or_raise(partial(_is_available, home, name), f"{name} is available")
    samples = [(0.0, _read_map(home))]
    started, timeout = time.monotonic(), StallTimeout(30)
    with ThreadPoolExecutor(1) as executor:
        fault = executor.submit(
            client.call_lab_api, home, "fault", build_fault_request("az", zone, None, None)
        )
        while not (fault.done() and _has_recovered(samples[-1][1], zone)):
            if (map_data := _read_map(home)) != samples[-1][1]:
                samples.append((time.monotonic() - started, map_data))
            if timeout.expired(str(map_data)):
                raise TimeoutError("the failover made no progress for 30 s")
            time.sleep(POLL_SECONDS)
        fault.result()
    return samples


def _read_map(home: Home) -> dict[str, Any]:
    """Return the live map's data, without details that change constantly or are too small to read."""
    map_data = client.fetch_live_state(home)
    cluster = next(item for item in map_data["clusters"] if item["id"] == CLUSTER)
    for instance in cluster["instances"]:
        instance.update({name: 0 for name in ("connections", "cpu", "lag_ms") if name in instance})
    if cluster.get("volume"):
        cluster["volume"]["vcl"] = 0
        for node in cluster["volume"]["nodes"]:
            node["scl"] = 0
    return {**map_data, "events": [], "connections": []}


def _is_available(home: Home, name: str) -> bool:
    clusters = client.fetch_live_state(home)["clusters"]
    return any(
        item["id"] == name and item["status"] == "available"
        for cluster in clusters
        for item in cluster["instances"]
    )


def _has_recovered(map_data: dict[str, Any], failed_zone: str) -> bool:
    """Return whether a writer is available outside `failed_zone`, with a write quorum."""
    (cluster,) = map_data["clusters"]
    (writer,) = (item for item in cluster["instances"] if item["role"] == "writer")
    has_moved = writer["az"] != failed_zone and writer["status"] == "available"
    return has_moved and bool(cluster["volume"]["write_quorum"])


def _render_svg(samples: Sequence[MapSample], card: Sequence[str]) -> str:
    # The frames inherit the outer SVG's theme.
    frames = [
        (at, render_map(map_data, CLUSTER).svg.replace(drawing.THEME_CSS, "")) for at, map_data in samples
    ]
    frames = [frame for number, frame in enumerate(frames) if not number or frame[1] != frames[number - 1][1]]
    durations = [
        max(MIN_FRAME_SECONDS, SLOWDOWN_FACTOR * (after - at)) for (at, _), (after, _) in pairwise(frames)
    ]
    durations.append(LAST_FRAME_SECONDS)
    height = max(float(re.search(r"height='([\d.]+)'", svg)[1]) for _, svg in frames)  # type: ignore[index]
    card_svg = _render_card(card, height)
    total_height = height + 24 + 20 * len(card)
    groups = "".join(
        f"<g class='f f{number}'>{svg}{card_svg if number == len(frames) - 1 else ''}</g>"
        for number, (_, svg) in enumerate(frames)
    )
    return (
        f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {svg_map.WIDTH} {total_height:g}' "
        f"font-family='system-ui, sans-serif'><style>{''.join(_animation_css(durations))}</style>"
        f"<rect width='100%' height='100%' rx='8' fill='{drawing.BACKGROUND_COLOR}'/>{groups}</svg>\n"
    )


def _render_card(card: Sequence[str], top: float) -> str:
    title, *lines = card
    color = Status.PASS.value[1]
    svg = f"<rect x='14' y='{top + 4:g}' width='5' height='{12 + 20 * len(card)}' fill='{color}'/>"
    svg += drawing.svg_text(32, top + 22, title, 14, drawing.TEXT_COLOR, bold=True)
    for number, line in enumerate(lines, start=1):
        svg += drawing.svg_text(
            32, top + 22 + 20 * number, re.sub(r"^Seen:\s*", "", line), 13, drawing.TEXT_COLOR
        )
    return svg


def _animation_css(durations: Sequence[float]) -> Iterator[str]:
    """Yield the CSS that shows the frames in turn. With reduced motion, it shows only the last."""
    total_seconds, begin = sum(durations), 0.0
    yield f"svg{{{drawing.THEME_CSS}}}@media(prefers-color-scheme:dark){{svg{{{DARK_THEME}}}}}"
    for number, seconds in enumerate(durations):
        first, end = (f"{100 * offset / total_seconds:.2f}%" for offset in (begin, begin + seconds))
        before = "" if not number else "0%{opacity:0}"
        after = "" if number == len(durations) - 1 else f"{end}{{opacity:0}}"
        yield f"@keyframes f{number}{{{before}{first}{{opacity:1}}{after}}}"
        yield f".f{number}{{animation:f{number} {total_seconds:.1f}s step-end infinite}}"
        begin += seconds
    yield "@media(prefers-reduced-motion:reduce){.f{animation:none;opacity:0}"
    yield f".f{len(durations) - 1}{{opacity:1}}}}"
