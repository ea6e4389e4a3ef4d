"""The sandbox's supervisor: runs one command with resource limits and reduced privileges.

The grader starts this file by its path (`python -I supervisor.py keep SPEC`). Except at the level `landlock`, it uses
only the standard library, because code that runs as root should be short. It has two modes:

    keep SPEC     Supervise from outside the sandbox. Kill all descendants when standard input closes, when the
                  command exits, or when the processes together exceed a limit.
    inside SPEC   Be the init process of a container, or of the namespaces that keep mode created. Open the
                  region's listeners (the grader serves them from outside), start the command and enforce the limits.

Exit codes 120 to 122 mean that the memory, process or file limit was exceeded. 128 + N means death by signal N.
"""

import contextlib
import ctypes
import fcntl
import json
import os
import resource
import select
import signal
import socket
import struct
import sys
import time
from collections.abc import Callable
from typing import Any
lazy from subprocess import DEVNULL, PIPE, Popen

lazy from aurora_lab.grader.sandbox.landlock import KernelConfinement

Spec = dict[str, Any]
EntryPoint = Callable[[Spec], int]

EXIT_MEMORY_LIMIT = 120
EXIT_PROCESS_LIMIT = 121
EXIT_FILE_LIMIT = 122
EXIT_SETUP_FAILED = 126
POLL_SECONDS = 0.2
FILE_SCAN_SECONDS = 1.0
KILL_TIMEOUT_SECONDS = 5.0
MAX_FILE_DESCRIPTORS = 1 << 16
PR_SET_PDEATHSIG = 1
PR_SET_DUMPABLE = 4
PR_SET_NO_NEW_PRIVS = 38
PR_SET_CHILD_SUBREAPER = 36
CLONE_NEWNS = 0x20000
CLONE_NEWUTS = 0x4000000
CLONE_NEWIPC = 0x8000000
CLONE_NEWPID = 0x20000000
CLONE_NEWNET = 0x40000000
MS_RDONLY = 1
MS_NOSUID = 2
MS_NODEV = 4
MS_REMOUNT = 32
MS_BIND = 4096
MS_REC = 16384
MS_PRIVATE = 1 << 18
MNT_DETACH = 2
SIOCGIFFLAGS = 0x8913
SIOCSIFFLAGS = 0x8914
IFF_UP = 1
LINUX_CAPABILITY_VERSION_3 = 0x20080522
KEYCTL_JOIN_SESSION_KEYRING = 1
SYSCALL_NUMBERS = {"pivot_root": {"x86_64": 155, "aarch64": 41}, "keyctl": {"x86_64": 250, "aarch64": 219}}
"""The calls for which libc has no function."""
DEVICES = ("null", "zero", "full", "random", "urandom", "tty")


def main() -> int:
    """Run the mode named on the command line and return the exit code."""
    with open(sys.argv[2], encoding="utf-8") as file:
        spec: Spec = json.load(file)
    return supervise(spec) if sys.argv[1] == "keep" else run_init(spec)


def supervise(spec: Spec, grader_fd: int = 0, entry_point: EntryPoint | None = None) -> int:
    """Run the command in the sandbox, then kill all its processes. Return the command's exit code.

    `grader_fd` reaches end of file when the grader exits. If `entry_point` is given, it is called instead of exec.
    """
    prctl(PR_SET_CHILD_SUBREAPER, 1)
    confinement = KernelConfinement(spec) if spec["landlock"] else None
    try:
        if spec["namespaces"]:
            _unshare_namespaces()
    except OSError as error:
        os.write(2, f"this machine doesn't allow namespaces ({error.strerror})\n".encode())
        return EXIT_SETUP_FAILED
    child = os.fork()
    if child == 0:
        run_and_exit(lambda: _enter_sandbox(spec, grader_fd, entry_point, confinement))
    try:
        if spec["namespaces"]:
            # The init process enforces the limits.
            return enforce_limits(child, {**spec, "writable": []}, list, grader_fd)
        if confinement:
            confinement.serve()
        code = enforce_limits(child, spec, lambda: _descendant_pids(os.getpid()), grader_fd)
        return EXIT_PROCESS_LIMIT if confinement and confinement.has_too_many_processes else code
    finally:
        if confinement:
            confinement.stop()
        _kill_descendants(child, spec)


def _unshare_namespaces() -> None:
    if (uid := os.geteuid()) != 0:
        gid = os.getegid()
        os.unshare(os.CLONE_NEWUSER)
        for name, text in (
            ("setgroups", "deny"),
            ("uid_map", f"{uid} {uid} 1"),
            ("gid_map", f"{gid} {gid} 1"),
        ):
            with open(f"/proc/self/{name}", "w", encoding="ascii") as file:
                file.write(text)
    _call_libc("unshare", CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWPID | CLONE_NEWNET)
    with contextlib.suppress(OSError):  # Keyrings have no namespace. If this is forbidden, so is reading one.
        _call_libc("keyctl", KEYCTL_JOIN_SESSION_KEYRING, None)


def _enter_sandbox(
    spec: Spec, grader_fd: int, entry_point: EntryPoint | None, confinement: KernelConfinement | None
) -> int:
    prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    if grader_fd > 2:
        os.close(grader_fd)
    if confinement:
        confinement.enter()
    if not spec["namespaces"]:
        return _drop_privileges_and_exec(spec, entry_point)
    build_root_filesystem(spec)
    return run_init(spec, entry_point)


def enforce_limits(child: int, spec: Spec, list_pids: Callable[[], list[int]], grader_fd: int) -> int:
    """Wait until the command exits or exceeds a limit, or the grader exits. Return the exit code."""
    fds = [os.pidfd_open(child)] if hasattr(os, "pidfd_open") else []
    fds += [grader_fd] if grader_fd >= 0 else []
    next_scan = time.monotonic()
    while True:
        ready, _, _ = select.select(fds, [], [], POLL_SECONDS)
        for pid, status in iter(_reap_child, None):
            if pid == child:
                code = os.waitstatus_to_exitcode(status)
                return code if code >= 0 else 128 - code
        if grader_fd in ready:
            return 0
        pids = list_pids()
        if len(pids) > spec["limits"]["processes"]:
            return EXIT_PROCESS_LIMIT
        # Private memory is quick to measure, but can count a page twice. So confirm with PSS, which is slower but
        # counts shared pages only once.
        if all(
            sum(map(measure, pids)) > spec["limits"]["memory_bytes"]
            for measure in (private_memory_bytes, _proportional_memory_bytes)
        ):
            return EXIT_MEMORY_LIMIT
        if time.monotonic() >= next_scan:
            if exceeds_file_limits(spec["writable"], spec["limits"]):
                return EXIT_FILE_LIMIT
            next_scan = time.monotonic() + FILE_SCAN_SECONDS


def exceeds_file_limits(folders: list[str], limits: dict[str, Any]) -> bool:
    """Return whether `folders` contain more files or more bytes than `limits` allows."""
    files_left = limits["files"]
    bytes_left = limits["total_file_bytes"]
    unvisited = list(folders)
    while unvisited:
        try:
            with os.scandir(unvisited.pop()) as entries:
                for entry in entries:
                    files_left -= 1
                    with contextlib.suppress(FileNotFoundError):
                        bytes_left -= entry.stat(follow_symlinks=False).st_blocks * 512
                    if files_left < 0 or bytes_left < 0:
                        return True
                    if entry.is_dir(follow_symlinks=False):
                        unvisited.append(entry.path)
        except FileNotFoundError, NotADirectoryError, PermissionError:
            continue
        except OSError:  # a path too long for this system
            return True
    return False


def _reap_child() -> tuple[int, int] | None:
    try:
        pid, status = os.waitpid(-1, os.WNOHANG)
    except ChildProcessError:
        return None
    return (pid, status) if pid else None


def _kill_descendants(child: int, spec: Spec) -> None:
    """Kill the command and all its descendants, however fast they fork."""
    if spec["namespaces"]:
        _send_signal(child, signal.SIGKILL)  # killing the init process kills its whole PID namespace
    deadline = time.monotonic() + KILL_TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        pids = _descendant_pids(os.getpid())
        for signum in (signal.SIGSTOP, signal.SIGKILL):
            for pid in pids:
                with contextlib.suppress(OSError):
                    # A signal to a group also reaches the processes that were forked since the listing.
                    if (group := os.getpgid(pid)) != os.getpgrp():
                        os.killpg(group, signum)
                _send_signal(pid, signum)
        while _reap_child():
            pass
        if not pids:
            return
        time.sleep(0.005)


def run_init(spec: Spec, entry_point: EntryPoint | None = None) -> int:
    """As the sandbox's init process, open the listeners, run the command and enforce the limits."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as ioctl_socket:
        request = struct.pack("16sH14s", b"lo", 0, b"")
        flags = struct.unpack("16sH14s", fcntl.ioctl(ioctl_socket, SIOCGIFFLAGS, request))[1]
        if not flags & IFF_UP:
            fcntl.ioctl(ioctl_socket, SIOCSIFFLAGS, struct.pack("16sH14s", b"lo", flags | IFF_UP, b""))
    grader = _open_listeners(spec["listen_addresses"], spec["bridge"]) if spec["listen_addresses"] else None
    child = os.fork()
    if child == 0:
        run_and_exit(lambda: _drop_privileges_and_exec(spec, entry_point))
    return enforce_limits(child, spec, other_pids, grader.fileno() if grader else -1)


def _open_listeners(addresses: list[list[Any]], bridge: str) -> socket.socket:
    """Listen on the region's addresses and pass the sockets to the grader, which serves them from outside.

    Return the connection to the grader. It stays open until the grader exits.
    """
    listeners = [socket.create_server((address, port), backlog=128) for address, port in addresses]
    grader = socket.socket(socket.AF_UNIX)
    grader.connect(bridge)
    socket.send_fds(grader, [b"listeners"], [listener.fileno() for listener in listeners])
    grader.recv(1)
    for listener in listeners:
        listener.close()
    return grader


def _drop_privileges_and_exec(spec: Spec, entry_point: EntryPoint | None) -> int:
    """Set the resource limits, user and working directory, close inherited files, and exec the command.

    If `entry_point` is given, the program is already loaded and is called in this process instead.
    """
    os.setsid()
    for name, maximum in spec["limits"]["rlimits"].items():
        if name == "AS" and sys.platform == "darwin":
            continue  # macOS rejects any RLIMIT_AS; the supervisor measures memory anyway
        number = getattr(resource, f"RLIMIT_{name}")
        hard = resource.getrlimit(number)[1]
        limit = maximum if hard == resource.RLIM_INFINITY else min(maximum, hard)
        resource.setrlimit(number, (limit, limit))
    if spec["uid"] is not None:
        os.setgroups([])
        os.setgid(spec["uid"])  # for root, setgid and setuid each change all three ids
        os.setuid(spec["uid"])
    prctl(PR_SET_NO_NEW_PRIVS, 1)
    if spec.get("namespaces") or spec.get("landlock"):
        # Drop the capabilities of root or of a user namespace. The flag above keeps exec from restoring them.
        _call_libc("capset", struct.pack("Ii", LINUX_CAPABILITY_VERSION_3, 0), bytes(24))
    os.nice(5)
    os.chdir(spec["folder"])
    os.stat(spec["command"][0])  # After the next lines, nobody would see why exec fails.
    devnull = os.open(os.devnull, os.O_RDWR)
    for number in range(3):
        os.dup2(devnull, number)
    os.closerange(3, MAX_FILE_DESCRIPTORS)
    if entry_point is None:
        os.execve(spec["command"][0], spec["command"], spec["environment"])
    # setuid clears this flag and exec would restore it. Without it, the process can't read its own /proc entries.
    prctl(PR_SET_DUMPABLE, 1)
    return entry_point(spec)


def unshare_mounts() -> None:
    """Move this process into a private mount namespace, which ends with its last process. Needs root."""
    _call_libc("unshare", CLONE_NEWNS)
    _mount("none", "/", flags=MS_REC | MS_PRIVATE)


def mount_tmpfs(folder: str, size: int) -> None:
    """Mount a tmpfs of at most `size` bytes on `folder`. Needs root."""
    _mount("tmpfs", folder, "tmpfs", MS_NOSUID | MS_NODEV, f"mode=0700,size={size}")


def build_root_filesystem(spec: Spec) -> None:
    """Build and enter a mostly read-only root file system that has only what the command needs."""
    root = spec["root"]
    umask = os.umask(0o022)  # the kernel's user has to pass through the folders that are created here
    _mount("none", "/", flags=MS_REC | MS_PRIVATE)
    _mount("tmpfs", root, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755,size=16m")
    # In a sticky /dev, a shell couldn't open /dev/null, which belongs to nobody in a user namespace.
    for path, mode, size in (("/tmp", 1777, spec["limits"]["tmpfs_bytes"]), ("/dev", 755, 1 << 20)):
        os.makedirs(root + path)
        _mount("tmpfs", root + path, "tmpfs", MS_NOSUID, f"mode={mode},size={size}")
    # Mount /dev/shm before the visible paths. They may be inside it, since some systems keep their temporary folder
    # there.
    os.makedirs(f"{root}/dev/shm")
    _mount("tmpfs", f"{root}/dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, "mode=1777,size=64m")
    for path in sorted(
        {*spec["visible"], *spec["hidden"], *spec["writable"]}
    ):  # a folder before what is in it
        if path in spec["hidden"]:
            os.makedirs(root + path, exist_ok=True)
            _mount("tmpfs", root + path, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755,size=64k")
        else:
            _bind_mount(path, root, MS_NOSUID | MS_NODEV | (0 if path in spec["writable"] else MS_RDONLY))
    for name in DEVICES:
        if os.path.exists(f"/dev/{name}"):
            _bind_mount(f"/dev/{name}", root, MS_NOSUID)
    os.makedirs(f"{root}/dev/pts")
    _mount("devpts", f"{root}/dev/pts", "devpts", MS_NOSUID, "newinstance,ptmxmode=0666,mode=0620")
    os.symlink("pts/ptmx", f"{root}/dev/ptmx")
    os.symlink("/proc/self/fd", f"{root}/dev/fd")
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        os.symlink(f"fd/{number}", f"{root}/dev/{name}")
    os.makedirs(f"{root}/proc")
    _mount("proc", f"{root}/proc", "proc", MS_NOSUID | MS_NODEV)
    os.chdir(root)
    _call_libc("pivot_root", b".", b".")
    _call_libc("umount2", b".", MNT_DETACH)
    os.chdir("/")
    os.umask(umask)


def _bind_mount(path: str, root: str, flags: int) -> None:
    """Bind-mount the host's `path` at the same path below `root`."""
    target = root + path
    if os.path.lexists(target):
        if os.path.islink(target) or not os.path.isdir(target):
            return
    elif os.path.islink(path):
        os.makedirs(os.path.dirname(target), exist_ok=True)
        os.symlink(os.readlink(path), target)
        return
    elif os.path.isdir(path):
        os.makedirs(target, exist_ok=True)
    else:
        os.makedirs(os.path.dirname(target), exist_ok=True)
        os.close(os.open(target, os.O_CREAT | os.O_WRONLY))
    _mount(path, target, flags=MS_BIND | MS_REC)
    # In a user namespace, a mount must keep these flags, which have the same numbers in both calls.
    locked = os.statvfs(target).f_flag & (os.ST_RDONLY | os.ST_NODEV | os.ST_NOEXEC)
    _mount("none", target, flags=MS_BIND | MS_REMOUNT | flags | locked)


def run_and_exit(function: Callable[[], int]) -> None:
    """In a forked child, call `function` and exit with its result. Never return to the parent's code."""
    code = EXIT_SETUP_FAILED
    try:
        code = function()
    except BaseException as error:
        os.write(2, f"{type(error).__name__}: {error}\n".encode())
    finally:
        os._exit(code)


def other_pids() -> list[int]:
    """Return all visible pids except ours, or an empty list without /proc.

    In a private PID namespace, these are the command's processes.
    """
    try:
        return [int(name) for name in os.listdir("/proc") if name.isdigit() and name != str(os.getpid())]
    except OSError:
        return []


def _query_ps(column: str, *arguments: str) -> list[tuple[int, int]]:
    """Return (pid, value) pairs for a numeric column of `ps`. This is for macOS, which has no /proc."""
    try:
        with Popen(["/bin/ps", "-o", f"pid=,{column}=", *arguments], stdout=PIPE, stderr=DEVNULL) as process:
            rows = [line.split() for line in process.stdout or ()]
    except OSError:
        return []
    return [(int(pid), int(number)) for pid, number in rows if int(pid) != process.pid]


def _descendant_pids(root: int) -> list[int]:
    children: dict[int, list[int]] = {}
    pids = other_pids()
    if not pids:  # there is no /proc
        for pid, parent in _query_ps("ppid", "-A"):
            children.setdefault(parent, []).append(pid)
    for pid in pids:
        try:
            with open(f"/proc/{pid}/stat", "rb") as file:
                children.setdefault(int(file.read().rpartition(b")")[2].split()[1]), []).append(pid)
        except OSError, ValueError, IndexError:
            continue
    descendants = []
    generation = [root]
    while generation:
        generation = [child for parent in generation for child in children.get(parent, [])]
        descendants += generation
    return descendants


def private_memory_bytes(pid: int) -> int:
    """Return the resident memory of a process, without shared pages."""
    try:
        with open(f"/proc/{pid}/statm", "rb") as file:
            fields = file.read().split()
        return (int(fields[1]) - int(fields[2])) * resource.getpagesize()
    except OSError, ValueError, IndexError:
        if os.path.exists("/proc/self"):  # the process has ended
            return 0
        return sum(kilobytes * 1024 for _, kilobytes in _query_ps("rss", "-p", str(pid)))


def _proportional_memory_bytes(pid: int) -> int:
    """Return the PSS of a process: its memory, with each shared page divided among its users."""
    try:
        with open(f"/proc/{pid}/smaps_rollup", "rb") as file:
            pss_line = next(line for line in file if line.startswith(b"Pss:"))
        return int(pss_line.split()[1]) * 1024
    except OSError, ValueError, IndexError, StopIteration:
        return 0 if os.path.exists("/proc/self") else private_memory_bytes(pid)


def _send_signal(pid: int, signum: int) -> None:
    with contextlib.suppress(OSError):
        os.kill(pid, signum)


def prctl(option: int, value: int) -> None:
    if sys.platform == "linux":
        _call_libc("prctl", option, value, 0, 0, 0)


def _mount(source: str, target: str, fstype: str = "", flags: int = 0, data: str = "") -> None:
    _call_libc(
        "mount", source.encode(), target.encode(), fstype.encode() or None, flags, data.encode() or None
    )


def _call_libc(name: str, *arguments: Any) -> None:
    """Call a function of the C library. Raise OSError if it fails."""
    libc = ctypes.CDLL(None, use_errno=True)
    if name in SYSCALL_NUMBERS:
        arguments = (SYSCALL_NUMBERS[name][os.uname().machine], *arguments)
        name = "syscall"
    c_arguments = [ctypes.c_ulong(item) if isinstance(item, int) else item for item in arguments]
    if getattr(libc, name)(*c_arguments) < 0:
        errno = ctypes.get_errno()
        raise OSError(errno, f"{name}: {os.strerror(errno)}", *map(str, arguments[1:2]))


if __name__ == "__main__":
    sys.exit(main())
