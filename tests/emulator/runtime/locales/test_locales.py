"""Tests the bundled en_US locale, and that the system's locales stay available with it."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import locales, package_cache
from support.commands import run_command
from support.fakes.script import patch_imports

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only glibc reads LOCPATH")
SORT_SCRIPT = """
import locale, sys
locale.setlocale(locale.LC_ALL, sys.argv[1])
print(*sorted(["cake", "Bread", "apple"], key=locale.strxfrm), locale.localeconv()["decimal_point"])
"""


def sort_with_locale(name: str, folder: Path) -> str:
    """Return the output of a subprocess that sorts three words with a locale from `folder`."""
    command = [sys.executable, "-c", SORT_SCRIPT, name]
    environment = {"LOCPATH": str(folder), "PATH": "/usr/bin:/bin"}
    return run_command(command, env=environment, check=True).stdout


@pytest.mark.parametrize("name", ["en_US.UTF-8", "en_US.utf8"])
def test_bundled_en_us_locale_sorts_in_dictionary_order(tmp_path: Path, name: str) -> None:
    locales.unpack_bundled_locale(tmp_path)
    assert sort_with_locale(name, tmp_path) == "apple Bread cake .\n"


def test_locale_extracted_from_system_archive_is_usable(tmp_path: Path) -> None:
    """glibc ignores its locale archive when LOCPATH is set."""
    if shutil.which("localedef") is None:
        pytest.skip("there is no localedef, which makes an archive")
    sources = tmp_path / "sources"
    locales.unpack_bundled_locale(sources)
    (tmp_path / "usr/lib/locale").mkdir(parents=True)
    command = ["localedef", f"--prefix={tmp_path}", "--add-to-archive", str(sources / "en_US.utf8")]
    subprocess.run(command, check=True, capture_output=True, timeout=60)
    extracted = tmp_path / "taken"
    locales.extract_locale_archive(tmp_path / "usr/lib/locale/locale-archive", extracted)
    assert sort_with_locale("en_US.UTF-8", extracted) == "apple Bread cake .\n"


def test_locale_folder_is_created_once_and_only_if_system_lacks_locale(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    patch_imports(monkeypatch, locales, package_cache, cache_folder=lambda: tmp_path)
    monkeypatch.setattr(locales, "_has_locale", lambda _name: False)
    monkeypatch.setattr(locales, "SYSTEM_ARCHIVE", tmp_path / "none")
    uncached_environment = locales.locale_environment.__wrapped__
    first = uncached_environment()
    listed = run_command(
        ["locale", "-a"], env={**first, "PATH": f"{first['PATH']}:/usr/bin:/bin"}, check=True, timeout=20
    )
    assert "en_US.utf8" in listed.stdout.split()
    assert Path(first["LOCPATH"]).stat().st_mode & 0o555 == 0o555
    monkeypatch.setattr(locales, "_create_locale_folder", None)
    assert uncached_environment() == first
    monkeypatch.setattr(locales, "_has_locale", lambda _name: True)
    assert uncached_environment() == {}
