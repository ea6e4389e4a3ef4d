"""Tests the checked-in compiled libraries and locale."""

from __future__ import annotations

import re
import subprocess
import tarfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.emulator.runtime import locales, rebuild

ABSOLUTE_PATH = re.compile(rb"(?<=\0)(?!/proc/self/)(?:-I)?(?:/[\w.+-]{2,}){2,}")
SOURCE_FILE = re.compile(rb"[\w./+-]*/[\w.+-]+\.[cho](?=\0)")
SOURCES_AND_LIBRARIES = tuple(
    f"aurora_lab/emulator/runtime/{folder}/" for folder in ("mysql", "rdsutils", "relay", "shims")
)


def test_all_libraries_are_checked_in() -> None:
    assert len(rebuild.checked_in_libraries()) == 14


@pytest.mark.parametrize("library", rebuild.checked_in_libraries(), ids=lambda file: file.name)
def test_library_contains_no_path_of_the_build_machine(library: Path) -> None:
    content = library.read_bytes()
    assert ABSOLUTE_PATH.findall(content) == []
    assert [name for name in SOURCE_FILE.findall(content) if not name.startswith(b"include/server/")] == []


def test_find_outdated_libraries_lists_changed_missing_and_surplus_files(tmp_path: Path) -> None:
    same, changed, missing, surplus = (tmp_path / name for name in "abcd")
    for file in (same, changed, surplus):
        file.write_bytes(b"stored")
    built = {same: b"stored", changed: b"Stored", missing: b"new"}
    assert rebuild.find_outdated_libraries(built, [same, changed, surplus]) == [changed, missing, surplus]


def test_check_option_fails_on_one_changed_byte_and_writes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    stored = {file: file.read_bytes() for file in rebuild.checked_in_libraries()}
    first = next(iter(stored))
    monkeypatch.setattr(
        rebuild, "build_all_libraries", lambda _: {**stored, first: b"\0" + stored[first][1:]}
    )
    result = CliRunner().invoke(rebuild.main, ["--check"])
    assert (result.exit_code, first.name in result.output) == (1, True)
    assert first.read_bytes() == stored[first]


@pytest.mark.slow(covers=SOURCES_AND_LIBRARIES)
@pytest.mark.timeout(900)
def test_libraries_match_their_sources_byte_for_byte() -> None:
    result = CliRunner().invoke(rebuild.main, ["--check"])
    assert result.exit_code == 0, result.output


@pytest.mark.slow
def test_documented_localedef_command_reproduces_bundled_locale(tmp_path: Path) -> None:
    try:
        version = subprocess.run(
            ["localedef", "--version"], capture_output=True, text=True, check=True
        ).stdout
    except FileNotFoundError:
        version = ""
    if "Debian GLIBC 2.36" not in version or not Path("/usr/share/i18n/locales/en_US").is_file():
        pytest.skip("Debian 12's localedef and its package `locales` are not installed")
    command = (locales.__doc__ or "").strip().splitlines()[-1].split()
    subprocess.run(command, cwd=tmp_path, check=True)
    generated = {
        str(file.relative_to(tmp_path)): file.read_bytes() for file in tmp_path.rglob("*") if file.is_file()
    }
    with tarfile.open(locales.BUNDLED_LOCALE) as packed:
        assert generated == {item.name: file.read() for item in packed if (file := packed.extractfile(item))}
