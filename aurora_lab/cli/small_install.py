"""The small install, `aurora-lab-region`: the commands that it leaves out, and what they say instead."""

from __future__ import annotations

import json
import shlex
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

NAME = "aurora-lab-region"
HELP = "A local Amazon Aurora region to test your own programs against."
COURSE = frozenset(
    {
        "open",
        "watch",
        "progress",
        "points",
        "review",
        "shift",
        "class",
        "checkpoint",
        "serve",
        "build",
        "notes",
        "handout",
        "aws",
        "grade",
        "bench",
    }
)
"""The commands that need the lessons, or packages that only the whole lab brings."""


def is_small() -> bool:
    """Whether this is the small install. If the whole lab is there, too, Python takes the files of that."""
    return Path(__file__).parents[2].name == NAME.replace("-", "_")


def advice() -> str:
    """The sentence for what is left out."""
    from importlib.metadata import distribution  # noqa: PLC0415 - takes its time

    origin = json.loads(distribution(NAME).read_text("direct_url.json") or "{}")
    return f"This needs the course, which {NAME} leaves out. To add it: pip install {whole_lab(origin)}"


def whole_lab(origin: dict[str, Any]) -> str:
    """What pip has to install for the course. `origin` says where the small install came from (PEP 610)."""
    if "vcs_info" in origin:
        revision = origin["vcs_info"].get("requested_revision")
        return shlex.quote(f"git+{origin['url']}" + (f"@{revision}" if revision else ""))
    if "dir_info" in origin:
        return shlex.quote(str(Path(unquote(urlsplit(origin["url"]).path)).parents[1]))
    return "aurora-lab"
