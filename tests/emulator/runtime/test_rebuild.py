"""Tests the checked-in compiled libraries and locale."""

import hashlib
import io
import re
import subprocess
import tarfile
from collections.abc import Sequence
from pathlib import Path

import pytest
from click.testing import CliRunner

from aurora_lab.emulator.runtime import compiler, installer, locales, rebuild
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.script import patch_everywhere, patch_imports

ABSOLUTE_PATH = re.compile(rb"(?<=\0)(?!/proc/self/|/usr/lib/(?:libSystem|dyld))(?:-I)?(?:/[\w.+-]{2,}){2,}")
SOURCE_FILE = re.compile(rb"[\w./+-]*/[\w.+-]+\.[cho](?=\0)")


def test_all_libraries_are_checked_in() -> None:
    assert len(rebuild.checked_in_libraries()) == 22


@pytest.mark.parametrize("library", rebuild.checked_in_libraries(), ids=lambda file: file.name)
def test_library_contains_no_path_of_the_build_machine(library: Path) -> None:
    content = library.read_bytes()
    assert ABSOLUTE_PATH.findall(content) == []
    assert [name for name in SOURCE_FILE.findall(content) if not name.startswith(b"include/server/")] == []


def test_check_option_fails_on_one_changed_byte_and_writes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    stored = {file: file.read_bytes() for file in rebuild.checked_in_libraries()}
    first = next(iter(stored))
    monkeypatch.setattr(
        rebuild, "build_all_libraries", lambda _: {**stored, first: b"\0" + stored[first][1:]}
    )
    result = CliRunner().invoke(rebuild.main, ["--check"])
    assert (result.exit_code, first.name in result.output) == (1, True)
    assert first.read_bytes() == stored[first]


@pytest.mark.slow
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


@pytest.fixture
def fake_toolchain(monkeypatch: pytest.MonkeyPatch) -> dict[int, tuple[str, str]]:
    """A compiler whose output is empty, and header packages, whose pins are returned."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for name in ("pg/include/server/postgres.h", "pg/bin/postgres"):
            archive.addfile(tarfile.TarInfo(name))
    pins = {
        major: (f"headers=={major}", hashlib.sha256(packed.getvalue()).hexdigest()) for major in range(15, 19)
    }

    def install(command: Sequence[str], _package: str, _folder: Path) -> None:
        target = command[command.index("--target") + 1]
        Path(target).mkdir()
        Path(target, "server.tar.gz").write_bytes(packed.getvalue())

    def zig(arguments: Sequence[str], cwd: Path) -> None:
        assert (cwd / arguments[-1]).is_file()
        Path(arguments[arguments.index("-o") + 1]).touch()

    monkeypatch.setenv("UV", "my-uv")
    patch_everywhere(monkeypatch, installer, run_installer=install)
    patch_imports(monkeypatch, rebuild, compiler, download_zig=lambda _: zig)
    monkeypatch.setattr(rebuild, "HEADER_PACKAGES", pins)
    return pins


@pytest.mark.usefixtures("fake_toolchain")
def test_exactly_the_checked_in_libraries_are_built(tmp_path: Path) -> None:
    assert sorted(rebuild.build_all_libraries(tmp_path)) == rebuild.checked_in_libraries()


def test_headers_with_another_checksum_fail_the_build(fake_toolchain: dict[int, tuple[str, str]]) -> None:
    fake_toolchain[18] = ("headers==18", "0" * 64)
    result = CliRunner().invoke(rebuild.main, ["--check"])
    assert result.exit_code == 1
    assert "could not be built: server.tar.gz of headers==18 doesn't have the pinned SHA-256" in result.output


@pytest.mark.usefixtures("fake_toolchain")
def test_build_needs_uv(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv("UV")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(RuntimeUnavailableError, match="is not on PATH"):
        rebuild.build_all_libraries(tmp_path)


def test_rebuild_writes_new_and_changed_libraries_and_removes_surplus_ones(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    for name in ("changed", "same", "surplus"):
        (tmp_path / name).write_bytes(b"old")
    built = {tmp_path / "changed": b"new", tmp_path / "missing": b"new", tmp_path / "same": b"old"}
    monkeypatch.setattr(rebuild, "__file__", str(tmp_path / "rebuild.py"))
    monkeypatch.setattr(rebuild, "checked_in_libraries", lambda: list(tmp_path.iterdir()))
    monkeypatch.setattr(rebuild, "build_all_libraries", lambda _: built)
    assert [CliRunner().invoke(rebuild.main).output for _ in range(2)] == [
        "Updated changed, missing, surplus.\n",
        "All 3 libraries match their sources byte for byte.\n",
    ]
    assert {file: file.read_bytes() for file in tmp_path.iterdir()} == built
