"""Tests of detecting WSL, where the Windows browser must be opened."""

from __future__ import annotations

from pathlib import Path

import pytest

from aurora_lab.cli.learning.jupyter import _is_wsl


@pytest.mark.parametrize(
    ("name", "expected"), [("WSLInterop", True), ("WSLInterop-late", True), ("qemu-aarch64", False)]
)
def test_wsl_is_detected_with_and_without_systemd(tmp_path: Path, name: str, expected: bool) -> None:
    (tmp_path / name).touch()
    assert _is_wsl(tmp_path) is expected


def test_system_without_binfmt_misc_is_not_wsl(tmp_path: Path) -> None:
    assert not _is_wsl(tmp_path / "missing")
