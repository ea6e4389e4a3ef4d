"""Finds, waits for, signals and kills server processes, and identifies processes and boots.

A server is identified by its data directory. Its main process has `-D DATA` on the command line, and its id in
`DATA/postmaster.pid`. Both outlive the region that started the server, and together they keep a later process that
reuses the id from being mistaken for the server.
"""

import contextlib
import ctypes
import functools
import itertools
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from weakref import WeakKeyDictionary

import psutil

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.runtime import sysv_ipc
from aurora_lab.emulator.runtime.base import ServerSpec

PROC = Path("/proc")
SYS_PIDFD_OPEN = 434
"""The same number on x86-64 and ARM."""
_EXITED_STATES = {psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD}
"""The states of a process that has exited but isn't reaped yet."""
CommandLine = tuple[int, list[str]]
"""A process id, and that process's command line."""
_SIGNAL_WAIT_SECONDS = 5.0
"""The longest wait for SIGKILL or SIGSTOP to take effect. The kernel normally needs milliseconds."""

LINUX_BOOT_ID_FILE = Path("/proc/sys/kernel/random/boot_id")


@dataclass(frozen=True, slots=True)
class PidFile:
    """The content of `postmaster.pid`."""

    pid: int
    port: int
    status: str
    """`starting`, `ready`, `standby` (up, but not consistent yet), `stopping`, or empty."""


def read_pid_file(data: Path) -> PidFile | None:
    """Parse `postmaster.pid`. Return None if it is missing or partly written."""
    try:
        lines = (data / "postmaster.pid").read_text(errors="replace").splitlines()
        return PidFile(
            pid=abs(int(lines[0])),
            port=int(lines[3]),
            status=lines[7].strip() if len(lines) > 7 else "",
        )
    except OSError, ValueError, IndexError:
        return None


def resolve_spec_paths(spec: ServerSpec) -> ServerSpec:
    """Return the spec with symbolic links resolved, because servers are identified by their paths."""
    return replace(spec, root=spec.root.resolve(), data=spec.data.resolve())


def is_alive(process: psutil.Process) -> bool:
    """Whether any thread of the process is running or stopped. A zombie isn't alive."""
    has_exited, start_time = _read_state_and_start_time(process.pid)
    if start_time and _start_times.get(process) == start_time:
        return not has_exited
    try:
        # If the id hasn't been reused by now, the state that was read above belongs to this process too.
        alive = process.is_running() and not (
            has_exited if start_time else process.status() in _EXITED_STATES
        )
    except psutil.NoSuchProcess:
        return False
    if alive and start_time:
        _start_times[process] = start_time
    return alive


_start_times: WeakKeyDictionary[psutil.Process, str] = WeakKeyDictionary()
"""Cached start times from /proc. psutil takes twenty times as long to detect a reused id."""


def _read_state_and_start_time(pid: int) -> tuple[bool, str]:
    """Return whether a process has exited, and its start time, which is empty without /proc or without the process."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:  # noqa: PTH123
            fields = file.read().rpartition(b")")[2].split()
        # The state is only the main thread's. Sockets and locks stay open until the last thread has exited.
        return fields[0] in b"ZXx" and int(fields[17]) <= 1, fields[19].decode()
    except OSError, IndexError:
        return False, ""


def parse_data_directory(command: list[str]) -> str | None:
    """Return the `-D` argument of a server's main process, or None for any other command line."""
    if not command or command[0].rpartition("/")[2] != "postgres" or "-D" not in command[1:]:
        return None
    index = command.index("-D", 1) + 1
    return command[index] if index < len(command) else None


def parse_setting(command: list[str], name: str) -> str | None:
    """Return the value of `-c name=value` on a command line."""
    prefix = f"{name}="
    for option, value in itertools.pairwise(command):
        if option == "-c" and value.startswith(prefix):
            return value[len(prefix) :]
    return None


def read_command_line(process: psutil.Process) -> list[str]:
    """Return the command line, or an empty list if the process has exited or belongs to another user."""
    try:
        return process.cmdline()
    except psutil.Error, OSError:
        return []


def find_postmaster(data: Path) -> psutil.Process | None:
    """Return the live main process of the server on the data directory `data`."""
    pid_file = read_pid_file(data)
    if pid_file is None:
        return None
    try:
        process = psutil.Process(pid_file.pid)
    except psutil.Error:
        return None
    if parse_data_directory(read_command_line(process)) != str(data) or not is_alive(process):
        return None
    return process


def find_postmasters(
    below: Path, commands: Iterable[CommandLine] | None = None
) -> Iterator[tuple[psutil.Process, Path]]:
    """Yield the main process and data directory of each server under the folder `below`.

    This includes visible servers in containers. Pass `commands` to reuse command lines that were just read.
    """
    for pid, command in scan_command_lines("postgres") if commands is None else commands:
        argument = parse_data_directory(command)
        if argument and Path(argument).is_relative_to(below):
            with contextlib.suppress(psutil.Error):
                process = psutil.Process(pid)
                if is_alive(process):
                    yield process, Path(argument)


def all_processes() -> Iterator[psutil.Process]:
    """Yield every process. `psutil.process_iter` won't do: after an id is reused, its cache has the dead process."""
    for pid in psutil.pids():
        with contextlib.suppress(psutil.NoSuchProcess):
            yield psutil.Process(pid)


def scan_command_lines(substring: str = "") -> Iterator[CommandLine]:
    """Yield the id and command line of every process whose command line contains `substring`.

    This reads /proc directly if possible, because clusters often search hundreds of processes for their servers.
    """
    if sys.platform != "linux":
        for process in all_processes():
            command = read_command_line(process)
            if substring in "\0".join(command):
                yield process.pid, command
        return
    needle = substring.encode()
    with os.scandir(PROC) as folders:
        for folder in folders:
            if folder.name.isdigit():
                try:
                    line = _read_proc_file(f"{folder.path}/cmdline")
                except OSError:
                    continue
                if needle in line:
                    yield int(folder.name), line.decode("utf-8", "surrogateescape").rstrip("\0").split("\0")


def _read_proc_file(path: str) -> bytes:
    """Read with system calls, because Python's file objects take a third longer."""
    file = os.open(path, os.O_RDONLY)
    try:
        return b"".join(iter(lambda: os.read(file, 1 << 14), b""))
    finally:
        os.close(file)


def current_owner_id() -> str:
    """Return an id for this process that is unique until the machine restarts."""
    return f"{_pid_namespace()}:{os.getpid()}:{_start_time(os.getpid())}"


def is_owner_alive(owner_id: str) -> bool:
    """Whether the process with this owner id is alive. A process in another PID namespace is assumed to be alive."""
    namespace, _, rest = owner_id.partition(":")
    pid, _, start_time = rest.partition(":")
    return namespace != _pid_namespace() or (pid.isdigit() and _start_time(int(pid)) == start_time)


def _pid_namespace() -> str:
    try:
        return str((PROC / "self" / "ns" / "pid").stat().st_ino)
    except OSError:
        return ""


def _start_time(pid: int) -> str:
    """Return a process's start time, or an empty string if it has exited, even if it isn't reaped yet.

    With /proc, the time is in clock ticks since boot, so it isn't affected when the clock is set.
    """
    has_exited, ticks = _read_state_and_start_time(pid)
    if ticks:
        return "" if has_exited else ticks
    with contextlib.suppress(psutil.Error):
        process = psutil.Process(pid)
        if is_alive(process):
            # On macOS, `create_time` includes clock changes since psutil was imported, so two processes can disagree
            # about it. `_ident` has the kernel's unadjusted time.
            _, start_time = getattr(process, "_ident", None) or (pid, process.create_time())
            return str(start_time)
    return ""


def find_orphaned_tools(below: Path, bin_folder: Path, owner_variable: str) -> list[psutil.Process]:
    """Return the processes from `bin_folder` that work under `below` and whose owner has died."""
    orphans = []
    for pid, command in scan_command_lines(str(bin_folder)):
        if Path("".join(command[:1])).parent == bin_folder:
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                owner = process.environ().get(owner_variable)
                if Path(process.cwd()).is_relative_to(below) and owner and not is_owner_alive(owner):
                    orphans.append(process)
    return orphans


def process_tree(main: psutil.Process) -> list[psutil.Process]:
    """Return the process, followed by all its descendants."""
    try:
        return [main, *main.children(recursive=True)]
    except psutil.NoSuchProcess:
        return []


def server_pids(main: psutil.Process) -> list[int]:
    """Return the ids of a server's main process and its children. Fast enough for metrics, but may miss some."""
    try:
        with open(f"/proc/{main.pid}/task/{main.pid}/children", encoding="ascii") as file:  # noqa: PTH123
            return [main.pid, *map(int, file.read().split())]
    except OSError:  # the kernel lacks this file, or this isn't Linux
        return [process.pid for process in process_tree(main)]


def server_processes(main: psutil.Process) -> list[psutil.Process]:
    """Like `server_pids`, but return process objects."""
    members = [main]
    for pid in server_pids(main)[1:]:
        with contextlib.suppress(psutil.Error):
            members.append(psutil.Process(pid))
    return members


def _pidfd_open(pid: int) -> int:
    """Like `os.pidfd_open`, which a Python lacks if it was built with old kernel headers, as conda-forge's is."""
    descriptor: int = sysv_ipc.LIBC.syscall(SYS_PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), "pidfd_open failed")
    return descriptor


def wait_for_exit(process: psutil.Process, seconds: float) -> bool:
    """Return whether the process exits within `seconds`, reaped or not. Avoids polling where possible."""
    deadline = time.monotonic() + seconds
    if sys.platform == "linux":
        try:
            descriptor = getattr(os, "pidfd_open", _pidfd_open)(process.pid)
        except ProcessLookupError:
            return True
        except OSError:  # a sandbox, or too many open files: poll below
            pass
        else:
            try:
                if not is_alive(process):
                    return True
                poll = select.poll()
                poll.register(descriptor, select.POLLIN)
                return bool(poll.poll(max(0.0, seconds) * 1000))
            finally:
                os.close(descriptor)
    # psutil's `wait` would reap a child, and its Popen would then report the exit code 0.
    delay = 0.001
    while is_alive(process):
        remaining = deadline - time.monotonic()
        if remaining <= 0:
            return False
        time.sleep(min(remaining, delay))
        delay = min(2 * delay, 0.1)
    return True


def send_signal(processes: Iterable[psutil.Process], signum: signal.Signals) -> bool:
    """Signal the processes that are still alive. Return False if permission was denied for any of them."""
    allowed = True
    for process in processes:
        try:
            process.send_signal(signum)
        except psutil.NoSuchProcess:
            continue
        except psutil.AccessDenied:
            allowed = False
    return allowed


def freeze(main: psutil.Process) -> list[psutil.Process]:
    """Suspend the process and all its descendants with SIGSTOP, and return them once they have stopped.

    The main process is stopped first, so that it forks no more children. The search is repeated until it finds no new
    process, because a backend may have been about to fork an archive or restore command.
    """
    stopped: dict[int, psutil.Process] = {}
    pending = server_processes(main)  # nearly always complete, and ten times faster than `process_tree`
    while pending:
        send_signal(pending, signal.SIGSTOP)
        _wait_until_stopped(pending)
        stopped.update((process.pid, process) for process in pending)
        pending = [process for process in process_tree(main) if process.pid not in stopped]
    return list(stopped.values())


def _wait_until_stopped(processes: Sequence[psutil.Process]) -> None:
    """Wait until the processes have stopped or exited. On a loaded machine, a signal takes effect late."""
    wait_until(
        lambda: all(is_frozen(process) or not is_alive(process) for process in processes),
        _SIGNAL_WAIT_SECONDS,
        0.001,
    )


def thaw(main: psutil.Process) -> None:
    """Resume frozen processes, children first, so that the main process doesn't consider them dead."""
    members = server_processes(main)
    # Look for grandchildren only if something is frozen. The search scans every process on the machine, and a
    # failover calls this for each reader.
    send_signal(reversed(process_tree(main) if any(map(is_frozen, members)) else members), signal.SIGCONT)


def is_frozen(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_STOPPED
    except psutil.NoSuchProcess:
        return False


def kill_server(main: psutil.Process, data: Path) -> None:
    """Kill a server's processes, wait until all have exited, and free its System V objects.

    Also kill backends that an earlier main process left behind. A frozen backend can't notice that its parent has
    died, and would keep the next server from starting.
    """
    targets = freeze(main)
    target_pids = {process.pid for process in targets}
    targets += [process for process in _find_processes_in(data) if process.pid not in target_pids]
    creator = sysv_ipc.record_server(main.pid, data)  # pg_upgrade may have started it
    # Kill the main process last, so that the server can still be found if this process dies midway.
    send_signal(reversed(targets), signal.SIGKILL)
    deadline = time.monotonic() + _SIGNAL_WAIT_SECONDS
    for process in targets:
        wait_for_exit(process, max(0.0, deadline - time.monotonic()))
    sysv_ipc.free_exited_servers(creator)


def stop_servers_on(data: Path, seconds: float = 30.0) -> bool:
    """Stop all processes on `data`, because a second server would corrupt it. Return whether a server ran.

    A server of the other runtime is shut down cleanly. PostgreSQL's lock file doesn't work across a container
    boundary, so it wouldn't prevent a second server. Orphaned backends are killed.
    """
    commands = list(scan_command_lines("postgres"))
    postmasters = [main for main, _ in find_postmasters(data, commands)]
    for main in postmasters:
        send_signal([main], signal.SIGINT)
        if is_frozen(main) or not wait_for_exit(main, seconds):
            kill_server(main, data)
    orphans = _find_processes_in(data, None if postmasters else commands)
    send_signal(orphans, signal.SIGKILL)
    for process in orphans:
        wait_for_exit(process, _SIGNAL_WAIT_SECONDS)
    free_ipc_objects(data)
    return bool(postmasters)


def free_ipc_objects(data: Path) -> None:
    """Free the System V objects of exited servers, including the one that left its pid file in `data`."""
    pid_file = read_pid_file(data)
    sysv_ipc.free_exited_servers(sysv_ipc.record_server(pid_file.pid, data) if pid_file else None)


def _find_processes_in(data: Path, commands: Iterable[CommandLine] | None = None) -> list[psutil.Process]:
    """Return the server processes whose working directory is `data`, which every server enters at startup."""
    matches = []
    for pid, command in scan_command_lines("postgres") if commands is None else commands:
        if "".join(command[:1]).startswith("postgres: ") or parse_data_directory(command) == str(data):
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                if process.cwd() == str(data):
                    matches.append(process)
    return matches


@functools.cache
def boot_id() -> str:
    """Return a string that changes with each boot, or an empty string if the system has none.

    The boot time wouldn't work, because it shifts when the clock is set.
    """
    try:
        if sys.platform == "darwin":
            command = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
            return subprocess.run(
                command, capture_output=True, text=True, timeout=5, check=True
            ).stdout.strip()
        return LINUX_BOOT_ID_FILE.read_text(encoding="ascii").strip()
    except OSError, subprocess.SubprocessError:
        return ""
