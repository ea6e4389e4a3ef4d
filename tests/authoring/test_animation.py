"""Tests the recorded failover, and the README's animated SVG of it."""

import json
from xml.etree import ElementTree

import pytest

from aurora_lab.authoring import animation
from aurora_lab.course.places import CoursePaths, find_places

PLACES = find_places()
MAX_BYTES = 80_000


@pytest.mark.extended
def test_real_failover_is_recorded_from_the_crash_to_the_reconnection() -> None:
    steps = [(step["kind"], step["instance"]) for step in animation.record_failover()["steps"]]
    assert steps[:4] == [
        ("crashed", "bakery-1"),
        *((kind, "bakery-2") for kind in ("chosen", "promoted", "repointed")),
    ]
    assert {("completed", "bakery-2"), ("connected", "bakery-2"), ("rejoined", "bakery-1")} <= set(steps[4:])


def test_readme_embeds_animation_of_the_recording_under_80_kb() -> None:
    file = PLACES.lessons / animation.OUTPUT_FILE
    assert f"({file.relative_to(PLACES.root)})" in (PLACES.root / "README.md").read_text(encoding="utf-8")
    recording = json.loads((PLACES.solutions / animation.RECORDING_FILE).read_text(encoding="utf-8"))
    svg = file.read_text(encoding="utf-8")
    assert svg == animation.render_animation(recording), "Run `aurora-lab build --film`."
    frames = [element for element in ElementTree.fromstring(svg) if "f" in element.get("class", "").split()]
    assert len(frames) == len(recording["steps"])
    assert file.stat().st_size < MAX_BYTES


def test_writing_the_committed_recording_reproduces_both_files(tmp_path, monkeypatch) -> None:
    names = [f"solutions/{animation.RECORDING_FILE}", f"lessons/{animation.OUTPUT_FILE}"]
    monkeypatch.setattr(
        animation, "record_failover", lambda: json.loads((PLACES.root / names[0]).read_bytes())
    )
    for _ in range(2):
        assert animation.write_animation(CoursePaths(tmp_path)) == [tmp_path / name for name in names]
    for name in names:
        assert (tmp_path / name).read_bytes() == (PLACES.root / name).read_bytes()
