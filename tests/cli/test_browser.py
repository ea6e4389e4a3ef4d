"""Tests of detecting a graphical browser, including the Windows browser under WSL."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from aurora_lab.cli.browser import _is_wsl, can_open_browser


@pytest.mark.parametrize(
    ("name", "expected"), [("WSLInterop", True), ("WSLInterop-late", True), ("qemu-aarch64", False)]
)
def test_wsl_is_detected_with_and_without_systemd(tmp_path: Path, name: str, expected: bool) -> None:
    (tmp_path / name).touch()
    assert _is_wsl(tmp_path) is expected


def test_system_without_binfmt_misc_is_not_wsl(tmp_path: Path) -> None:
    assert not _is_wsl(tmp_path / "missing")


def test_browser_opens_only_with_graphical_display(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "linux")
    monkeypatch.setattr("aurora_lab.cli.browser._is_wsl", lambda: False)
    assert not can_open_browser({"TERM": "xterm"})
    assert can_open_browser({"DISPLAY": ":0"})
    assert can_open_browser({"WAYLAND_DISPLAY": "wayland-0"})
