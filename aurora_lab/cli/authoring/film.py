"""The project's first picture: the live map while an AZ fails, and then the card of the exercise that does this.

An SVG that moves by itself, without scripts, so a README can show it.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import pairwise
from typing import Any

from aurora_lab.course import notebooks
from aurora_lab.course.cards import Status
from aurora_lab.course.places import CoursePaths
from aurora_lab.course.views import drawing, svg_map
from aurora_lab.course.views.cluster_map import render_map
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.lab_api.fault_requests import build_fault_request
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_or_raise
from aurora_lab.testing.cluster import CLASS, ENGINE
from aurora_lab.testing.own_region import aws, own_region

FILE = "pictures/failover.svg"
"""In the folder of lessons, which every copy of the course has."""
LESSON, EXERCISE = "01", "01.8"
CLUSTER = "bakery"
SCENE = re.compile(r"(us-\w+-\d\w) failed, (\S+) took over")
HOME_OF = re.compile(r"([\w-]+) in (us-\w+-\d\w)")
LOOK_SECONDS = 0.02
SHORTEST, LAST, SLOWLY = 1.1, 4.5, 2.0
"""Seconds for which a frame and the last one are shown, and how much slower than the region the film is."""
DARK = "--al-ink:#e6e9ef;--al-dim:#a4adba;--al-ground:#161a21;--al-panel:#232934"

Moment = tuple[float, dict[str, Any]]
"""When something was seen, in seconds, and what: the region's answer to the live map."""


def film(places: CoursePaths) -> str:
    """The picture, from a region that is started for it, and from the solved notebook's card."""
    card = _card(places)
    seen = " ".join(card[1:])
    (zone, _), homes = _scene(seen), dict(HOME_OF.findall(seen))
    with own_region("film") as home:
        moments = _failover(home, homes, zone)
    return _drawn(moments, card)


def _card(places: CoursePaths) -> list[str]:
    """The lines of the exercise's card up to what was seen."""
    solved = notebooks.read(places.source_path(LESSON).with_suffix(".ipynb"))
    for cell in solved.cells:
        for output in cell.get("outputs", ()):
            text = "".join(output.get("data", {}).get("text/plain", ""))
            if f" {EXERCISE} " in text.partition("\n")[0] and "passed" in text:
                return [line.strip() for line in text.partition("Prediction:")[0].splitlines()]
    raise LookupError(f"the solved notebook of lesson {LESSON} has no card for {EXERCISE}")


def _scene(seen: str) -> tuple[str, str]:
    found = SCENE.search(seen)
    if found is None:
        raise LookupError(f"the card for {EXERCISE} names no AZ that failed: {seen}")
    return found[1], found[2]


def _failover(home: Home, homes: dict[str, str], zone: str) -> list[Moment]:
    """What the map shows while the writer's AZ fails. `homes`: each instance's AZ."""
    rds = aws(home)
    rds.create_db_cluster(
        DBClusterIdentifier=CLUSTER, MasterUsername="baker", MasterUserPassword="fresh-rolls-1", **ENGINE
    )
    # The first instance becomes the writer.
    for name in sorted(homes, key=lambda name: homes[name] != zone):
        place = {"DBInstanceIdentifier": name, "AvailabilityZone": homes[name], "DBInstanceClass": CLASS}
        rds.create_db_instance(DBClusterIdentifier=CLUSTER, **place, **ENGINE)
        wait_or_raise(partial(_is_available, home, name), f"{name} is available")
    moments = [(0.0, _look(home))]
    began, patience = time.monotonic(), StallTimeout(30)
    with ThreadPoolExecutor(1) as thread:
        failing = thread.submit(
            client.call_lab_api, home, "fault", build_fault_request("az", zone, None, None)
        )
        while not (failing.done() and _is_well(moments[-1][1], zone)):
            if (now := _look(home)) != moments[-1][1]:
                moments.append((time.monotonic() - began, now))
            if patience.expired(str(now)):
                raise TimeoutError("nothing has moved for 30 s, and nobody has taken over")
            time.sleep(LOOK_SECONDS)
        failing.result()
    return moments


def _look(home: Home) -> dict[str, Any]:
    """The map's data, without what is too small to read in a moment, or never the same."""
    seen = client.fetch_live_state(home)
    cluster = next(item for item in seen["clusters"] if item["id"] == CLUSTER)
    for instance in cluster["instances"]:
        instance.update({name: 0 for name in ("connections", "cpu", "lag_ms") if name in instance})
    if cluster.get("volume"):
        cluster["volume"]["vcl"] = 0
        for node in cluster["volume"]["nodes"]:
            node["scl"] = 0
    return {**seen, "events": [], "connections": []}


def _is_available(home: Home, name: str) -> bool:
    clusters = client.fetch_live_state(home)["clusters"]
    return any(
        item["id"] == name and item["status"] == "available"
        for cluster in clusters
        for item in cluster["instances"]
    )


def _is_well(seen: dict[str, Any], without: str) -> bool:
    """Whether somebody writes outside of this AZ, and commits go on."""
    (cluster,) = seen["clusters"]
    (writer,) = (item for item in cluster["instances"] if item["role"] == "writer")
    there = writer["az"] != without and writer["status"] == "available"
    return there and bool(cluster["volume"]["write_quorum"])


def _drawn(moments: Sequence[Moment], card: Sequence[str]) -> str:
    # The frames take the colors of the whole.
    frames = [(at, render_map(seen, CLUSTER).svg.replace(drawing.THEME_CSS, "")) for at, seen in moments]
    frames = [frame for number, frame in enumerate(frames) if not number or frame[1] != frames[number - 1][1]]
    shown = [max(SHORTEST, SLOWLY * (after - at)) for (at, _), (after, _) in pairwise(frames)]
    shown.append(LAST)
    height = max(float(re.search(r"height='([\d.]+)'", svg)[1]) for _, svg in frames)  # type: ignore[index]
    below = _drawn_card(card, height)
    whole = height + 24 + 20 * len(card)
    parts = "".join(
        f"<g class='f f{number}'>{svg}{below if number == len(frames) - 1 else ''}</g>"
        for number, (_, svg) in enumerate(frames)
    )
    return (
        f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {svg_map.WIDTH} {whole:g}' "
        f"font-family='system-ui, sans-serif'><style>{''.join(_timing(shown))}</style>"
        f"<rect width='100%' height='100%' rx='8' fill='{drawing.BACKGROUND_COLOR}'/>{parts}</svg>\n"
    )


def _drawn_card(card: Sequence[str], top: float) -> str:
    title, *lines = card
    color = Status.PASS.value[1]
    drawn = f"<rect x='14' y='{top + 4:g}' width='5' height='{12 + 20 * len(card)}' fill='{color}'/>"
    drawn += drawing.svg_text(32, top + 22, title, 14, drawing.TEXT_COLOR, bold=True)
    for number, line in enumerate(lines, start=1):
        drawn += drawing.svg_text(
            32, top + 22 + 20 * number, re.sub(r"^Seen:\s*", "", line), 13, drawing.TEXT_COLOR
        )
    return drawn


def _timing(shown: Sequence[float]) -> Iterator[str]:
    """The style sheet: one frame after the other. Who wants no motion sees the last one."""
    whole, begin = sum(shown), 0.0
    yield f"svg{{{drawing.THEME_CSS}}}@media(prefers-color-scheme:dark){{svg{{{DARK}}}}}"
    for number, seconds in enumerate(shown):
        first, end = (f"{100 * moment / whole:.2f}%" for moment in (begin, begin + seconds))
        before = "" if not number else "0%{opacity:0}"
        after = "" if number == len(shown) - 1 else f"{end}{{opacity:0}}"
        yield f"@keyframes f{number}{{{before}{first}{{opacity:1}}{after}}}"
        yield f".f{number}{{animation:f{number} {whole:.1f}s step-end infinite}}"
        begin += seconds
    yield "@media(prefers-reduced-motion:reduce){.f{animation:none;opacity:0}"
    yield f".f{len(shown) - 1}{{opacity:1}}}}"
