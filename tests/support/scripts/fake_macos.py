"""Makes Python on Linux behave as on macOS. Copy it to `site-packages`, and import it from a `.pth` file.

Every Python process of that environment then runs it first. It simulates the differences that could break the lab:
the system's names, Linux-only functions, /proc and /dev/shm, loopback addresses, the maximum length of a Unix
socket's path, and the available programs.
"""

import errno
import importlib
import os
import resource
import select
import signal
import sys
import types

LINUX_ONLY_NAMES = {
    os: """pidfd_open sched_getaffinity sched_setaffinity sched_setscheduler memfd_create eventfd splice pipe2
        copy_file_range fdatasync posix_fadvise posix_fallocate getxattr setxattr listxattr removexattr setresuid
        setresgid getresuid getresgid unshare setns getrandom O_TMPFILE O_PATH""",
    select: "epoll EPOLLIN EPOLLOUT EPOLLERR EPOLLHUP",
    signal: "SIGRTMIN SIGRTMAX SIGPWR SIGSTKFLT SIGPOLL sigtimedwait sigwaitinfo pidfd_send_signal",
    resource: "prlimit",
}
LINUX_ONLY_SOCKET_NAMES = (
    "SOCK_CLOEXEC SOCK_NONBLOCK SO_PEERCRED SO_PASSCRED AF_NETLINK AF_PACKET AF_VSOCK TCP_USER_TIMEOUT"
)
MISSING_PATHS = ("/proc", "/dev/shm", "/sys", "/usr/lib/postgresql", "/bin/true", "/bin/false")
MISSING_PROGRAMS = {
    "setpriv",
    "unshare",
    "nsenter",
    "ip",
    "useradd",
    "getent",
    "xdg-open",
    "systemctl",
    "postgres",
    "timeout",
    "setsid",
    "flock",
}
MISSING_SYMBOLS = {"prctl", "unshare", "setns", "pivot_root", "sendfile64", "splice", "mount"}
MAX_SOCKET_PATH_BYTES = 103


def _delete_attributes(module: types.ModuleType, names: str) -> None:
    for name in names.split():
        if hasattr(module, name):
            delattr(module, name)


for patched_module, names in LINUX_ONLY_NAMES.items():
    _delete_attributes(patched_module, names)
os.process_cpu_count = os.cpu_count  # Python chose the Linux version when it imported `os`.
# Import `socket` only now, because it checks at import time which selectors exist.
socket = importlib.import_module("socket")


def _is_outside_psutil(depth: int) -> bool:
    """Return whether psutil is absent from the call stack. psutil is still the Linux build, and needs /proc."""
    frame = sys._getframe(depth)
    while frame is not None:
        if "psutil" in frame.f_code.co_filename:
            return False
        frame = frame.f_back
    return True


def _is_missing_path(path: object) -> bool:
    if not isinstance(path, str | bytes | os.PathLike):
        return False
    text = os.fsdecode(path)
    return any(text == prefix or text.startswith(f"{prefix}/") for prefix in MISSING_PATHS)


def _reject_missing_path(path: object, depth: int) -> None:
    if _is_missing_path(path) and _is_outside_psutil(depth + 1):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), os.fsdecode(path))


def _reject_unsupported_address(family: int, address: object) -> None:
    if family == socket.AF_UNIX:
        path = os.fsencode(address)
        if path.startswith(b"\0") or len(path) > MAX_SOCKET_PATH_BYTES:
            raise OSError("AF_UNIX path too long")
    elif family == socket.AF_INET and str(address[0]).startswith("127.") and address[0] != "127.0.0.1":
        raise OSError(errno.EADDRNOTAVAIL, os.strerror(errno.EADDRNOTAVAIL))


def _audit_hook(event: str, args: tuple) -> None:
    if event in ("open", "os.listdir", "os.scandir"):
        _reject_missing_path(args[0], 2)
    elif event in ("socket.bind", "socket.connect"):
        _reject_unsupported_address(args[0].family, args[1])
    elif event == "socket.__new__" and args[1] == socket.AF_UNIX and args[2] == socket.SOCK_SEQPACKET:
        raise OSError(errno.EPROTONOSUPPORT, os.strerror(errno.EPROTONOSUPPORT))
    elif event == "subprocess.Popen" and os.fsdecode(args[0]) in MISSING_PROGRAMS:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), args[0])
    elif event == "ctypes.dlsym" and args[1] in MISSING_SYMBOLS:
        raise AttributeError(f"symbol not found: {args[1]}")


def _wrap_stat(real: object) -> object:
    def stat(path: object, *args: object, **kwargs: object) -> object:
        _reject_missing_path(path, 2)
        return real(path, *args, **kwargs)

    for supported in (os.supports_dir_fd, os.supports_follow_symlinks, os.supports_fd):
        if real in supported:
            supported.add(stat)
    return stat


def _setrlimit(which: int, limits: tuple) -> None:
    if which == resource.RLIMIT_AS:
        raise ValueError("current limit exceeds maximum limit")  # macOS rejects every value
    _real_setrlimit(which, limits)


_real_setrlimit = resource.setrlimit
resource.setrlimit = _setrlimit

# Import these before the platform changes. They load system libraries, or read a file named after the system.
psutil = importlib.import_module("psutil")
importlib.import_module("send2trash")
importlib.import_module("ctypes.util")
importlib.import_module("sysconfig").get_config_vars()
_delete_attributes(socket, LINUX_ONLY_SOCKET_NAMES)
_delete_attributes(psutil.Process, "cpu_affinity cpu_num io_counters ionice memory_maps rlimit")

_uname = os.uname_result(("Darwin", "learners-mac", "24.5.0", "Darwin Kernel Version 24.5.0", "arm64"))
os.uname = lambda: _uname
platform = importlib.import_module("platform")
platform.uname = lambda: platform.uname_result("Darwin", "learners-mac", "24.5.0", _uname.version, "arm64")
platform.system = lambda: "Darwin"
platform.machine = lambda: "arm64"
platform.mac_ver = lambda *_: ("15.5", ("", "", ""), "arm64")
sys.platform = "darwin"

# Stub the macOS-only modules of Python and IPython: there is no proxy, and no App Nap to disable.
sys.modules["_scproxy"] = types.ModuleType("_scproxy")
sys.modules["_scproxy"]._get_proxies = dict
sys.modules["_scproxy"]._get_proxy_settings = lambda: {"exclude_simple": False, "exceptions": []}
sys.modules["appnope"] = types.ModuleType("appnope")
sys.modules["appnope"].nope = lambda: None

os.stat, os.lstat = _wrap_stat(os.stat), _wrap_stat(os.lstat)
sys.addaudithook(_audit_hook)
