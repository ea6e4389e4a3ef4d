"""Tests running PostgreSQL's tools under a UID without a passwd entry, which is common in CI containers."""

import os
import platform
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import nss_wrapper, package_cache
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.files import ServerUser

UNKNOWN_UID = 54321


@pytest.fixture
def folder() -> Iterator[Path]:
    path = Path(tempfile.mkdtemp())
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


@pytest.mark.extended
@pytest.mark.root
@pytest.mark.skipif(platform.machine() != "x86_64", reason="conda-forge has nss_wrapper for x86-64 alone")
def test_initdb_succeeds_for_uid_without_passwd_entry(folder: Path) -> None:
    runtime = EmbeddedRuntime()
    runtime.user = ServerUser(UNKNOWN_UID, UNKNOWN_UID, drop_privileges=True)
    data = folder / "data"
    runtime.make_folder(data)
    runtime.run_tool(folder, "initdb", "-D", str(data), "--no-sync")
    assert data.joinpath("PG_VERSION").stat().st_uid == UNKNOWN_UID


def test_user_with_passwd_entry_gets_no_nss_wrapper_variables() -> None:
    assert (
        nss_wrapper.user_name_environment(
            package_cache.cache_folder(), package_cache.cache_folder(), os.geteuid()
        )
        == {}
    )
