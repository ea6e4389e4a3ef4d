"""Tests which signals end a command, and what happens to its streams. No signal is sent, and no stream is touched."""

import math
import os
import signal
import stat
import threading
import time
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from aurora_lab.common import signals
from support.fakes.script import patch_imports


@pytest.fixture
def process(monkeypatch):
    """A process whose input is closed, whose output is a pipe, and whose errors go to a terminal."""
    process = SimpleNamespace(now=0.0, discarded=[], timers=[])

    def fstat(fd):
        if fd == 0:
            raise OSError
        return SimpleNamespace(st_mode={1: stat.S_IFIFO, 2: stat.S_IFCHR}[fd])

    def timer(_seconds, function, arguments):
        return SimpleNamespace(start=lambda: process.timers.append((function, *arguments)))

    monkeypatch.setattr(signals, "_received", SimpleNamespace(signal=0, at=-math.inf))
    monkeypatch.setattr(signals, "_redirect_to_devnull", process.discarded.append)
    patch_imports(monkeypatch, signals, time, monotonic=lambda: process.now)
    patch_imports(monkeypatch, signals, os, fstat=fstat, kill="kill", getpid=lambda: 7)
    patch_imports(
        monkeypatch,
        signals,
        threading,
        Timer=timer,
        current_thread=lambda: process,
        main_thread=lambda: process,
    )
    return process


@pytest.mark.parametrize(("signum", "discarded"), [(signal.SIGTERM, []), (signal.SIGHUP, [2])])
def test_signal_within_a_second_is_a_duplicate_and_only_a_hangup_detaches(process, signum, discarded):
    assert signals.record_signal(signum)
    assert process.discarded == discarded
    process.now = 0.5
    assert not signals.record_signal(signal.SIGTERM)
    process.now = 1.5
    assert signals.record_signal(signal.SIGTERM)


@pytest.mark.parametrize(("cause", "ends_command"), [(KeyboardInterrupt(), False), (ValueError(), True)])
@pytest.mark.usefixtures("process")
def test_cleanup_after_ctrl_c_is_not_interrupted_even_while_it_handles_an_error(cause, ends_command):
    try:
        raise OSError
    except OSError as error:
        error.__context__ = cause
        assert signals.record_signal(signal.SIGTERM) is ends_command


@pytest.mark.parametrize("error", [BrokenPipeError, ValueError])
def test_first_signal_decides_the_exit_code_and_unflushable_output_is_discarded(process, monkeypatch, error):
    streams = [
        Mock(flush=Mock(side_effect=error), fileno=fileno) for fileno in (Mock(side_effect=error), lambda: 9)
    ]
    fake_sys = SimpleNamespace(
        stdout=streams[0], stderr=streams[1], unraisablehook="own", exc_info=lambda: [None] * 3
    )
    monkeypatch.setattr(signals, "sys", fake_sys)
    with pytest.raises(SystemExit) as raised, signals.handle_signals():
        fake_sys.unraisablehook(SimpleNamespace(exc_value=KeyboardInterrupt()))
        signals.record_signal(signal.SIGHUP)
        fake_sys.unraisablehook(SimpleNamespace(exc_value=signals.Terminated()))
        assert signals.record_signal(signal.SIGTERM), "a resent signal is no duplicate"
        process.now = 5
        signals.record_signal(signal.SIGHUP)
    assert (raised.value.code, fake_sys.unraisablehook) == (128 + signal.SIGTERM, "own")
    assert process.timers == [("kill", 7, signal.SIGINT), ("kill", 7, signal.SIGHUP)]
    assert process.discarded == [2, 2, 9]
