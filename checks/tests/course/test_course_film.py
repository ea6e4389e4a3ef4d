"""The README's picture: what the region really does, as an SVG that any browser shows."""

from __future__ import annotations

import re
from pathlib import Path
from xml.etree import ElementTree

from aurora_lab.cli.authoring import animation
from aurora_lab.course.places import find_places

PLACES = find_places()
LARGEST = 80_000


def frames(picture: str) -> list[str]:
    """The words of each frame."""
    root = ElementTree.fromstring(picture)
    found = [element for element in root if "f" in element.get("class", "").split()]
    return [" ".join(filter(None, (text.strip() for text in frame.itertext()))) for frame in found]


def test_it_shows_who_takes_over_and_then_the_card() -> None:
    first, *_, last = frames(animation.render_animation(PLACES))
    writer = re.search(r"writer endpoint → (\S+)", first)
    heir = re.search(r"writer endpoint → (\S+)", last)
    assert writer is not None
    assert heir is not None
    assert writer[1] != heir[1]
    assert "passed" not in first
    assert f"{animation.EXERCISE} " in last
    assert f"{heir[1]} " in last.partition("took over")[0]


def test_the_readme_has_one_that_loads_fast() -> None:
    file = PLACES.lessons / animation.OUTPUT_FILE
    assert f"({file.relative_to(PLACES.lessons.parent)})" in Path(
        PLACES.lessons.parent, "README.md"
    ).read_text(encoding="utf-8")
    assert len(frames(file.read_text(encoding="utf-8"))) > 2
    assert file.stat().st_size < LARGEST
