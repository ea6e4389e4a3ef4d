"""Tests that the table of environment variables matches the source."""

from __future__ import annotations

import re
import subprocess
from functools import cache
from pathlib import Path

from aurora_lab.cli.authoring.reference.environment import TABLE_FILE, load_sections

ROOT = TABLE_FILE.parents[4]
DECLARED = [
    name for section in load_sections().values() for names in section["variables"] for name in names.split()
]
ADVICE = f"Update {TABLE_FILE.relative_to(ROOT)}."
NOT_THE_LABS_ENVIRONMENT = (
    "aurora_lab/emulator/controlplane/api/",  # WSGI's `environ`
    "aurora_lab/emulator/controlplane/moto/",
    "aurora_lab/cli/bench/failover.py",  # has the source of a sample application
    "aurora_lab/course/formats/lesson_source.py",  # quotes a lesson in a docstring
    "docker/region/examples/",
    "aurora_lab/compat/",  # quotes learners' code
    "checks/",  # the same
    "tests/",
)


@cache
def read_sources() -> dict[str, str]:
    """Return the text of each tracked source file, by its path."""
    command = ["git", "ls-files", "aurora_lab", "checks", "tests", "docker", ".ci"]
    names = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    return {
        name: (ROOT / name).read_text(encoding="utf-8", errors="replace")
        for name in names
        if Path(name).suffix not in (".md", ".so", ".json", ".xz")
        and ROOT / name != TABLE_FILE
        and (ROOT / name).is_file()
    }


def test_no_variable_is_declared_twice() -> None:
    assert len(DECLARED) == len(set(DECLARED))


def test_every_lab_variable_in_the_source_is_declared() -> None:
    names = set(re.findall(r"\b_?AURORA_LAB_[A-Z_]*[A-Z]\b", "\n".join(read_sources().values())))
    assert names - set(DECLARED) == set(), ADVICE


def test_every_other_variable_that_is_read_by_name_is_declared() -> None:
    source = "\n".join(
        text for name, text in read_sources().items() if not name.startswith(NOT_THE_LABS_ENVIRONMENT)
    )
    names = set(re.findall(r"""(?:environ\.get\(|getenv\(|environ\[)["'](\w+)["'](?!\] = )""", source))
    assert names - set(DECLARED) == set(), ADVICE


def test_every_declared_variable_is_used_by_code() -> None:
    """A variable counts if it is a whole string literal or a shell expands it, but not if prose mentions it."""
    sources = read_sources()
    pattern = re.compile(r'"(\w+)"|"\$(\w+)|\$\{(\w+)')
    used_anywhere, used_by_product = (
        {"".join(groups) for groups in pattern.findall("\n".join(texts))}
        for texts in (
            sources.values(),
            (text for name, text in sources.items() if not name.startswith(("checks/", "tests/"))),
        )
    )
    assert set(DECLARED) - used_anywhere == set(), ADVICE
    assert load_sections()["Settings"]["variables"].keys() - used_by_product == set(), ADVICE
