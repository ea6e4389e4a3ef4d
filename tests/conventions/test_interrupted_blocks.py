"""Pastes each block of the lessons and the manual into a terminal, and fails or interrupts each of its steps.

Nothing may be changed after that. The AWS CLI catches SIGINT, so a shell goes on with the next line.
"""

import os
import re

import pytest

from aurora_lab.console.code import render_code
from aurora_lab.console.steps import Call, Poll, Wait
from aurora_lab.course.places import find_places
from support.course.pasted_blocks import (
    PAGES,
    PROMPT,
    SHELLS,
    open_terminal,
    read_blocks,
    read_markdown,
    read_rehearsal,
)

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("shell", SHELLS)]

CHANGE = re.compile(
    r"(?<!lab )\baws (?!sts|login|configure)\w\S* (?!describe|get|list|wait|generate|download)\w"
    r"|\bterraform (apply|destroy)"
)
STUBBED_PROGRAMS = ("aurora-lab", "aws", "curl", "mysql", "psql", "python3", "sleep", "terraform", "uv")
STUB = """#!/bin/sh
name=${0##*/}
if [ "$name" = python3 ]; then exec cat; fi
read -r fault step < "$HOME/fault"
count=1
while read -r _; do count=$((count + 1)); done < "$HOME/calls"
echo "$name $1 $2" >> "$HOME/calls"
if [ "$count" = "$step" ]; then
    if [ "$fault" = error ]; then exit 254; fi
    if [ "$name" != sleep ]; then trap 'exit 130' INT; fi
    exec 2> /dev/null
    echo WAITING > /dev/tty
    while :; do /bin/sleep 0.05; done
fi
case $name in
    aws) echo 17.1 ;;
    psql) echo t ;;
esac
"""
"""Like the real programs, all but `sleep` catch SIGINT."""


class StubbedTerminal:
    def __init__(self, terminal, folder):
        self.terminal = terminal
        self.folder = folder

    def run(self, block, fault="none", step=0):
        """Paste a block, and return its calls. Call number `step` gets the fault."""
        (self.folder / "calls").write_text("")
        (self.folder / "fault").write_text(f"{fault} {step}\n")
        self.terminal.paste(block)
        if self.terminal.shell.expect([PROMPT, "WAITING"]):
            self.terminal.interrupt()
        return (self.folder / "calls").read_text().splitlines()

    def find_unsafe_steps(self, block):
        # A loop that waits for a status ends after one round, whatever the status. So no change may follow it.
        block = re.sub(r"\bsleep (\S+?)(;|\n)", r"sleep \1; break\2", block)
        calls = self.run(block)
        if not any(map(CHANGE.search, calls)):
            return
        for step, call in enumerate(calls, 1):
            for fault in ("interrupt",) if call.startswith("sleep") else ("interrupt", "error"):
                later = self.run(block, fault, step)[step:]
                if any(CHANGE.search(item) or (fault == "interrupt" and "sleep" in item) for item in later):
                    yield f"after an {fault} in `{call}`: {later}"


@pytest.fixture
def terminal(shell, tmp_path):
    (tmp_path / "bin").mkdir()
    (tmp_path / "school.sql").touch()
    for name in STUBBED_PROGRAMS:
        (tmp_path / "bin" / name).write_text(STUB)
        (tmp_path / "bin" / name).chmod(0o755)
    with open_terminal(shell, tmp_path, {"PATH": f"{tmp_path}/bin:{os.defpath}"}) as terminal:
        yield StubbedTerminal(terminal, tmp_path)


@pytest.mark.parametrize("number", find_places().lesson_numbers())
def test_blocks_of_lesson_stop(terminal, number):
    blocks = read_blocks(read_markdown(number))
    assert blocks
    if number == "05":
        blocks += read_rehearsal()
        terminal.run("wait_for_new_writer() { aws rds wait; }")
    assert [problem for block in blocks for problem in terminal.find_unsafe_steps(block)] == []


def test_blocks_of_manual_stop(terminal):
    blocks = [(page, block) for page in PAGES for block in read_blocks(read_markdown(page))]
    blocks = [(page, block) for page, block in blocks if CHANGE.search(block) or "() {" in block]
    assert len(blocks) > 10
    assert [(page, problem) for page, block in blocks for problem in terminal.find_unsafe_steps(block)] == []


def test_code_that_the_console_shows_stops(terminal):
    delete = Call("us-west-2", "rds", "delete_db_instance", {})
    poll = Poll(Call("us-west-2", "rds", "describe_db_instances", {}), "Status", "17.1")
    steps = [delete, Wait("us-west-2", "db_instance_deleted", {}), delete, poll, delete]
    block = render_code(steps, "us-west-2").cli
    assert len(terminal.run(block)) == len(steps)
    assert list(terminal.find_unsafe_steps(block)) == []


@pytest.mark.parametrize(
    "block",
    [
        "aws rds wait a\naws rds delete b",
        "for name in a b; do aws rds wait a && aws rds reboot a || break; done && aws rds delete b",
        "until aws rds describe a | grep b; do sleep 1; done\naws rds promote b",
        'aws rds delete "$(aws rds describe a)"',
    ],
)
def test_known_mistakes_are_detected(terminal, block):
    assert list(terminal.find_unsafe_steps(block))
