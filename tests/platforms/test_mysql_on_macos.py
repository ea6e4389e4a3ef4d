"""MySQL on a simulated Mac: the file system is case-insensitive, and the plugin has to be compiled locally."""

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
from support.fakes.script import patch_everywhere
from support.live.mysql_cluster import DATABASE, MASTER, MySqlCluster, make_mysql_cluster_factory
from support.temp_folders import temporary_server_folder

MACH_O_MAGIC = bytes.fromhex("cffaedfe")


@pytest.fixture
def simulated_mac(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Make the file system look case-insensitive to MySQL servers, and hide the precompiled libraries."""
    if sys.platform != "linux" or shutil.which("cc") is None:
        pytest.skip("simulating a Mac needs Linux and cc")
    with temporary_server_folder() as folder:
        shim, server_environment = folder / "ignore_case.so", MySqlRuntime._server_environment
        source = Path(__file__).with_name("ignore_case.c")
        subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, source], check=True)
        monkeypatch.setattr(
            MySqlRuntime,
            "_server_environment",
            lambda *arguments: {**server_environment(*arguments), "LD_PRELOAD": str(shim)},
        )
        monkeypatch.setattr(binaries, "find_compiled_library", lambda _name: None)
        build = local_build.ensure_local_plugin
        patch_everywhere(monkeypatch, local_build, ensure_local_plugin=lambda _packages: build(folder))
        yield


@pytest.mark.slow
@pytest.mark.usefixtures("simulated_mac")
def test_replication_and_backtrack_work_on_case_insensitive_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(template, "is_case_insensitive", lambda _file: True)
    with make_mysql_cluster_factory() as factory, factory.cluster() as cluster:
        assert isinstance(cluster, MySqlCluster)
        cluster.one = replace(cluster.one, parameters={"lower_case_table_names": "0"})
        cluster.start(readers=1)
        variables_sql = (
            "SELECT @@lower_case_file_system, @@lower_case_table_names, @@aurora_server_id, "
            "@@innodb_read_only"
        )
        assert cluster.query(cluster.two, variables_sql) == [(1, 2, "two", 1)]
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


@pytest.mark.slow
@pytest.mark.usefixtures("simulated_mac")
def test_server_that_rejects_its_options_raises_permanent_error_with_reason() -> None:
    """`is_case_insensitive` isn't patched here, so the lab requests lower_case_table_names = 0."""
    with (
        make_mysql_cluster_factory() as factory,
        factory.cluster() as cluster,
        pytest.raises(
            PermanentStartError, match=r"refuses to create a data directory: .*lower_case_table_names"
        ),
    ):
        cluster.plane.create_volume(MASTER, DATABASE)


def test_case_insensitive_disk_is_detected(tmp_path: Path) -> None:
    (file := tmp_path / "users.sql").touch()
    assert template.is_case_insensitive(file) == (tmp_path / "Users.sql").exists()
    (tmp_path / "USERS.SQL").touch()
    assert template.is_case_insensitive(file)


def test_missing_compiler_logs_install_hint_and_leaves_no_files(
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


@pytest.mark.slow
def test_plugin_cross_compiles_for_macos(tmp_path: Path) -> None:
    library = tmp_path / "aurora.so"
    arguments = local_build.compiler_arguments(library, "darwin")
    download_zig(tmp_path)(["cc", "--target=aarch64-macos", "-Wall", "-Werror", *arguments], SOURCE_FOLDER)
    shutil.rmtree(tmp_path / "compiler")
    assert library.read_bytes().startswith(MACH_O_MAGIC)
    assert b"\0__Z15my_printf_errorjPKciz\0" in library.read_bytes(), "macOS symbols have an extra underscore"
