"""The shell blocks of the lessons and the manual, and a terminal to paste them into."""

import re
import shutil
import subprocess
import tomllib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import pexpect
import psutil
import pytest
from markdown_it import MarkdownIt

from aurora_lab.course.formats.lesson_source import strip_solution_markers
from support import ROOT
from support.course.lesson_sources import load_source
from support.waiting import eventually

PAGES = sorted(
    str(page.relative_to(ROOT))
    for pattern in (
        "README.md",
        "CHANGELOG.md",
        ".github/*.md",
        "docs/**/*.md",
        "docker/**/*.md",
        "lessons/*.md",
        "solutions/**/*.md",
    )
    for page in ROOT.glob(pattern)
)
REHEARSAL_HEADING = "## Optional: rehearse"
SHELLS = {"bash": ["--norc", "-i"], "zsh": ["-f", "-i"]}
PROMPT = re.compile(r"\x1b\[\?2004h")
"""A shell turns on bracketed paste whenever it waits for input. Its visible prompt may also be redrawn."""
HAS_BRACKETED_PASTE = "((BASH_VERSINFO[0] * 100 + BASH_VERSINFO[1] >= 501))"


@cache
def read_markdown(source: str) -> str:
    """Return the text of a page by its path, or of a lesson by its number."""
    if source == "pyproject.toml":
        return tomllib.loads((ROOT / source).read_text(encoding="utf-8"))["project"]["readme"]["text"]
    if source.isdigit():
        return "\n\n".join(cell.source for cell in load_source(source).cells if cell.kind == "markdown")
    return (ROOT / source).read_text(encoding="utf-8")


def read_blocks(markdown: str) -> list[str]:
    return [
        token.content
        for token in MarkdownIt().disable("inline").parse(markdown)
        if token.type in ("fence", "code_block") and token.info in ("", "sh", "bash")
    ]


def read_rehearsal() -> list[str]:
    """Return the solved cells of lesson 05's rehearsal, as a learner pastes them."""
    cells = load_source("05").cells
    start = next(index for index, cell in enumerate(cells) if cell.source.startswith(REHEARSAL_HEADING))
    scripts = [cell.source for cell in cells[start:] if cell.source.startswith("%%bash")]
    return [strip_solution_markers(script).partition("\n")[2] for script in scripts]


class Terminal:
    def __init__(self, shell: pexpect.spawn) -> None:
        self.shell = shell

    def paste(self, block: str) -> None:
        """Paste as a terminal does. The shell then has all the lines, so Ctrl-C can't discard the rest."""
        self.shell.send(f"\x1b[200~{block.rstrip()}\x1b[201~\r")

    def wait_for_prompt(self) -> None:
        """Raise pexpect.EOF if the shell has exited."""
        self.shell.expect(PROMPT)

    def interrupt(self) -> None:
        """Press Ctrl-C once the shell has started all programs of a pipeline, and wait for the prompt."""
        process = psutil.Process(self.shell.pid)
        eventually(lambda: process.status() == psutil.STATUS_SLEEPING, "the shell waits")
        self.shell.sendintr()
        self.wait_for_prompt()

    def run(self, block: str) -> tuple[int, str]:
        """Return a block's exit code and its output."""
        self.paste(block)
        self.wait_for_prompt()
        output = self.shell.before.partition("\x1b[?2004l")[2].replace("\r", "")
        self.paste('echo "status $?."')
        self.shell.expect(r"status (\d+)\.")
        status = int(self.shell.match[1])
        self.wait_for_prompt()
        return status, output


@contextmanager
def open_terminal(
    name: str, folder: Path, variables: Mapping[str, str], seconds: float = 60
) -> Iterator[Terminal]:
    """Yield a terminal with an interactive shell, whose home is `folder`."""
    program = shutil.which(name) or pytest.skip(f"{name} is not installed")
    if name == "bash" and subprocess.run([program, "-c", HAS_BRACKETED_PASTE], check=False).returncode:
        pytest.skip("this bash is too old for bracketed paste")
    environment = {"HOME": str(folder), "TERM": "xterm", **variables}
    shell = pexpect.spawn(
        program, SHELLS[name], seconds, cwd=folder, env=environment, encoding="utf-8", dimensions=(200, 300)
    )
    shell.delaybeforesend = None
    try:
        terminal = Terminal(shell)
        terminal.wait_for_prompt()
        yield terminal
    finally:
        shell.close(force=True)
