"""Tests that the table of environment variables matches the source."""

import re
import subprocess
from functools import cache
from pathlib import Path

import pytest

from aurora_lab.manual.reference.environment import TABLE_FILE, load_sections

pytestmark = pytest.mark.extended

ROOT = TABLE_FILE.parents[3]
DECLARED = [
    name for section in load_sections().values() for names in section["variables"] for name in names.split()
]
ADVICE = f"Update {TABLE_FILE.relative_to(ROOT)}."
INTERNAL = {
    f"AURORA_LAB_{name}"
    for name in (
        "SAVED",
        "OWNER",
        "HOSTS",
        "FORK_SERVER",
        "GRADER_SOCKET",
        "NO_DOTFILES",
        "NO_POSTGIS",
        "POSTGIS",
        "ZDOTDIR",
        "CLIENT_BIN",
        "PORT_BLOCK",
        "TEST_LANDLOCK_ABI",
    )
}
"""The lab, or a test, sets these for the lab's own processes."""


@cache
def read_sources() -> dict[str, str]:
    """Return the text of each tracked source file, by its path."""
    command = ["git", "ls-files", "aurora_lab", "docker"]
    names = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    return {
        name: (ROOT / name).read_text(encoding="utf-8", errors="replace")
        for name in names
        if Path(name).suffix not in (".md", ".so", ".json", ".xz")
        and ROOT / name != TABLE_FILE
        and (ROOT / name).is_file()
    }


def test_every_lab_variable_in_the_source_is_declared() -> None:
    names = set(re.findall(r"\b_?AURORA_LAB_[A-Z_]*[A-Z]\b", "\n".join(read_sources().values())))
    assert names - set(DECLARED) == INTERNAL, ADVICE


def test_every_declared_variable_is_used_by_code() -> None:
    """A variable counts if it is a whole string literal or a shell expands it, but not if prose mentions it."""
    matches = re.findall(r'"(\w+)"|"\$(\w+)|\$\{(\w+)', "\n".join(read_sources().values()))
    assert set(DECLARED) - {"".join(groups) for groups in matches} == set(), ADVICE
