"""Tests how the plugin is compiled on a system without a checked-in build, with scripts as compilers."""

from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.compiler import ZIG_PACKAGE
from aurora_lab.emulator.runtime.mysql.build import source_digest
from aurora_lab.emulator.runtime.mysql.local_build import compiler_arguments, ensure_local_plugin
from support.fakes.processes import write_script
from support.fakes.script import patch_everywhere


def compiler(output: str) -> str:
    """Return a script that writes `output` to the file after `-o`, if it can find its source."""
    return f'while [ "${{1:?}}" != -o ]; do shift; done; [ -f "$4" ] && echo {output} >"$2"'


@pytest.fixture
def packages(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """An empty cache on a machine whose only programs are in `tmp_path`, and that can download zig."""

    def download(package: str, folder: Path, downloads: Path) -> None:
        assert package == ZIG_PACKAGE
        downloads.mkdir()
        caches = '[ -n "$ZIG_GLOBAL_CACHE_DIR" ] && [ "$ZIG_LOCAL_CACHE_DIR" = "$ZIG_GLOBAL_CACHE_DIR" ]'
        write_script(folder / "ziglang/zig", f'[ "$1" = cc ] && {caches} || exit 1; {compiler("zig $CPATH")}')

    patch_everywhere(monkeypatch, installer, download_package=download)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache")
    for name, value in {
        "PATH": tmp_path,
        "CPATH": "headers",
        "SDKROOT": "sdk",
        "DEVELOPER_DIR": "xcode",
    }.items():
        monkeypatch.setenv(name, str(value))
    return tmp_path / "cache/packages"


@pytest.mark.parametrize(
    ("programs", "content"),
    [
        ({"cc": compiler("cc $CPATH $SDKROOT $DEVELOPER_DIR")}, "cc sdk xcode\n"),
        ({"cc": compiler("cc"), "xcode-select": '[ "$1" = --print-path ]'}, "cc\n"),
        ({"cc": compiler("cc"), "xcode-select": "exit 2"}, "zig\n"),
        ({"cc": "exit 1"}, "zig\n"),
        ({}, "zig\n"),
    ],
    ids=["compiler", "command line tools", "no command line tools", "broken compiler", "no compiler"],
)
def test_plugin_is_compiled_once_by_the_systems_compiler_or_else_by_zig(
    packages: Path, tmp_path: Path, programs: dict[str, str], content: str
) -> None:
    for name, script in programs.items():
        write_script(tmp_path / name, script)
    library = ensure_local_plugin(packages)
    assert [file for file in packages.iterdir() if file.suffix != ".lock"] == [library]
    assert library.name.endswith(f"-{source_digest('aurora')}.so")
    write_script(tmp_path / "cc", compiler("again"))
    assert ensure_local_plugin.__wrapped__(packages).read_text() == content


@pytest.mark.parametrize("error", [RuntimeUnavailableError("offline"), OSError("offline")])
def test_mysql_runs_without_the_plugin_if_no_compiler_is_available(
    packages: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, error: Exception
) -> None:
    def fail(*_: object) -> None:
        raise error

    patch_everywhere(monkeypatch, installer, download_package=fail)
    assert ensure_local_plugin(packages) is None
    assert "could not be compiled (offline)" in caplog.text
    assert [file for file in packages.iterdir() if file.suffix != ".lock"] == []


@pytest.mark.parametrize("system", ["darwin", "linux"])
def test_only_apples_linker_is_told_to_allow_undefined_symbols(system: str) -> None:
    arguments = compiler_arguments(Path("a.so"), system)
    assert ("-Wl,-undefined,dynamic_lookup" in arguments) is (system == "darwin")
