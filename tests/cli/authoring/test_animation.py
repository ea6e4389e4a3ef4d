"""Tests the README's animated SVG of a failover."""

from __future__ import annotations

import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

from aurora_lab.cli.authoring import animation
from aurora_lab.course.places import find_places

PLACES = find_places()
MAX_BYTES = 80_000


def frame_texts(svg: str) -> list[str]:
    root = ElementTree.fromstring(svg)
    frames = [element for element in root if "f" in element.get("class", "").split()]
    return [" ".join(filter(None, (text.strip() for text in frame.itertext()))) for frame in frames]


@pytest.mark.slow(ci=True)
def test_animation_shows_writer_change_and_ends_with_card() -> None:
    first, *_, last = frame_texts(animation.render_animation(PLACES))
    writer = re.search(r"cluster endpoint → (\S+)", first)
    new_writer = re.search(r"cluster endpoint → (\S+)", last)
    assert writer is not None
    assert new_writer is not None
    assert writer[1] != new_writer[1]
    assert "passed" not in first
    assert f"{animation.EXERCISE} " in last
    assert f"{new_writer[1]} " in last.partition("took over")[0]


def test_readme_embeds_animation_under_80_kb() -> None:
    file = PLACES.lessons / animation.OUTPUT_FILE
    assert f"({file.relative_to(PLACES.lessons.parent)})" in Path(
        PLACES.lessons.parent, "README.md"
    ).read_text(encoding="utf-8")
    assert len(frame_texts(file.read_text(encoding="utf-8"))) > 2
    assert file.stat().st_size < MAX_BYTES
