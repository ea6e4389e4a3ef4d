"""Ctrl-C, SIGTERM and SIGHUP end a command at any moment, and nobody reads a traceback."""

from __future__ import annotations

import fcntl
import os
import pty
import signal
import subprocess
import sys
import termios
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from support import marks
from support.commands import run_command
from support.waiting import eventually

pytestmark = marks.isolated_cli

SENT = "import os, signal\nos.kill(os.getpid(), signal.{0})\n"
MOMENTS = {
    "while the command loads": ("click.py", SENT),
    "while its own module loads": ("psutil.py", SENT),
    "at its end": (
        "sitecustomize.py",
        "import atexit, os, signal\natexit.register(os.kill, os.getpid(), signal.{0})\n",
    ),
}
IN_A_CALLBACK = """
import os, signal, weakref

class Thing:
    pass

def gone(_reference):
    os.kill(os.getpid(), signal.SIGTERM)
    len("the signal is handled by now")

thing = Thing()
reference = weakref.ref(thing, gone)
del thing
signal.pause()
"""
TWICE = """
import os, signal, sys, time

try:
    os.kill(os.getpid(), signal.SIG{0})
    signal.pause()
finally:
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0)
    print("cleaned up", file=sys.stderr)
"""


def status(folder: Path, *program: str, **options: Any) -> subprocess.CompletedProcess[str]:
    """`aurora-lab status`, with modules from `folder` in place of others."""
    environment = {**os.environ, "PYTHONPATH": str(folder), "AURORA_LAB_HOME": str(folder / "home")}
    command = [sys.executable, *(program or ("-m", "aurora_lab.cli")), "status"]
    return run_command(command, env=environment, stdin=subprocess.DEVNULL, **options)


@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize(
    ("name", "program"),
    [
        ("SIGINT", ["-m", "aurora_lab.cli"]),
        ("SIGINT", [str(Path(sys.executable).with_name("aurora-lab"))]),
        ("SIGTERM", ["-m", "aurora_lab.cli"]),
        ("SIGHUP", ["-m", "aurora_lab.cli"]),
    ],
)
def test_a_signal_ends_a_command_without_a_traceback(
    tmp_path: Path, name: str, program: list[str], moment: str
) -> None:
    file, text = MOMENTS[moment]
    (tmp_path / file).write_text(text.format(name))
    done = status(tmp_path, *program)
    number = signal.Signals[name]
    assert done.returncode in (-number, 128 + number)
    assert "Traceback" not in done.stderr
    assert "Interrupt" not in done.stderr


def test_a_signal_counts_even_where_python_drops_what_it_raises(tmp_path: Path) -> None:
    (tmp_path / "psutil.py").write_text(IN_A_CALLBACK)
    done = status(tmp_path)
    assert (done.returncode, done.stderr.strip()) == (128 + signal.SIGTERM, "")


@pytest.mark.parametrize(("first", "code"), [("TERM", 143), ("HUP", 129), ("INT", 130)])
def test_a_second_signal_does_not_interrupt_the_cleaning_up(tmp_path: Path, first: str, code: int) -> None:
    """`timeout` sends SIGTERM twice; a CI job that is cancelled gets SIGINT, then SIGTERM."""
    (tmp_path / "psutil.py").write_text(TWICE.format(first))
    done = status(tmp_path)
    assert (done.returncode, done.stderr.strip()) == (code, "cleaned up")


def test_nohup_keeps_a_command_going(tmp_path: Path) -> None:
    (tmp_path / "psutil.py").write_text(f"{SENT.format('SIGHUP')}raise ImportError('it went on')")
    done = status(tmp_path, preexec_fn=partial(signal.signal, signal.SIGHUP, signal.SIG_IGN))
    assert done.returncode == 1
    assert "it went on" in done.stderr


def test_a_closed_terminal_does_not_stop_the_cleaning_up(tmp_path: Path) -> None:
    """Whoever writes to it gets an error from then on."""
    note = tmp_path / "note"
    (tmp_path / "psutil.py").write_text(
        f"""
import click, signal
open({str(note)!r}, "w").write("ready")
try:
    signal.pause()
finally:
    click.echo("the last words")
    open({str(note)!r}, "w").write("cleaned up")
"""
    )
    terminal, its = pty.openpty()
    command = subprocess.Popen(
        [sys.executable, "-m", "aurora_lab.cli", "status"],
        env={**os.environ, "PYTHONPATH": str(tmp_path), "AURORA_LAB_HOME": str(tmp_path / "home")},
        **dict.fromkeys(("stdin", "stdout", "stderr"), its),
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509 - one call of the C library
    )
    os.close(its)
    eventually(lambda: note.exists() and note.read_text() == "ready", "the command runs")
    os.close(terminal)
    assert command.wait(60) == 128 + signal.SIGHUP
    assert note.read_text() == "cleaned up"
