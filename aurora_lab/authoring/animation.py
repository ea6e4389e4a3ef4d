"""Records the failover that the README, the site's front page and a slide show, and renders the README's animation.

The animation is an SVG animated with CSS, because a README can't have controls.
"""

import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path

import psycopg

from aurora_lab.common.home import Home
from aurora_lab.common.timeouts import wait_or_raise
from aurora_lab.course.places import CoursePaths
from aurora_lab.course.views import drawing, svg_map
from aurora_lab.course.views.failover_steps import FailoverStep, Recording, describe_steps, latest_failover
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import DEFAULT_INSTANCE_CLASS, Login, ProgramCluster
from aurora_lab.testing.temporary_region import temporary_region

OUTPUT_FILE = "pictures/failover.svg"
"""The animation, inside the lessons folder, which every copy of the course includes."""
RECORDING_FILE = "pictures/failover.json"
"""The recording, inside the solutions folder."""
CLUSTER = "bakery"
TIER_BY_ZONE = {"a": 1, "b": 0, "c": 1}
STEP_SECONDS = 3.0
CAPTION_HEIGHT = 54
DARK_THEME = "--al-ink:#e6e9ef;--al-dim:#a4adba;--al-ground:#161a21;--al-panel:#232934"


def write_animation(paths: CoursePaths) -> list[Path]:
    """Record a failover, write the recording and its animation, and return their paths."""
    recording = record_failover()
    texts = {
        paths.solutions / RECORDING_FILE: json.dumps(recording) + "\n",
        paths.lessons / OUTPUT_FILE: render_animation(recording),
    }
    for path, text in texts.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    return list(texts)


def record_failover() -> Recording:
    """Crash a writer in a temporary region while a client is connected, and return what the region recorded."""
    with temporary_region("film") as home:
        cluster = _create_cluster(home)

        def reconnect() -> bool:
            with suppress(psycopg.OperationalError):
                cluster.connect().close()
            return _has_step(home, "connected", f"{CLUSTER}-2")

        with cluster.connect():
            cluster.inject_fault("instance", f"{CLUSTER}-1", "kill")
            wait_or_raise(reconnect, "the client has reconnected")
        wait_or_raise(partial(_has_step, home, "rejoined", f"{CLUSTER}-1"), "the old writer is back")
        recording = latest_failover(client.fetch_live_state(home))
    assert recording is not None
    return recording


def _create_cluster(home: Home) -> ProgramCluster:
    """Create a cluster with an instance in each AZ."""
    cluster = ProgramCluster(home, CLUSTER, Login("baker", "fresh-rolls-1"))
    cluster.create(instances=0)
    for number, (zone, tier) in enumerate(TIER_BY_ZONE.items(), start=1):
        cluster.rds.create_db_instance(
            DBClusterIdentifier=CLUSTER,
            DBInstanceIdentifier=f"{CLUSTER}-{number}",
            AvailabilityZone=cluster.rds.meta.region_name + zone,
            DBInstanceClass=DEFAULT_INSTANCE_CLASS,
            PromotionTier=tier,
            Engine=cluster.engine,
        )
        cluster.wait_until_healthy()
    return cluster


def _has_step(home: Home, kind: str, instance: str) -> bool:
    recording = latest_failover(client.fetch_live_state(home)) or {"steps": []}
    return any((step["kind"], step["instance"]) == (kind, instance) for step in recording["steps"])


def render_animation(recording: Recording) -> str:
    """Return an SVG that shows the steps in turn, each below its sentence."""
    steps = describe_steps(recording)
    maps = [step.render_svg() for step in steps]
    height = CAPTION_HEIGHT + max(float(re.findall(r"height='([\d.]+)'", svg)[0]) for svg in maps)
    groups = "".join(
        f"<g class='f f{index}'>{_render_caption(steps, index)}"
        f"<g transform='translate(0 {CAPTION_HEIGHT})'>{svg}</g></g>"
        for index, svg in enumerate(maps)
    )
    return (
        f"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {svg_map.WIDTH} {height:g}' "
        f"font-family='system-ui, sans-serif'><style>{''.join(_animation_css(len(steps)))}</style>"
        f"<rect width='100%' height='100%' rx='8' fill='{drawing.BACKGROUND_COLOR}'/>{groups}</svg>\n"
    )


def _render_caption(steps: Sequence[FailoverStep], index: int) -> str:
    step = steps[index]
    position = f"A failover in the lab, step {index + 1} of {len(steps)}, after {step.elapsed}"
    return drawing.svg_text(16, 24, position, 12, drawing.DIM_TEXT_COLOR) + drawing.svg_text(
        16, 45, step.sentence, 14, drawing.TEXT_COLOR, bold=True
    )


def _animation_css(count: int) -> Iterator[str]:
    """Yield the CSS that shows the frames in turn. With reduced motion, it shows only the last."""
    yield f"svg{{{drawing.THEME_CSS}}}@media(prefers-color-scheme:dark){{svg{{{DARK_THEME}}}}}"
    for number in range(count):
        before = "" if not number else "0%{opacity:0}"
        after = "" if number == count - 1 else f"{(number + 1) / count:.2%}{{opacity:0}}"
        yield f"@keyframes f{number}{{{before}{number / count:.2%}{{opacity:1}}{after}}}"
        yield f".f{number}{{animation:f{number} {count * STEP_SECONDS:g}s step-end infinite}}"
    yield f"@media(prefers-reduced-motion:reduce){{.f{{animation:none;opacity:0}}.f{count - 1}{{opacity:1}}}}"
