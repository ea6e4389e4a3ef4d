"""Tests recovery from the leftovers of killed servers: frozen processes and stale PID files."""

import errno
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.base import Runtime
from aurora_lab.emulator.runtime.files import ServerUser
from support.fakes.processes import idle_process
from support.live.servers import ServerFactory
from support.waiting import eventually

pytestmark = pytest.mark.user

MAIN_THREAD_EXITS_FIRST = """
import ctypes, os, threading

threading.Thread(target=lambda: (os.read(0, 1), os._exit(0))).start()
ctypes.CDLL(None).pthread_exit(None)
"""


@pytest.mark.skipif(
    sys.platform != "linux", reason="only Linux reports the main thread's state as the process's"
)
def test_process_is_alive_until_its_last_thread_has_exited() -> None:
    with subprocess.Popen([sys.executable, "-c", MAIN_THREAD_EXITS_FIRST], stdin=subprocess.PIPE) as child:
        process = psutil.Process(child.pid)
        eventually(lambda: process.status() == psutil.STATUS_ZOMBIE, "the main thread has exited")
        assert processes.is_alive(process)
        assert not processes.wait_for_exit(process, 0.0)
        child.stdin.close()
        assert processes.wait_for_exit(process, 60.0)
        assert not processes.is_alive(process)


@pytest.mark.extended
def test_server_is_found_as_orphan_and_killable_after_interrupted_kill(
    embedded_runtime: Runtime, server_folder: Path, template_data_dir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    root = server_folder / "cluster"
    embedded_runtime.make_folder(root)
    spec = ServerFactory(embedded_runtime, root, template_data_dir).prepare_primary()
    embedded_runtime.start(spec)
    postmaster = processes.find_postmaster(spec.data.resolve())
    assert postmaster is not None
    tree = processes.process_tree(postmaster)
    send, killed = psutil.Process.send_signal, []

    def interrupt_second_sigkill(process: psutil.Process, number: int) -> None:
        if number == signal.SIGKILL:
            if killed:
                raise KeyboardInterrupt
            killed.append(process)
        send(process, number)

    with monkeypatch.context() as patch:
        patch.setattr(psutil.Process, "send_signal", interrupt_second_sigkill)
        with pytest.raises(KeyboardInterrupt):
            processes.kill_server(postmaster, spec.data.resolve())
    # Frozen processes that can't be found would block their clients forever.
    (orphan,) = embedded_runtime.find_orphans(root, ())
    orphan.kill()
    assert not [process for process in tree if processes.is_alive(process)]
    embedded_runtime.remove_tree(root)


@pytest.fixture
def unrelated_pid() -> Iterator[int]:
    """The PID of a process that runs as the server user, but isn't PostgreSQL."""
    user = ServerUser.current()
    with subprocess.Popen(
        user.wrap_command(["sleep", "60"]), **user.popen_options, start_new_session=True
    ) as process:
        yield process.pid
        process.kill()


@pytest.mark.extended
def test_server_starts_despite_stale_pid_file_with_reused_pid(
    embedded_runtime: Runtime, server_folder: Path, template_data_dir: Path, unrelated_pid: int
) -> None:
    """The PID may have been reused, or may be a zombie's, as in a container without an init process."""
    root = server_folder / "cluster"
    embedded_runtime.make_folder(root)
    spec = ServerFactory(embedded_runtime, root, template_data_dir).prepare_primary()
    embedded_runtime.start(spec).kill()
    pid_file = spec.data / "postmaster.pid"
    _, *rest = pid_file.read_text().splitlines()
    pid_file.write_text("\n".join([str(unrelated_pid), *rest]) + "\n")
    embedded_runtime.start(spec).kill()
    embedded_runtime.remove_tree(root)


@pytest.mark.parametrize("frozen", [False, True])
def test_other_server_on_a_data_directory_is_killed_if_it_cannot_stop(tmp_path: Path, frozen: bool) -> None:
    with idle_process("postgres", "-D", str(tmp_path), setup="trap '' INT") as server:
        if frozen:
            processes.freeze(psutil.Process(server.pid))
        assert processes.stop_servers_on(tmp_path, 3600.0 if frozen else 0.0) is True
        assert server.wait(60) == -signal.SIGKILL


def test_wait_without_pidfd_leaves_the_exit_code_to_the_parent(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("os.pidfd_open", raising=False)
    with idle_process("postgres", setup="echo; read -t 0.2; exit 3") as server:
        assert processes.wait_for_exit(psutil.Process(server.pid), 60.0)
        assert server.wait(60) == 3


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has pidfd_open")
def test_python_without_pidfd_open_waits_without_polling(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("os.pidfd_open", raising=False)
    polls = []
    monkeypatch.setattr(processes, "is_alive", lambda process: polls.append(process) or True)
    with idle_process("server") as child:
        process = psutil.Process(child.pid)
        assert processes.wait_for_exit(process, 0.05) is False
    assert processes.wait_for_exit(process, 60.0) is True
    assert len(polls) == 1


def test_only_backends_left_in_the_data_directory_are_killed(tmp_path: Path) -> None:
    (data := tmp_path / "data").mkdir()
    with (
        idle_process("postgres: walwriter", cwd=data) as backend,
        idle_process("postgres: walwriter", cwd=tmp_path) as neighbor,
        idle_process("less", "postgresql.conf", cwd=data) as pager,
    ):
        assert processes.stop_servers_on(data) is False
        assert (backend.wait(60), neighbor.poll(), pager.poll()) == (-signal.SIGKILL, None, None)


@pytest.mark.parametrize(
    ("owner_suffix", "program", "below", "is_orphan"),
    [
        ("0", "bin/initdb", ".", True),
        ("", "bin/initdb", ".", False),
        ("0", "bin/a/initdb", ".", False),
        ("0", "bin/initdb", "other", False),
    ],
    ids=["dead owner", "live owner", "other program", "other folder"],
)
def test_tool_is_an_orphan_if_its_owner_has_died(
    tmp_path: Path, owner_suffix: str, program: str, below: str, is_orphan: bool
) -> None:
    owner = processes.current_owner_id() + owner_suffix
    with idle_process(str(tmp_path / program), cwd=tmp_path, env={"OWNER": owner}) as tool:
        orphans = processes.find_orphaned_tools(tmp_path / below, tmp_path / "bin", "OWNER")
        assert [orphan.pid for orphan in orphans] == [tool.pid] * is_orphan


@pytest.mark.parametrize("error", [psutil.AccessDenied(), PermissionError()])
def test_processes_that_cannot_be_inspected_are_passed_over(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, error: Exception
) -> None:
    def refuse(_: psutil.Process) -> None:
        raise error

    with (
        idle_process(str(tmp_path / "initdb"), cwd=tmp_path),
        idle_process("postgres: idle", cwd=tmp_path) as backend,
    ):
        for method in ("environ", "cwd", "cmdline"):
            monkeypatch.setattr(psutil.Process, method, refuse)
        assert processes.find_orphaned_tools(tmp_path, tmp_path, "OWNER") == []
        assert processes.read_command_line(psutil.Process(backend.pid)) == []
        assert (processes.stop_servers_on(tmp_path), backend.poll()) == (False, None)


def test_exit_is_awaited_by_polling_without_pidfd(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_):
        # psutil remembers that the call exists, and would pass ENOSYS on.
        raise OSError(errno.EMFILE, "Too many open files")

    monkeypatch.setattr(os, "pidfd_open", refuse, raising=False)
    with idle_process("server") as child:
        process = psutil.Process(child.pid)
        assert processes.wait_for_exit(process, 0.01) is False
        child.stdin.close()
        assert processes.wait_for_exit(process, 60.0) is True


def test_command_lines_are_found_without_proc(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with idle_process("server", str(tmp_path)) as child, monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        matches = {
            pid: (command[0], command[-1]) for pid, command in processes.scan_command_lines(str(tmp_path))
        }
    assert matches == {child.pid: ("server", str(tmp_path))}


@pytest.mark.parametrize(
    ("command", "data", "name"),
    [
        ("/opt/postgres -D /data -c cluster_name=a=b", "/data", "a=b"),
        ("postgres -c port=1 -x cluster_name=a -D /data", "/data", None),
        ("postgres -D", None, None),
        ("postgres --version", None, None),
        ("/postgres/initdb -D /data", None, None),
        ("", None, None),
    ],
)
def test_data_directory_and_settings_are_read_from_a_command_line(
    command: str, data: str | None, name: str | None
) -> None:
    words = command.split()
    assert (processes.parse_data_directory(words), processes.parse_setting(words, "cluster_name")) == (
        data,
        name,
    )
