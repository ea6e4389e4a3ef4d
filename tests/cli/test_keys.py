"""Tests reading single keys, on a pseudo-terminal."""

import os
import sys
import termios

import pytest

from aurora_lab.cli import keys

LOCAL_MODES = 3


def test_key_arrives_without_enter_and_the_terminal_is_restored(monkeypatch):
    keyboard_fd, terminal_fd = os.openpty()
    with os.fdopen(keyboard_fd, "wb", 0) as keyboard, os.fdopen(terminal_fd) as terminal:
        monkeypatch.setattr(sys, "stdin", terminal)
        with keys.key_reader() as read_key:
            assert read_key(0) == ""
            keyboard.write(b"\xffqx")
            assert [read_key(60) for _ in range(3)] == ["", "q", "x"]
        assert termios.tcgetattr(terminal)[LOCAL_MODES] & termios.ICANON


def test_closed_terminal_ends_the_input(monkeypatch):
    keyboard_fd, terminal_fd = os.openpty()
    with os.fdopen(terminal_fd) as terminal:
        monkeypatch.setattr(sys, "stdin", terminal)
        with pytest.raises(EOFError), keys.key_reader() as read_key:
            os.close(keyboard_fd)
            read_key(60)
