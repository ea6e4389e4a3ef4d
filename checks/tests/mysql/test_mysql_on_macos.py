"""What differs for MySQL on a Mac, with stand-ins: a file system that ignores case, and no binary of the plugin."""

from __future__ import annotations

import logging
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import NoReturn

import pytest

from aurora_lab.emulator.dataplane.mysql import template
from aurora_lab.emulator.runtime import installer
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.compiler import download_zig
from aurora_lab.emulator.runtime.errors import PermanentStartError
from aurora_lab.emulator.runtime.mysql import binaries, local_build
from aurora_lab.emulator.runtime.mysql.libraries import SOURCE_FOLDER
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from support import marks
from support.live.mysql_cluster import DATABASE, MASTER, MySqlCluster, make_mysql_cluster_factory
from support.temp_folders import temporary_server_folder

MACH_O = bytes.fromhex("cffaedfe")


@pytest.fixture
def mac(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """MySQL's servers find that their disk ignores case, and the lab has no library for this machine."""
    if sys.platform != "linux" or shutil.which("cc") is None:
        pytest.skip("the stand-in for a Mac needs Linux, and the program cc")
    with temporary_server_folder() as folder:
        shim, usual = folder / "ignore_case.so", MySqlRuntime._server_environment
        source = Path(__file__).with_name("ignore_case.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, source], check=True)
        monkeypatch.setattr(
            MySqlRuntime, "_server_environment", lambda *given: {**usual(*given), "LD_PRELOAD": str(shim)}
        )
        monkeypatch.setattr(binaries, "find_compiled_library", lambda _name: None)
        build = local_build.ensure_local_plugin
        monkeypatch.setattr(local_build, "ensure_local_plugin", lambda _packages: build(folder))
        yield


@marks.mysql
@pytest.mark.usefixtures("mac")
def test_cluster_works_on_a_disk_that_ignores_case(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(template, "is_case_insensitive", lambda _file: True)
    with make_mysql_cluster_factory() as ground, ground.cluster() as cluster:
        assert isinstance(cluster, MySqlCluster)
        cluster.one = replace(cluster.one, parameters={"lower_case_table_names": "0"})
        cluster.start(readers=1)
        role = "SELECT @@lower_case_file_system, @@lower_case_table_names, @@aurora_server_id, @@innodb_read_only"
        assert cluster.query(cluster.two, role) == [(1, 2, "two", 1)]
        assert (
            cluster.query_value(cluster.two, "SELECT COUNT(*) FROM information_schema.replica_host_status")
            == 2
        )
        assert cluster.plane.apply_parameters(cluster.one) == frozenset()
        cluster.query(cluster.one, "INSERT INTO acknowledged VALUES (1)")
        moment = time.time()
        cluster.query(cluster.one, "DELETE FROM acknowledged")
        cluster.plane.backtrack(moment, MASTER)
        assert cluster.plane.start_writer(cluster.one) == ()
        assert cluster.query_value(cluster.one, "SELECT COUNT(*) FROM Acknowledged") == 1


@marks.mysql
@pytest.mark.usefixtures("mac")
def test_server_that_refuses_its_options_fails_for_good_with_its_reason() -> None:
    """The lab isn't told of the stand-in here, so it asks for lower_case_table_names = 0."""
    with (
        make_mysql_cluster_factory() as ground,
        ground.cluster() as cluster,
        pytest.raises(
            PermanentStartError, match=r"refuses to create a data directory: .*lower_case_table_names"
        ),
    ):
        cluster.plane.create_volume(MASTER, DATABASE)


def test_a_disk_that_ignores_case_is_recognized(tmp_path: Path) -> None:
    (file := tmp_path / "users.sql").touch()
    assert template.is_case_insensitive(file) == (tmp_path / "Users.sql").exists()
    (tmp_path / "USERS.SQL").touch()
    assert template.is_case_insensitive(file)


def test_without_any_compiler_the_log_says_what_to_do(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def offline(*_: object) -> NoReturn:
        raise RuntimeUnavailableError("no network")

    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(installer, "download_package", offline)
    with caplog.at_level(logging.WARNING):
        assert local_build.ensure_local_plugin(tmp_path) is None
    assert "(no network). Install a C compiler" in caplog.text
    assert list(tmp_path.iterdir()) == []


@pytest.mark.ci("the plugin compiles for macOS", every=3)
def test_plugin_compiles_against_the_headers_of_macos(tmp_path: Path) -> None:
    library = tmp_path / "aurora.so"
    arguments = local_build.compiler_arguments(library, "darwin")
    download_zig(tmp_path)(["cc", "--target=aarch64-macos", "-Wall", "-Werror", *arguments], SOURCE_FOLDER)
    shutil.rmtree(tmp_path / "compiler")
    assert library.read_bytes().startswith(MACH_O)
    assert b"\0__Z15my_printf_errorjPKciz\0" in library.read_bytes(), "with the underscore of macOS's symbols"
