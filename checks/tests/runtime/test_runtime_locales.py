"""Locales that the system has, and those that the lab brings along."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import locales
from support.commands import run_command

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only glibc reads LOCPATH")
_SORT = """
import locale, sys
locale.setlocale(locale.LC_ALL, sys.argv[1])
print(*sorted(["cake", "Bread", "apple"], key=locale.strxfrm), locale.localeconv()["decimal_point"])
"""


def in_order(name: str, folder: Path) -> str:
    """Words as another process sorts them, with the locales of a folder."""
    command = [sys.executable, "-c", _SORT, name]
    environment = {"LOCPATH": str(folder), "PATH": "/usr/bin:/bin"}
    return run_command(command, env=environment, check=True).stdout


@pytest.mark.parametrize("name", ["en_US.UTF-8", "en_US.utf8"])
def test_the_one_that_the_lab_brings_along(tmp_path: Path, name: str) -> None:
    locales.unpack_bundled_locale(tmp_path)
    assert in_order(name, tmp_path) == "apple Bread cake .\n"


def test_the_systems_own_stay(tmp_path: Path) -> None:
    """The C library reads its archive no more where it is told of a folder."""
    if shutil.which("localedef") is None:
        pytest.skip("there is no localedef, which makes an archive")
    sources = tmp_path / "sources"
    locales.unpack_bundled_locale(sources)
    (tmp_path / "usr/lib/locale").mkdir(parents=True)
    add = ["localedef", f"--prefix={tmp_path}", "--add-to-archive", str(sources / "en_US.utf8")]
    subprocess.run(add, check=True, capture_output=True, timeout=60)
    taken = tmp_path / "taken"
    locales.extract_locale_archive(tmp_path / "usr/lib/locale/locale-archive", taken)
    assert in_order("en_US.UTF-8", taken) == "apple Bread cake .\n"


def test_a_machine_without_it_gets_a_folder_once(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(locales, "cache_folder", lambda: tmp_path)
    monkeypatch.setattr(locales, "_has_locale", lambda _name: False)
    monkeypatch.setattr(locales, "SYSTEM_ARCHIVE", tmp_path / "none")
    look = locales.locale_environment.__wrapped__
    first = look()
    listed = run_command(
        ["locale", "-a"], env={**first, "PATH": f"{first['PATH']}:/usr/bin:/bin"}, check=True, timeout=20
    )
    assert "en_US.utf8" in listed.stdout.split()
    assert Path(first["LOCPATH"]).stat().st_mode & 0o555 == 0o555
    monkeypatch.setattr(locales, "_create_locale_folder", None)
    assert look() == first
    monkeypatch.setattr(locales, "_has_locale", lambda _name: True)
    assert look() == {}
