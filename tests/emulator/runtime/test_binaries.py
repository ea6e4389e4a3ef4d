"""Tests finding PostgreSQL's binaries, and the errors when none are usable."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import binaries, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.binaries import Binaries, client_bin_folder, find_binaries
from support.commands import run_command
from support.fakes.script import patch_everywhere


def write_fake_binaries(folder: Path, script: str) -> Path:
    """Create a folder in which every required tool is this shell script."""
    folder.mkdir(exist_ok=True)
    for tool in binaries.REQUIRED_TOOLS:
        (folder / tool).write_text(f"#!/bin/sh\n{script}\n")
        (folder / tool).chmod(0o755)
    return folder


def test_default_binaries_are_executable_by_server_user() -> None:
    selected = find_binaries()
    assert selected.major >= binaries.MIN_MAJOR_VERSION
    user = {"user": 65534, "group": 65534, "extra_groups": []} if os.geteuid() == 0 else {}
    result = subprocess.run(
        [selected.path("postgres"), "--version"],
        cwd="/",
        capture_output=True,
        text=True,
        check=True,
        timeout=20,
        **user,
    )
    assert f"(PostgreSQL) {selected.version}" in result.stdout
    assert find_binaries() == selected


def test_client_bin_folder_has_working_psql_and_pgbench() -> None:
    for tool in ("psql", "pgbench"):
        result = run_command([client_bin_folder() / tool, "--version"], check=True, timeout=20)
        assert "(PostgreSQL)" in result.stdout


def test_pg_bin_variable_selects_binaries(monkeypatch: pytest.MonkeyPatch, server_folder: Path) -> None:
    folder = write_fake_binaries(server_folder / "bin", 'echo "postgres (PostgreSQL) 18.1 (Debian 18.1-1)"')
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder))
    selected = find_binaries()
    assert (selected.version, selected.major, selected.source) == ("18.1", 18, "$AURORA_LAB_PG_BIN")


@pytest.mark.root
def test_pg_bin_folder_accessible_only_to_root_is_rejected(
    monkeypatch: pytest.MonkeyPatch, server_folder: Path
) -> None:
    root_only = server_folder / "closed"
    root_only.mkdir(mode=0o700)
    folder = write_fake_binaries(root_only / "bin", 'echo "postgres (PostgreSQL) 18.1"')
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(folder))
    with pytest.raises(
        RuntimeUnavailableError, match=rf"only root can enter {root_only}, .* every user can reach it"
    ):
        find_binaries()


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("echo 'libxml2.so.2: cannot open shared object file' >&2; exit 127", "libxml2.so.2: cannot open"),
        ("echo 'postgres (PostgreSQL) 9.6.24'", "PostgreSQL 9.6.24 is too old"),
        ("echo hello", "no error output"),
        # Built without TLS: it runs, but its ssl_library setting is empty.
        (
            '[ "$1" != --version ] || echo "postgres (PostgreSQL) 18.6"',
            "this PostgreSQL was built without TLS",
        ),
    ],
)
def test_unusable_binaries_raise_one_line_error_with_reason_and_advice(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, script: str, reason: str
) -> None:
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(write_fake_binaries(tmp_path / "bin", script)))
    with pytest.raises(RuntimeUnavailableError) as caught:
        find_binaries()
    assert reason in str(caught.value)
    assert ("brew install" if sys.platform == "darwin" else "Connect to the network") in str(caught.value)
    assert "\n" not in str(caught.value)


def test_failed_download_falls_back_to_system_binaries_and_backs_off(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    attempts = []

    def fail_download(version: str) -> Path:
        attempts.append(version)
        raise RuntimeUnavailableError("no route to host")

    system_binaries = binaries.BinariesCandidate(
        write_fake_binaries(tmp_path / "bin", 'echo "postgres (PostgreSQL) 16.1"'), "other", {}
    )
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path)
    monkeypatch.setattr(package_cache, "SHARED_CACHE", tmp_path)
    patch_everywhere(monkeypatch, package_cache, ensure_postgres=fail_download)
    monkeypatch.setattr(binaries, "system_candidates", lambda: iter([system_binaries]))
    monkeypatch.setattr(binaries, "_ensure_accessible", lambda selected, _: selected)
    (tmp_path / "packages").mkdir()
    assert find_binaries().version == "16.1"
    assert attempts == list(binaries.DEFAULT_VERSIONS)
    assert find_binaries().version == "16.1"
    assert len(attempts) == len(binaries.DEFAULT_VERSIONS)
    earlier = time.time() - 2 * package_cache.DOWNLOAD_BACKOFF_SECONDS
    os.utime(tmp_path / "packages" / package_cache._FAILURE_MARKER, (earlier, earlier))
    assert find_binaries().version == "16.1"
    assert len(attempts) == 2 * len(binaries.DEFAULT_VERSIONS)
    monkeypatch.setattr(binaries, "system_candidates", lambda: iter(()))
    with pytest.raises(RuntimeUnavailableError, match=r"no route to host.*Connect to the network"):
        find_binaries()


def test_empty_pg_bin_folder_raises_error_listing_missing_tools(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv(binaries.BIN_VARIABLE, str(tmp_path))
    with pytest.raises(RuntimeUnavailableError, match=r"postgres, initdb, .* not found in"):
        find_binaries()


def test_package_without_tls_is_rejected_before_copying(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(binaries, "patched_copies_folder", lambda: tmp_path / "shared" / "postgresql")
    source = Binaries(write_fake_binaries(tmp_path / "bin", "exit 0"), "18.6", "a test", {})
    with pytest.raises(RuntimeUnavailableError, match="built without TLS"):
        binaries._ensure_accessible(
            source, binaries.BinariesCandidate(tmp_path / "bin", "a test", {}, is_downloaded=True)
        )
    assert not binaries.patched_copies_folder().exists()


def test_world_readable_copy_is_complete_and_reused_until_source_changes(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    tree = tmp_path / "private" / "tree"
    tree.mkdir(parents=True)
    write_fake_binaries(tree / "bin", "echo OpenSSL")
    (tree / "lib").mkdir(mode=0o700)
    (tree / "lib" / "libpq.so.5").write_text("library")
    (tree / "lib" / "libpq.so.5").chmod(0o600)
    (tree / "lib" / "libpq.so").symlink_to("libpq.so.5")
    monkeypatch.setattr(binaries, "patched_copies_folder", lambda: tmp_path / "shared" / "postgresql")
    environment = {"LD_LIBRARY_PATH": str(tree / "lib")}
    source = Binaries(tree / "bin", "17.10", "a test", environment)
    package = binaries.BinariesCandidate(tree / "bin", "a test", environment, is_downloaded=True)
    first = binaries._ensure_accessible(source, package)
    assert first.folder.parent.parent == tmp_path / "shared" / "postgresql"
    assert (first.folder / "psql").stat().st_mode & 0o777 == 0o755
    library = first.folder.parent / "lib" / "libpq.so"
    assert library.is_symlink()
    assert library.stat().st_mode & 0o777 == 0o644
    assert first.environment == {"LD_LIBRARY_PATH": str(library.parent)}
    before = (first.folder / "postgres").stat().st_ino
    assert binaries._ensure_accessible(source, package) == first
    assert (first.folder / "postgres").stat().st_ino == before
    (tree / "lib" / "more.so").write_text("another build of the same version")
    assert binaries._ensure_accessible(source, package).folder != first.folder
    assert not list((tmp_path / "shared" / "postgresql").glob(".*"))
