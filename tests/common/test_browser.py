"""Tests of detecting a graphical browser, including the Windows browser under WSL."""

import sys
from pathlib import Path
from types import SimpleNamespace

import pytest

from aurora_lab.common import browser
from aurora_lab.common.browser import _is_wsl, can_open_browser
from support.fakes.script import patch_imports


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
    monkeypatch.setattr("aurora_lab.common.browser._is_wsl", lambda: False)
    assert not can_open_browser({"TERM": "xterm"})
    assert can_open_browser({"DISPLAY": ":0"})
    assert can_open_browser({"WAYLAND_DISPLAY": "wayland-0"})


@pytest.mark.parametrize(
    ("platform", "environ", "is_wsl"),
    [("darwin", {}, False), ("linux", {"BROWSER": "x"}, False), ("linux", {}, True)],
)
def test_macos_wsl_and_a_chosen_browser_need_no_display(monkeypatch, platform, environ, is_wsl) -> None:
    monkeypatch.setattr(browser, "sys", SimpleNamespace(platform=platform))
    monkeypatch.setattr(browser, "_is_wsl", lambda: is_wsl)
    assert can_open_browser(environ) is True


@pytest.mark.parametrize(("has_snap", "is_wsl"), [(False, False), (True, False), (False, True)])
def test_snap_and_windows_browsers_count_as_sandboxed(monkeypatch, tmp_path, has_snap, is_wsl) -> None:
    (tmp_path / ("snap/bin" if has_snap else "snap")).mkdir(parents=True)
    patch_imports(monkeypatch, browser, Path=lambda path: tmp_path / path.lstrip("/"))
    monkeypatch.setattr(browser, "_is_wsl", lambda: is_wsl)
    assert browser.is_browser_sandboxed() is (has_snap or is_wsl)
