"""Tests that SIGINT, SIGTERM and SIGHUP end a command at any moment without a traceback."""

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

import aurora_lab
from support import marks
from support.commands import run_command
from support.waiting import eventually

pytestmark = [pytest.mark.extended, marks.isolated_cli]

SEND_SIGNAL = "import os, signal\nos.kill(os.getpid(), signal.{0})\n"
MOMENTS = {
    "while the command loads": ("click.py", SEND_SIGNAL),
    "while its own module loads": ("filelock.py", SEND_SIGNAL),
    "at its end": (
        "sitecustomize.py",
        "import atexit, os, signal\natexit.register(os.kill, os.getpid(), signal.{0})\n",
    ),
}
SIGNAL_IN_WEAKREF_CALLBACK = """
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
SIGNAL_DURING_CLEANUP = """
import os, signal, sys, time

try:
    os.kill(os.getpid(), signal.SIG{0})
    signal.pause()
finally:
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(0)
    print("cleaned up", file=sys.stderr)
"""


def shadowing_environment(folder: Path) -> dict[str, str]:
    """The command ignores a folder that shadows its modules, unless it comes from there itself."""
    (folder / "aurora_lab").symlink_to(Path(aurora_lab.__file__).parent)
    return {
        **os.environ,
        "PYTHONPATH": str(folder),
        "PYTHONSAFEPATH": "1",
        "AURORA_LAB_HOME": str(folder / "home"),
    }


def run_status(folder: Path, *program: str, **options: Any) -> subprocess.CompletedProcess[str]:
    """Run `aurora-lab status` with the modules in `folder` shadowing the installed ones."""
    environment = shadowing_environment(folder)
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
def test_signal_ends_command_without_traceback(
    tmp_path: Path, name: str, program: list[str], moment: str
) -> None:
    file, text = MOMENTS[moment]
    (tmp_path / file).write_text(text.format(name))
    result = run_status(tmp_path, *program)
    number = signal.Signals[name]
    assert result.returncode in (-number, 128 + number)
    assert "Traceback" not in result.stderr
    assert "Interrupt" not in result.stderr


def test_signal_during_weakref_callback_still_ends_command(tmp_path: Path) -> None:
    (tmp_path / "filelock.py").write_text(SIGNAL_IN_WEAKREF_CALLBACK)
    result = run_status(tmp_path)
    assert (result.returncode, result.stderr.strip()) == (128 + signal.SIGTERM, "")


@pytest.mark.parametrize(("first", "code"), [("TERM", 143), ("HUP", 129), ("INT", 130)])
def test_second_signal_does_not_interrupt_cleanup(tmp_path: Path, first: str, code: int) -> None:
    """`timeout` sends SIGTERM twice; a CI job that is cancelled gets SIGINT, then SIGTERM."""
    (tmp_path / "filelock.py").write_text(SIGNAL_DURING_CLEANUP.format(first))
    result = run_status(tmp_path)
    assert (result.returncode, result.stderr.strip()) == (code, "cleaned up")


def test_sighup_is_ignored_under_nohup(tmp_path: Path) -> None:
    (tmp_path / "filelock.py").write_text(f"{SEND_SIGNAL.format('SIGHUP')}raise ImportError('it went on')")
    result = run_status(tmp_path, preexec_fn=partial(signal.signal, signal.SIGHUP, signal.SIG_IGN))
    assert result.returncode == 1
    assert "it went on" in result.stderr


def test_cleanup_finishes_after_terminal_is_closed(tmp_path: Path) -> None:
    """Writing to a closed terminal raises an error, which must not cut the cleanup short."""
    marker = tmp_path / "note"
    (tmp_path / "filelock.py").write_text(
        f"""
import click, pathlib, select
try:
    pathlib.Path({str(marker)!r}).write_text("ready")
    while True:  # pause() would miss a signal that came just before it.
        select.select([], [], [], 0.1)
finally:
    click.echo("the last words")
    open({str(marker)!r}, "w").write("cleaned up")
"""
    )
    terminal, child_terminal = pty.openpty()
    command = subprocess.Popen(
        [sys.executable, "-m", "aurora_lab.cli", "status"],
        env=shadowing_environment(tmp_path),
        **dict.fromkeys(("stdin", "stdout", "stderr"), child_terminal),
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509 - one call of the C library
    )
    os.close(child_terminal)
    eventually(lambda: marker.exists() and marker.read_text() == "ready", "the command runs")
    os.close(terminal)
    assert command.wait(60) == 128 + signal.SIGHUP
    assert marker.read_text() == "cleaned up"
