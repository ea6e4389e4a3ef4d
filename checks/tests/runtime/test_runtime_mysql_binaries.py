"""Which MySQL runs a cluster where the learner has named a folder."""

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

OLDER, *_ = MYSQL_VERSIONS
NO_POSTGRESQL = cast(VersionManager, None)


def program(file: Path, says: str) -> None:
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"#!/bin/sh\necho '{says}'\n")
    file.chmod(0o755)


def named(monkeypatch: pytest.MonkeyPatch, folder: Path, version: str) -> Path:
    """A system's MySQL: the server and its clients lie in two folders."""
    program(folder / "sbin/mysqld", f"/usr/sbin/mysqld  Ver {version} for Linux on x86_64")
    program(folder / "bin/mysql_tzinfo_to_sql", "")
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder / "sbin"))
    return folder


@pytest.fixture
def fetched(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """What conda-forge would give."""
    tree = tmp_path / "fetched"
    tree.mkdir()
    program(tree / "bin/mysqld", "mysqld  Ver 8.4.2 for Linux on x86_64")
    program(tree / "bin/mysql_tzinfo_to_sql", "")
    monkeypatch.setattr(binaries, "_ensure_downloaded", lambda _: tree)
    return tree


@pytest.mark.parametrize(("version", "new"), [("8.0.46", OLDER), ("8.4.2", DEFAULT_VERSION)])
def test_new_clusters_have_the_version_of_the_named_folder(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, version: str, new: str
) -> None:
    folder = named(monkeypatch, tmp_path, version)
    assert AuroraMySql().resolve_and_install(NO_POSTGRESQL, None) == new
    found = binaries.ensure_mysql_binaries(new)
    assert (found.version, found.path("mysqld")) == (version, folder / "sbin/mysqld")
    assert found.path("mysql_tzinfo_to_sql") == folder / "bin/mysql_tzinfo_to_sql"


def test_a_named_folder_with_an_older_mysql_is_passed_by(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, fetched: Path
) -> None:
    named(monkeypatch, tmp_path, "8.0.46")
    assert binaries.ensure_mysql_binaries(DEFAULT_VERSION).folder == fetched / "bin"


def test_without_one_that_fits_the_error_names_the_folder(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def out_of_reach(_: str) -> Path:
        raise RuntimeUnavailableError("no route to host")

    named(monkeypatch, tmp_path, "8.0.46")
    monkeypatch.setattr(binaries, "_ensure_downloaded", out_of_reach)
    monkeypatch.setattr(binaries, "_system_folders", lambda: iter(()))
    with pytest.raises(
        RuntimeUnavailableError, match=r"needs MySQL 8\.4.*BIN has MySQL 8\.0\.46; no route to host"
    ):
        binaries.ensure_mysql_binaries(DEFAULT_VERSION)


def test_a_cluster_is_refused_if_the_named_folder_is_of_no_use(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    program(tmp_path / "mysqld", "mysqld  Ver 8.0.46 for Linux on x86_64")
    for folder, why in ((tmp_path / "nowhere", "No such file"), (tmp_path, "has no mysql_tzinfo_to_sql")):
        monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder))
        with pytest.raises(AwsError, match=f"{why}.* Start the region with another {binaries.BIN_VARIABLE}"):
            AuroraMySql().resolve_and_install(NO_POSTGRESQL, None)


def test_user_finds_what_root_has_fetched(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """As in the learner's image, which can't fetch anything."""
    monkeypatch.delenv(binaries.BIN_VARIABLE, raising=False)
    monkeypatch.setattr(binaries.package_cache, "cache_folder", lambda: tmp_path / "own")
    monkeypatch.setattr(binaries.package_cache, "SHARED_CACHE", tmp_path / "root")
    version = binaries.default_version()
    assert binaries._install_path(version).is_relative_to(tmp_path / "own")
    binaries._install_path_in(tmp_path / "root", version).mkdir(parents=True)
    assert binaries.is_installed(version)
    assert binaries._install_path(version).is_relative_to(tmp_path / "root")
