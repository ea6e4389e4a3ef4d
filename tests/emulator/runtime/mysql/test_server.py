"""Tests how MySQL servers are found, and how their failures are explained, with scripts in place of `mysqld`."""

import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from aurora_lab.common import ports
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.errors import PermanentStartError, ResourceUnavailableError
from aurora_lab.emulator.runtime.mysql import server as mysql_server
from aurora_lab.emulator.runtime.mysql.binaries import MySqlBinaries
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.fakes.processes import idle_process, run_servers_as_current_user, write_script
from support.fakes.script import patch_imports

ERROR = "2026-01-01T00:00:00Z 0 [ERROR] [MY-000067] [Server] "


@pytest.fixture
def mysql(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> MySqlRuntime:
    run_servers_as_current_user(monkeypatch)
    patch_imports(
        monkeypatch, mysql_server, ports, is_port_free=lambda host, port: (host, port) == ("127.0.0.1", 6001)
    )
    runtime = MySqlRuntime(DEFAULT_VERSION)
    runtime.binaries = MySqlBinaries(tmp_path / "bin", "8.4.2", "a test", {})
    runtime.plugin_folder = tmp_path / "plugins"
    write_script(tmp_path / "bin/mysqld", "exit 1")
    return runtime


@pytest.fixture
def spec(tmp_path: Path) -> ServerSpec:
    (tmp_path / "data").mkdir()
    return ServerSpec("db-one", tmp_path, tmp_path / "data", 6001)


@pytest.mark.parametrize(
    ("log", "error_type", "cause"),
    [
        (f"{ERROR}unknown variable 'x'.\n{ERROR}Aborting", PermanentStartError, "unknown variable 'x'."),
        (f"{ERROR}Unable to lock ibdata1\n{ERROR}Aborting", ServerStartError, "Unable to lock ibdata1"),
        (f"{ERROR}Cannot allocate MEMORY\n{ERROR}Aborting", ServerStartError, "Cannot allocate MEMORY"),
        (f"{ERROR}Aborting\n{ERROR}crashed", ServerStartError, "Aborting"),
        (f"{ERROR}old\nServer - start.\n{ERROR}new\nstarting as process 1\n", ServerStartError, "new"),
        (f"starting as process 1\n{ERROR}old\nstarting as process 2\n{ERROR}new", ServerStartError, "new"),
        (
            f"{ERROR}Disk quota exceeded",
            ServerStartError,
            "Disk quota exceeded. The disk is full: free some space and try again",
        ),
        ("killed\nby a signal\n", ServerStartError, "killed / by a signal"),
        ("", ServerStartError, "(no log)"),
    ],
)
def test_exit_during_startup_is_explained_by_the_first_error_of_the_last_start(
    mysql: MySqlRuntime, spec: ServerSpec, log: str, error_type: type, cause: str
) -> None:
    spec.log_file.write_text(log)
    with pytest.raises(ServerStartError) as raised:
        mysql.start(spec)
    assert (type(raised.value), raised.value.logged_error) == (error_type, cause)
    assert str(raised.value) == f"MySQL db-one exited during startup. Its log {spec.log_file} says: {cause}"


def test_taken_port_is_a_transient_failure(mysql: MySqlRuntime, spec: ServerSpec) -> None:
    with pytest.raises(ResourceUnavailableError, match=r"port 6002 of 127\.0\.0\.1 is taken"):
        mysql.start(replace(spec, port=6002))


def test_log_that_cannot_be_opened_fails_the_start(mysql: MySqlRuntime, spec: ServerSpec) -> None:
    spec.log_file.mkdir()
    with pytest.raises(ServerStartError, match=r"db-one could not be started: .*Is a directory"):
        mysql.start(spec)


def test_startup_without_progress_is_killed(mysql: MySqlRuntime, spec: ServerSpec) -> None:
    spec.log_file.write_text("recovering")
    with idle_process("mysqld", f"--datadir={spec.data}") as process:
        (spec.data / "ibdata1").touch()
        with pytest.raises(ServerStartError, match=r"no progress for 0 s\. .* ends with: recovering"):
            mysql.start(spec, 0.0)
        assert process.wait(60) == -signal.SIGKILL


@pytest.mark.parametrize(
    ("last_error", "error_type", "message"),
    [
        ("Aborting", PermanentStartError, "MySQL refuses to create a data directory: bad option"),
        ("crashed", ToolError, "mysqld failed: no output bad option"),
    ],
)
def test_failed_initialization_is_explained_by_its_log_which_is_then_removed(
    mysql: MySqlRuntime, spec: ServerSpec, last_error: str, error_type: type[Exception], message: str
) -> None:
    script = f"printf '%s\\n' '{ERROR}bad option' '{ERROR}{last_error}' >\"${{3#--log-error=}}\"; exit 1"
    write_script(mysql.binaries.path("mysqld"), script)
    with pytest.raises(error_type, match=f"^{message}$"):
        mysql.run_to_completion(spec.data)
    assert list(spec.root.glob("data.*")) == []


@pytest.mark.parametrize("evidence", ["mysqld.pid", "ibdata1"])
@pytest.mark.parametrize(("options", "port"), [(["--port=7007"], 7007), ([], 6001)])
def test_server_is_found_with_its_actual_port_and_killed(
    mysql: MySqlRuntime, spec: ServerSpec, evidence: str, options: list[str], port: int
) -> None:
    with idle_process("/usr/sbin/mysqld", f"--datadir={spec.data}", *options) as process:
        (spec.data / evidence).write_text(f"{process.pid}\n")
        server = mysql.find(spec)
        assert (server.pid, server.spec) == (process.pid, replace(spec, port=port))
        mysql.kill_server(spec)
        assert mysql.find(spec) is None
        assert process.wait(60) == -signal.SIGKILL


@pytest.mark.parametrize(("program", "suffix"), [("mysqld", "2"), ("mysqldump", "")])
def test_process_that_reuses_the_id_is_not_the_server(
    mysql: MySqlRuntime, spec: ServerSpec, program: str, suffix: str
) -> None:
    with idle_process(program, f"--datadir={spec.data}{suffix}") as process:
        (spec.data / "mysqld.pid").write_text(str(process.pid))
        (spec.data / "ibdata1").touch()
        assert mysql.find(spec) is None


def test_orphans_are_the_unknown_servers_below_a_folder(mysql: MySqlRuntime, spec: ServerSpec) -> None:
    with idle_process("mysqld", f"--datadir={spec.data}", "--port=7007"):
        assert [each.spec for each in mysql.find_orphans(spec.root, ["other"])] == [
            replace(spec, name="data", port=7007)
        ]
        assert mysql.find_orphans(spec.root, ["data"]) == mysql.find_orphans(spec.root / "other", ()) == []


def test_frozen_server_is_thawed_and_adopted_once_it_sends_mysqls_handshake(
    mysql: MySqlRuntime, spec: ServerSpec
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor(1) as threads:
        listener.settimeout(30)
        options = (f"--datadir={spec.data}", f"--port={listener.getsockname()[1]}")
        with idle_process("mysqld", *options) as process:
            (spec.data / "mysqld.pid").write_text(str(process.pid))
            processes.freeze(psutil.Process(process.pid))
            starting = threads.submit(mysql.start, spec)
            for greeting in (b"HTTP/", b"", b"\x4a\0\0\0\x0a"):
                with listener.accept()[0] as connection:
                    connection.sendall(greeting)
            listener.close()
            server = starting.result(30)
            assert not processes.is_frozen(psutil.Process(server.pid))
            server.freeze()
            server.stop()
            assert process.wait(60) == -signal.SIGKILL
