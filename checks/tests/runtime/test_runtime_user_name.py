"""PostgreSQL's programs run as a user whom the machine has no name for, as containers in CI often do."""

from __future__ import annotations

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

NAMELESS = 54321


@pytest.fixture
def folder() -> Iterator[Path]:
    made = Path(tempfile.mkdtemp())
    made.chmod(0o755)
    yield made
    shutil.rmtree(made)


@pytest.mark.root
@pytest.mark.skipif(platform.machine() != "x86_64", reason="conda-forge has nss_wrapper for x86-64 alone")
def test_a_database_is_made_by_a_user_without_a_name(folder: Path) -> None:
    runtime = EmbeddedRuntime()
    runtime.user = ServerUser(NAMELESS, NAMELESS, drop_privileges=True)
    data = folder / "data"
    runtime.make_folder(data)
    runtime.run_tool(folder, "initdb", "-D", str(data), "--no-sync")
    assert data.joinpath("PG_VERSION").stat().st_uid == NAMELESS


def test_a_user_with_a_name_keeps_it() -> None:
    assert (
        nss_wrapper.user_name_environment(
            package_cache.cache_folder(), package_cache.cache_folder(), os.geteuid()
        )
        == {}
    )
