"""Finds, waits for, signals and ends the processes of a PostgreSQL server.

A server is identified by its data directory, not by a process id: its main process has `-D DATA` on its
command line, and its id in `DATA/postmaster.pid`. Both outlive the region that started it, and a later
process with the same id can't be mistaken for it.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import itertools
import os
import re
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

from aurora_lab.emulator.runtime.base import Program, ProgramSpec, ServerSpec
from aurora_lab.emulator.runtime.patience import wait_until

PROC = Path("/proc")
_ENDED = {psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD}
"""The states of a process that has ended and is not reaped yet."""
CommandLine = tuple[int, list[str]]
"""A process id, and the process's program and arguments."""
_SETTLE_SECONDS = 5.0
"""The longest wait for processes after SIGKILL; the kernel needs milliseconds."""


@dataclass(frozen=True, slots=True)
class PidFile:
    """The content of `postmaster.pid`."""

    pid: int
    port: int
    status: str
    """`starting`, `ready`, `standby` (up, but not consistent yet), `stopping`, or empty."""
    segment: int | None = None
    """The identifier of its System V shared memory."""


def read_pid_file(data: Path) -> PidFile | None:
    """Read `postmaster.pid`; None if it is missing or half written."""
    try:
        lines = (data / "postmaster.pid").read_text(errors="replace").splitlines()
        return PidFile(
            pid=abs(int(lines[0])),
            port=int(lines[3]),
            status=lines[7].strip() if len(lines) > 7 else "",
            segment=int(lines[6].split()[1]) if len(lines) > 6 and lines[6].strip() else None,
        )
    except (OSError, ValueError, IndexError):
        return None


def resolved(spec: ServerSpec) -> ServerSpec:
    """The spec without symbolic links in its paths, by which a server is recognized."""
    return replace(spec, root=spec.root.resolve(), data=spec.data.resolve())


def alive(process: psutil.Process) -> bool:
    """Whether the process runs or is stopped; one that only waits to be reaped isn't alive."""
    state, started = _state(process.pid)
    if started and _known.get(process) == started:
        return state not in "ZXx"
    try:
        # If the process is still the same now, the state that was read before is its own, too.
        living = process.is_running() and process.status() not in _ENDED
    except psutil.NoSuchProcess:
        return False
    if living and started:
        _known[process] = started
    return living


_known: WeakKeyDictionary[psutil.Process, str] = WeakKeyDictionary()
"""Processes' start times from /proc: psutil takes twenty times as long to detect a reused id."""


def _state(pid: int) -> tuple[str, str]:
    """A process's state, as one letter, and start time; empty without /proc, or such a process."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:  # noqa: PTH123
            fields = file.read().rpartition(b")")[2].split()
        return fields[0].decode(), fields[19].decode()
    except (OSError, IndexError):
        return "", ""


def data_argument(command: list[str]) -> str | None:
    """The data directory on the command line of a server's main process; None for any other process."""
    if command[:1] == ["/bin/sh"]:  # earlier releases' `postgres`: a script that chooses a server
        command = command[1:]
    if not command or command[0].rpartition("/")[2] != "postgres" or "-D" not in command[1:]:
        return None
    at = command.index("-D", 1) + 1
    return command[at] if at < len(command) else None


def setting_argument(command: list[str], name: str) -> str | None:
    """The value of `-c name=value` on a command line."""
    prefix = f"{name}="
    for option, value in itertools.pairwise(command):
        if option == "-c" and value.startswith(prefix):
            return value[len(prefix) :]
    return None


def command_line(process: psutil.Process) -> list[str]:
    """The command line; empty if the process is gone or another user's."""
    try:
        return process.cmdline()
    except (psutil.Error, OSError):
        return []


def main_process(data: Path) -> psutil.Process | None:
    """The living main process of the server on `data`, or None."""
    found = read_pid_file(data)
    if found is None:
        return None
    try:
        process = psutil.Process(found.pid)
    except psutil.Error:
        return None
    if data_argument(command_line(process)) != str(data) or not alive(process):
        return None
    return process


def main_processes(
    below: Path, listed: Iterable[CommandLine] | None = None
) -> Iterator[tuple[psutil.Process, Path]]:
    """The main process and the data directory of each server on files below `below`.

    Includes visible servers in containers. `listed`: command lines that were just read.
    """
    for pid, command in command_lines("postgres") if listed is None else listed:
        argument = data_argument(command)
        if argument and Path(argument).is_relative_to(below):
            with contextlib.suppress(psutil.Error):
                process = psutil.Process(pid)
                if alive(process):
                    yield process, Path(argument)


def command_lines(word: str = "") -> Iterator[CommandLine]:
    """The process id and command line of every process whose command line contains `word`.

    Read directly from /proc if possible: clusters often look for their servers, among hundreds of processes.
    """
    if sys.platform != "linux":
        for process in psutil.process_iter():
            command = command_line(process)
            if word in "\0".join(command):
                yield process.pid, command
        return
    wanted = word.encode()
    for folder in os.scandir(PROC):
        if folder.name.isdigit():
            try:
                line = _whole(f"{folder.path}/cmdline")
            except OSError:
                continue
            if wanted in line:
                yield int(folder.name), line.decode("utf-8", "surrogateescape").rstrip("\0").split("\0")


def _whole(path: str) -> bytes:
    """The content of a file in /proc. Python's file objects would take a third longer."""
    file = os.open(path, os.O_RDONLY)
    try:
        return b"".join(iter(lambda: os.read(file, 1 << 14), b""))
    finally:
        os.close(file)


def owner_mark() -> str:
    """Identifies this process among all that this machine runs until it restarts."""
    return f"{_namespace()}:{os.getpid()}:{_started(os.getpid())}"


def owner_lives(mark: str) -> bool:
    """Whether the process with this mark is alive. One in another namespace is assumed to be."""
    namespace, _, rest = mark.partition(":")
    pid, _, started = rest.partition(":")
    return namespace != _namespace() or (pid.isdigit() and _started(int(pid)) == started)


def _namespace() -> str:
    """This process's namespace for process ids."""
    try:
        return str((PROC / "self" / "ns" / "pid").stat().st_ino)
    except OSError:
        return ""


def _started(pid: int) -> str:
    """A process's start time; with /proc, in clock ticks since boot, because the clock may be changed.

    Empty once it has ended, even if nobody has waited for that.
    """
    state, found = _state(pid)
    if found:
        return "" if state in "ZXx" else found
    with contextlib.suppress(psutil.Error):
        process = psutil.Process(pid)
        if alive(process):
            # On macOS, `create_time` adds how far the clock was set since psutil was imported, so two processes
            # disagree about it. The time by which psutil itself identifies a process is the kernel's, unchanged.
            _, started = getattr(process, "_ident", None) or (pid, process.create_time())
            return str(started)
    return ""


def left_tools(below: Path, folder: Path, variable: str) -> list[psutil.Process]:
    """Programs of `folder` that work below `below`, and whose owner, named in their environment, is gone."""
    found = []
    for pid, command in command_lines(str(folder)):
        if Path("".join(command[:1])).parent == folder:
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                owner = process.environ().get(variable)
                if Path(process.cwd()).is_relative_to(below) and owner and not owner_lives(owner):
                    found.append(process)
    return found


def family(main: psutil.Process) -> list[psutil.Process]:
    """The process, followed by all its descendants."""
    try:
        return [main, *main.children(recursive=True)]
    except psutil.NoSuchProcess:
        return []


def worker_ids(main: psutil.Process) -> list[int]:
    """The ids of a server's main process and its children, for measuring: fast, but some may be missing."""
    try:
        with open(f"/proc/{main.pid}/task/{main.pid}/children", encoding="ascii") as file:  # noqa: PTH123
            return [main.pid, *map(int, file.read().split())]
    except OSError:  # a kernel without this list, or another system
        return [process.pid for process in family(main)]


def workers(main: psutil.Process) -> list[psutil.Process]:
    """The processes of `worker_ids`."""
    found = [main]
    for pid in worker_ids(main)[1:]:
        with contextlib.suppress(psutil.Error):
            found.append(psutil.Process(pid))
    return found


def wait_gone(process: psutil.Process, seconds: float) -> bool:
    """Wait until the process has ended (reaped or not), without polling if the system allows it."""
    deadline = time.monotonic() + seconds
    if hasattr(os, "pidfd_open"):
        try:
            descriptor = os.pidfd_open(process.pid)
        except ProcessLookupError:
            return True
        except OSError:  # a sandbox, or too many open files: poll below
            pass
        else:
            try:
                if not alive(process):
                    return True
                poll = select.poll()
                poll.register(descriptor, select.POLLIN)
                return bool(poll.poll(max(0.0, seconds) * 1000))
            finally:
                os.close(descriptor)
    while alive(process):
        left = deadline - time.monotonic()
        if left <= 0:
            return False
        with contextlib.suppress(psutil.TimeoutExpired):
            process.wait(min(left, 0.1))
    return True


def send(processes: Iterable[psutil.Process], number: signal.Signals) -> bool:
    """Send a signal to the processes that are still alive. Returns whether that was allowed."""
    allowed = True
    for process in processes:
        try:
            process.send_signal(number)
        except psutil.NoSuchProcess:
            continue
        except psutil.AccessDenied:
            allowed = False
    return allowed


def freeze(main: psutil.Process) -> list[psutil.Process]:
    """Stop the process and all its descendants; returns them when they have stopped.

    The main process is stopped first, so that it starts no more children. The search for others is repeated
    until it finds none, because a backend may have been about to fork an archive or restore command.
    """
    stopped: dict[int, psutil.Process] = {}
    new = workers(main)  # Nearly always complete, in a tenth of `family`'s time.
    while new:
        send(new, signal.SIGSTOP)
        _await_standing(new)
        stopped.update((process.pid, process) for process in new)
        new = [process for process in family(main) if process.pid not in stopped]
    return list(stopped.values())


def _await_standing(processes: Sequence[psutil.Process]) -> None:
    """Wait until the processes have stopped or ended: on a loaded machine, a signal takes effect later."""
    wait_until(lambda: all(frozen(each) or not alive(each) for each in processes), _SETTLE_SECONDS, 0.001)


def thaw(main: psutil.Process) -> None:
    """Let frozen processes continue, children first: the main process must not take them for dead."""
    near = workers(main)
    # Finding grandchildren takes a look at every process of the machine, and a failover thaws each reader.
    send(reversed(family(main) if any(map(frozen, near)) else near), signal.SIGCONT)


def frozen(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_STOPPED
    except psutil.NoSuchProcess:
        return False


def kill(main: psutil.Process, data: Path) -> None:
    """End a server's processes at once; returns when none is left.

    Also ends processes that another killed main process left: a frozen one can't notice that, and would keep
    the next server from starting.
    """
    doomed = freeze(main)
    known = {process.pid for process in doomed}
    doomed += [process for process in _servers_in(data) if process.pid not in known]
    said = read_pid_file(data)
    # The main process last: a server is found by it, if this process is killed in between.
    send(reversed(doomed), signal.SIGKILL)
    deadline = time.monotonic() + _SETTLE_SECONDS
    for process in doomed:
        wait_gone(process, max(0.0, deadline - time.monotonic()))
    if said is not None and said.pid == main.pid:
        _free(said.segment)


def end_servers_on(data: Path, seconds: float = 30.0) -> bool:
    """End all processes on `data`, because two servers would ruin it. Returns whether there was a server.

    A server of the other runtime is stopped cleanly: PostgreSQL's own lock doesn't work across a container's
    border, so a second server would start. Processes that a killed main process left are killed.
    """
    listed = list(command_lines("postgres"))
    mains = [main for main, _ in main_processes(data, listed)]
    for main in mains:
        send([main], signal.SIGINT)
        if frozen(main) or not wait_gone(main, seconds):
            kill(main, data)
    orphans = _servers_in(data, None if mains else listed)
    send(orphans, signal.SIGKILL)
    for process in orphans:
        wait_gone(process, _SETTLE_SECONDS)
    return bool(mains)


def _servers_in(data: Path, listed: Iterable[CommandLine] | None = None) -> list[psutil.Process]:
    """Server processes that work in `data`, which each server makes its current directory when it starts.

    The main process's children are named `postgres: …`.
    """
    found = []
    for pid, command in command_lines("postgres") if listed is None else listed:
        if "".join(command[:1]).startswith("postgres: ") or data_argument(command) == str(data):
            with contextlib.suppress(psutil.Error, OSError):
                process = psutil.Process(pid)
                if process.cwd() == str(data):
                    found.append(process)
    return found


def _free(segment: int | None) -> None:
    """Free a killed server's System V segment, because nothing else would after its files are removed.

    The segment has 56 bytes, by which a server notices another one on its files, but a system has few of them
    (macOS: 32). All other shared memory disappears with its processes, or is in the data directory.
    """
    if segment is not None:
        ctypes.CDLL(None).shmctl(segment, 0, None)  # IPC_RMID; one that is gone already does no harm


# Measures the CPU time and memory of processes.

_FIELD = re.compile(r"^(Pss|RssAnon|RssFile|RssShmem):\s+(\d+) kB", re.MULTILINE)


def cpu_seconds(pids: Iterable[int]) -> float:
    """Seconds of CPU that the processes have used; on Linux, including their children that have ended."""
    if sys.platform != "linux":
        total = 0.0
        for pid in pids:
            with contextlib.suppress(psutil.Error):
                used = psutil.Process(pid).cpu_times()
                total += used.user + used.system
        return total
    return sum(map(_ticks, pids)) / os.sysconf("SC_CLK_TCK")


def _ticks(pid: int) -> int:
    """The user and system time of a process and its ended children; 0 if it has ended itself."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:  # noqa: PTH123
            return sum(map(int, file.read().rpartition(b")")[2].split()[11:15]))
    except (OSError, ValueError):
        return 0


Shares = dict[int, tuple[bytes, int]]
"""By process id: its resident memory when its share was last measured, and that share."""


def memory(pids: Iterable[int], known: Shares | None = None) -> int:
    """Bytes of memory that the processes take together.

    The sum of their proportional shares (PSS) if the system allows reading them. Otherwise each process's
    private memory, plus the largest shared part of any; on macOS, the sum of their resident memory.

    Linux goes through all pages to add up a share. Frequent callers pass `known`, which keeps the shares of
    processes whose resident memory hasn't changed.
    """
    proportional = 0
    private = 0
    shared = 0
    before: Shares = dict(known) if known else {}
    if known is not None:
        known.clear()
    for pid in pids:
        folder = PROC / str(pid)
        try:
            resident = _resident(folder)
            share = before.get(pid, (b"", 0))
            if not resident or share[0] != resident:
                share = resident, _fields(folder / "smaps_rollup").get("Pss", 0)
            if known is not None:
                known[pid] = share
            proportional += share[1]
            continue
        except ProcessLookupError:
            continue
        except OSError:
            pass
        try:
            status = _fields(folder / "status")
            private += status.get("RssAnon", 0)
            shared = max(shared, status.get("RssFile", 0) + status.get("RssShmem", 0))
        except OSError:
            with contextlib.suppress(psutil.Error):
                private += psutil.Process(pid).memory_info().rss
    return proportional + private + shared


def _resident(folder: Path) -> bytes:
    """The numbers of a process's resident and shared pages."""
    return b" ".join((folder / "statm").read_bytes().split()[1:3])


def _fields(path: Path) -> dict[str, int]:
    """The memory fields of a file under /proc, in bytes."""
    return {name: int(size) * 1024 for name, size in _FIELD.findall(path.read_text())}


# Programs as processes of this machine: recognized by the folder on their command line, and sent signals.

PROGRAMS = frozenset({"pg_receivewal"})
"""The tools that run until they are ended."""
_IN_ALL = "pg_"
"""Part of each of their command lines."""
_KILL_SECONDS = 5.0


class LocalProgram:
    """A program whose process is visible, in a container or not. `base.Program` describes its methods."""

    def __init__(self, folder: Path, process: psutil.Process) -> None:
        self.folder = folder
        self._process = process

    def running(self) -> bool:
        return alive(self._process)

    def kill(self) -> None:
        send([self._process], signal.SIGKILL)
        wait_gone(self._process, _KILL_SECONDS)

    def freeze(self) -> None:
        freeze(self._process)

    def thaw(self) -> None:
        thaw(self._process)

    def memory(self) -> int:
        return memory([self._process.pid])


def arguments(spec: ProgramSpec) -> list[str]:
    """The program's arguments, its folder first."""
    return ["-D", str(spec.folder), *spec.command[1:]]


def folder_argument(command: Sequence[str]) -> Path | None:
    """The folder on the command line of a program; None for any other process."""
    if len(command) < 3 or command[0].rpartition("/")[2] not in PROGRAMS or command[1] != "-D":
        return None
    return Path(command[2])


def local_programs(below: Path) -> dict[Path, Program]:
    """The visible running programs with folders below `below`, by folder."""
    found: dict[Path, Program] = {}
    for pid, command in command_lines(_IN_ALL):
        folder = folder_argument(command)
        if folder is not None and folder.is_relative_to(below):
            with contextlib.suppress(psutil.Error):
                program = LocalProgram(folder, psutil.Process(pid))
                if program.running():
                    found[folder] = program
    return found


# Identifies the machine's present boot.

LINUX = Path("/proc/sys/kernel/random/boot_id")


@functools.cache
def boot_id() -> str:
    """A text that changes with each start of the machine; empty if this system has none.

    The time of the start would not do, because it moves when the clock is set.
    """
    try:
        if sys.platform == "darwin":
            command = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
            return subprocess.run(
                command, capture_output=True, text=True, timeout=5, check=True
            ).stdout.strip()
        return LINUX.read_text(encoding="ascii").strip()
    except (OSError, subprocess.SubprocessError):
        return ""
