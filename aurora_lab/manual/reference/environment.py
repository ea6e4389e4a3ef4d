"""The page of environment variables. They are declared in `environment.toml`."""

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import TypedDict

from aurora_lab.manual.reference.markdown import format_list, format_names

TABLE_FILE = Path(__file__).with_suffix(".toml")


class Section(TypedDict):
    intro: str
    variables: dict[str, str]
    """Descriptions in Markdown. A key has one name, or several separated by spaces."""


def load_sections() -> dict[str, Section]:
    return tomllib.loads(TABLE_FILE.read_text(encoding="utf-8"))


def render() -> Iterator[str]:
    yield "# Environment variables"
    yield (
        "You don't need to set any of these to start. For the variables that the lab passes to your programs, see "
        "[`aurora-lab env`](commands.md#aurora-lab-env) and [`aurora-lab drill`](commands.md#aurora-lab-drill). For "
        "a proxy or a company's CA, see [Other setups](../learners/getting-started.md#other-setups)."
    )
    for title, section in load_sections().items():
        yield f"## {title}"
        yield section["intro"]
        yield format_list(
            f"{format_names(names.split())}: {text}" for names, text in section["variables"].items()
        )
