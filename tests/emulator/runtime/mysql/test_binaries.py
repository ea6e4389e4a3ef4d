"""Tests the choice between downloaded MySQL binaries and those in a folder that the user configured."""

from __future__ import annotations

from pathlib import Path
from typing import cast

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.mysql import AuroraMySql
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql import binaries
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION, MYSQL_VERSIONS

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
    monkeypatch.setattr(binaries.package_cache, "cache_folder", lambda: tmp_path / "own")
    monkeypatch.setattr(binaries.package_cache, "SHARED_CACHE", tmp_path / "root")
    version = binaries.default_version()
    assert binaries._install_path(version).is_relative_to(tmp_path / "own")
    package = f"mysql-{binaries.server_version(version)}"
    binaries.package_cache.install_path(tmp_path / "root", package).mkdir(parents=True)
    assert binaries.is_installed(version)
    assert binaries._install_path(version).is_relative_to(tmp_path / "root")
