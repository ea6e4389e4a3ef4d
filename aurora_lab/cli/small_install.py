"""Support for the small install, `aurora-lab-region`, which has the emulator but not the course."""

import json
import shlex
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit
lazy from importlib.metadata import distribution

DISTRIBUTION_NAME = "aurora-lab-region"
HELP = "A local Amazon Aurora region to test your own programs against."
COURSE_COMMANDS = frozenset(
    {
        "open",
        "watch",
        "progress",
        "points",
        "review",
        "shift",
        "class",
        "new",
        "checkpoint",
        "serve",
        "build",
        "notes",
        "kit",
        "handout",
        "aws",
        "grade",
        "bench",
    }
)
"""Commands that need the lessons, or dependencies of the full install."""


def is_small_install() -> bool:
    """Return whether this is the small install. If both are installed, Python imports the full one."""
    return Path(__file__).parents[2].name == DISTRIBUTION_NAME.replace("-", "_")


def course_missing_message() -> str:
    """Return the error message for a feature that needs the full install."""
    origin = json.loads(distribution(DISTRIBUTION_NAME).read_text("direct_url.json") or "{}")
    return (
        f"This needs the course, which {DISTRIBUTION_NAME} leaves out. To add it: pip install "
        f"{full_install_requirement(origin)}"
    )


def full_install_requirement(direct_url: dict[str, Any]) -> str:
    """Return the pip requirement for the full install, given the small one's `direct_url.json` (PEP 610)."""
    if "vcs_info" in direct_url:
        revision = direct_url["vcs_info"].get("requested_revision")
        return shlex.quote(f"git+{direct_url['url']}" + (f"@{revision}" if revision else ""))
    if "dir_info" in direct_url:
        return shlex.quote(str(Path(unquote(urlsplit(direct_url["url"]).path)).parents[1]))
    return "PATH_TO_CLONE"  # On PyPI, the name may not be ours.
