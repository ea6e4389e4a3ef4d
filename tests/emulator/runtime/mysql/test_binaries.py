"""Tests the choice between downloaded MySQL binaries and those in a folder that the user configured."""

import re
from pathlib import Path
from typing import cast

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.mysql import binaries
from aurora_lab.emulator.runtime.mysql import libraries as mysql_libraries
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, MYSQL_VERSIONS
from support.fakes.processes import write_script
from support.fakes.script import patch_everywhere, patch_imports

OLDEST_VERSION, *_ = MYSQL_VERSIONS
NO_POSTGRESQL = cast(VersionManager, None)


def write_fake_program(file: Path, output: str) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"#!/bin/sh\necho '{output}'\n")
    file.chmod(0o755)


def configure_system_mysql(monkeypatch: pytest.MonkeyPatch, folder: Path, version: str) -> Path:
    """Create a fake system MySQL, with its server in sbin and its tools in bin, and select it."""
    write_fake_program(folder / "sbin/mysqld", f"/usr/sbin/mysqld  Ver {version} for Linux on x86_64")
    write_fake_program(folder / "bin/mysql_tzinfo_to_sql", "")
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder / "sbin"))
    return folder


@pytest.fixture
def downloaded_mysql(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """A fake of the MySQL 8.4 that conda-forge provides."""
    tree = tmp_path / "fetched"
    tree.mkdir()
    write_fake_program(tree / "bin/mysqld", "mysqld  Ver 8.4.2 for Linux on x86_64")
    write_fake_program(tree / "bin/mysql_tzinfo_to_sql", "")
    monkeypatch.setattr(binaries, "_ensure_downloaded", lambda _: tree)
    return tree


@pytest.mark.parametrize(
    ("version", "engine_version"), [("8.0.46", OLDEST_VERSION), ("8.4.2", DEFAULT_VERSION)]
)
def test_default_engine_version_follows_configured_bin_folder(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, version: str, engine_version: str
) -> None:
    folder = configure_system_mysql(monkeypatch, tmp_path, version)
    assert AuroraMySql().resolve_and_install(NO_POSTGRESQL, None) == engine_version
    selected = binaries.ensure_mysql_binaries(engine_version)
    assert (selected.version, selected.path("mysqld")) == (version, folder / "sbin/mysqld")
    assert selected.path("mysql_tzinfo_to_sql") == folder / "bin/mysql_tzinfo_to_sql"


def test_download_is_used_if_configured_mysql_is_too_old(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, downloaded_mysql: Path
) -> None:
    configure_system_mysql(monkeypatch, tmp_path, "8.0.46")
    assert binaries.ensure_mysql_binaries(DEFAULT_VERSION).folder == downloaded_mysql / "bin"


def test_old_configured_mysql_and_failed_download_are_both_reported(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def fail_download(_: str) -> Path:
        raise RuntimeUnavailableError("no route to host")

    configure_system_mysql(monkeypatch, tmp_path, "8.0.46")
    monkeypatch.setattr(binaries, "_ensure_downloaded", fail_download)
    monkeypatch.setattr(binaries, "_system_folders", lambda: iter(()))
    with pytest.raises(
        RuntimeUnavailableError, match=r"needs MySQL 8\.4.*BIN has MySQL 8\.0\.46; no route to host"
    ):
        binaries.ensure_mysql_binaries(DEFAULT_VERSION)


def test_missing_or_incomplete_bin_folder_raises_aws_error(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    write_fake_program(tmp_path / "mysqld", "mysqld  Ver 8.0.46 for Linux on x86_64")
    for folder, reason in ((tmp_path / "nowhere", "No such file"), (tmp_path, "has no mysql_tzinfo_to_sql")):
        monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder))
        with pytest.raises(AwsError, match=f"{reason}.* Point {binaries.BIN_VARIABLE}"):
            AuroraMySql().resolve_and_install(NO_POSTGRESQL, None)


def test_mysql_in_shared_cache_counts_as_installed(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """The learner's image relies on this, because it can't download anything."""
    monkeypatch.delenv(binaries.BIN_VARIABLE, raising=False)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "own")
    monkeypatch.setattr(binaries.package_cache, "SHARED_CACHE", tmp_path / "root")
    version = binaries.default_version()
    assert binaries._install_path(version).is_relative_to(tmp_path / "own")
    package = f"mysql-{binaries.server_version(version)}"
    binaries.package_cache.install_path(tmp_path / "root", package).mkdir(parents=True)
    assert binaries.is_installed(version)
    assert binaries._install_path(version).is_relative_to(tmp_path / "root")


@pytest.fixture
def empty_cache(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    monkeypatch.delenv(binaries.BIN_VARIABLE, raising=False)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache")
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path / "shared")
    return tmp_path / "cache"


def test_download_happens_once_and_keeps_only_what_a_server_needs(
    empty_cache: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    needed = [
        *("bin/mysql", "bin/mysql_tzinfo_to_sql", "bin/mysqlbinlog", "bin/mysqld", "bin/mysqldump"),
        *("lib/libssl.so", "lib/plugin/mysql_clone.so", "share/english/errmsg.sys"),
    ]
    unused = [
        *("bin/perl", "include/a.h", "sbin/a", "etc/a", "conda-meta/a.json", "man/a", "docs/a", "lib/a.a"),
        *(f"lib/{name}/a" for name in ("cmake", "pkgconfig", "icu")),
        *(f"share/{name}/a" for name in ("doc", "info", "man", "icu", "terminfo", "aclocal")),
        *(f"lib/lib{name}.so.1" for name in ("gomp", "itm", "quadmath", "protoc", "asan", "tsan")),
        "lib/plugin/ha_example.so",
    ]
    requests = []

    def install(packages: tuple[str, ...], staging: Path, target: Path) -> None:
        requests.append((packages, target))
        for name in (*needed, *unused):
            write_script(staging / "tree" / name, "echo mysqld Ver 8.4.2").chmod(0o700)

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=install)
    assert not binaries.is_installed(DEFAULT_VERSION)
    assert (binaries.main(), binaries.main(), capsys.readouterr().out) == (0, 0, "MySQL 8.4.2 is here\n" * 2)
    ((packages, target),) = requests
    assert (packages, target.parent) == (
        ("mysql-server 8.4.2.*", "mysql-client 8.4.2.*"),
        empty_cache / "packages",
    )
    modes = {
        str(file.relative_to(target)): file.stat().st_mode & 0o777
        for file in target.rglob("*")
        if file.is_file()
    }
    assert modes == dict.fromkeys(needed, 0o755)


def test_cache_that_cannot_be_written_is_reported(
    empty_cache: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    empty_cache.touch()
    monkeypatch.setattr(binaries, "_system_folders", lambda: iter(()))
    assert binaries.main() == 1
    assert f"MySQL 8.4.2 could not be installed in {empty_cache}" in capsys.readouterr().out


@pytest.mark.usefixtures("empty_cache")
def test_systems_mysql_of_the_same_major_version_replaces_a_missing_build(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def lack_build(*_: object) -> None:
        raise NoBuildError("no build")

    patch_everywhere(monkeypatch, package_cache, install_conda_packages=lack_build)
    for name in ("mysqld", "mysql_tzinfo_to_sql"):
        write_script(tmp_path / "system" / name, "echo mysqld Ver 8.0.46")
    monkeypatch.setenv("PATH", str(tmp_path / "system"))
    selected = binaries.ensure_mysql_binaries(OLDEST_VERSION)
    assert (selected.folder, selected.version, selected.source) == (
        tmp_path / "system",
        "8.0.46",
        str(tmp_path / "system"),
    )
    monkeypatch.setattr(binaries, "_system_folders", lambda: [tmp_path / "broken", tmp_path / "system"])
    with pytest.raises(
        NoBuildError, match=r"\(no build; .*system has MySQL 8\.0\.46\)\. Use another version"
    ):
        binaries.ensure_mysql_binaries(DEFAULT_VERSION)


@pytest.mark.parametrize(
    ("script", "cause"),
    [
        ("echo Ver 10.11.6-MariaDB", "Ver 10.11.6-MariaDB"),
        ("echo Ver 8.4.2; echo a >&2; echo b >&2; echo libaio is missing >&2; exit 1", "libaio is missing"),
        ("true", "no output"),
        (f"echo {'x' * 300}", "x" * 200),
    ],
    ids=["MariaDB", "failure", "silence", "long line"],
)
def test_configured_program_that_is_no_working_mysql_is_refused(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, script: str, cause: str
) -> None:
    write_script(tmp_path / "mysqld", script)
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(tmp_path))
    with pytest.raises(RuntimeUnavailableError, match=re.escape(f"is not a working MySQL server ({cause})")):
        binaries.configured_binaries()


@pytest.mark.parametrize(
    "folder", ["lib/plugin", "lib/mysql/plugin", "lib64/mysql/plugin", "lib/x86_64-linux-gnu/mysql/plugin"]
)
def test_plugin_folder_joins_the_labs_plugins_and_mysqls_clone_plugin(
    empty_cache: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, folder: str
) -> None:
    libraries = {"aurora": write_script(tmp_path / "aurora-linux-x86_64.so", "aurora")}
    patch_imports(monkeypatch, binaries, mysql_libraries, find_compiled_library=libraries.__getitem__)
    (tmp_path / "sbin").mkdir()
    system = binaries.MySqlBinaries(tmp_path / "sbin", "8.4.2", "a test", {})
    with pytest.raises(RuntimeUnavailableError, match=r"missing the plugin mysql_clone\.so"):
        binaries.ensure_plugin_folder(system)
    write_script(tmp_path / folder / "mysql_clone.so", "mysql_clone")
    plugins = binaries.ensure_plugin_folder(system)
    contents = {file.name: file.read_text().split()[-1] for file in plugins.iterdir()}
    assert contents == {f"{name}.so": name for name in ("aurora", "mysql_clone")}
    assert list((empty_cache / "packages").iterdir()) == [plugins] == [binaries.ensure_plugin_folder(system)]
    write_script(libraries["aurora"], "a new release")
    assert binaries.ensure_plugin_folder(system) != plugins
