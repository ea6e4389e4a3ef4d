"""A Python on Linux that takes itself for one on a Mac: put into an environment as its `sitecustomize.py`.

Every process of that environment's Python reads it before anything else. What differs on macOS and what the lab could
trip over is as it is there: the names of the system, the functions that only Linux has, /proc and /dev/shm, the
loopback addresses, how long the path of a Unix socket may be, and the programs that one can call.
"""

import errno
import importlib
import os
import resource
import select
import signal
import sys
import types

ONLY_ON_LINUX = {
    os: """pidfd_open sched_getaffinity sched_setaffinity sched_setscheduler memfd_create eventfd splice pipe2
        copy_file_range posix_fadvise posix_fallocate getxattr setxattr listxattr removexattr setresuid setresgid
        getresuid getresgid unshare setns getrandom O_TMPFILE O_PATH""",
    select: "epoll EPOLLIN EPOLLOUT EPOLLERR EPOLLHUP",
    signal: "SIGRTMIN SIGRTMAX SIGPWR SIGSTKFLT SIGPOLL sigtimedwait sigwaitinfo pidfd_send_signal",
    resource: "prlimit",
}
OF_SOCKETS = (
    "SOCK_CLOEXEC SOCK_NONBLOCK SO_PEERCRED SO_PASSCRED AF_NETLINK AF_PACKET AF_VSOCK TCP_USER_TIMEOUT"
)
NO_SUCH_PLACE = ("/proc", "/dev/shm", "/sys", "/usr/lib/postgresql")
NO_SUCH_PROGRAM = {
    "setpriv",
    "unshare",
    "nsenter",
    "ip",
    "useradd",
    "getent",
    "xdg-open",
    "systemctl",
    "postgres",
}
NO_SUCH_SYMBOL = {"prctl", "unshare", "setns", "pivot_root", "sendfile64", "splice", "mount"}
LONGEST_SOCKET_PATH = 103


def _forget(module: types.ModuleType, names: str) -> None:
    for name in names.split():
        if hasattr(module, name):
            delattr(module, name)


for one, names in ONLY_ON_LINUX.items():
    _forget(one, names)
# What is imported from here on sees them gone. (`socket` asks at once what there is to wait with.)
socket = importlib.import_module("socket")


def _is_ours(depth: int) -> bool:
    """Whether the lab asks, or a library that it calls, and not psutil, which is still the one for Linux."""
    frame = sys._getframe(depth)
    while frame is not None:
        if "psutil" in frame.f_code.co_filename:
            return False
        frame = frame.f_back
    return True


def _is_nowhere(path: object) -> bool:
    if not isinstance(path, str | bytes | os.PathLike):
        return False
    text = os.fsdecode(path)
    return any(text == place or text.startswith(f"{place}/") for place in NO_SUCH_PLACE)


def _refuse_place(path: object, depth: int) -> None:
    if _is_nowhere(path) and _is_ours(depth + 1):
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), os.fsdecode(path))


def _refuse_address(family: int, address: object) -> None:
    if family == socket.AF_UNIX:
        path = os.fsencode(address)
        if path.startswith(b"\0") or len(path) > LONGEST_SOCKET_PATH:
            raise OSError("AF_UNIX path too long")
    elif family == socket.AF_INET and str(address[0]).startswith("127.") and address[0] != "127.0.0.1":
        raise OSError(errno.EADDRNOTAVAIL, os.strerror(errno.EADDRNOTAVAIL))


def _hook(event: str, given: tuple) -> None:
    if event in ("open", "os.listdir", "os.scandir"):
        _refuse_place(given[0], 2)
    elif event in ("socket.bind", "socket.connect"):
        _refuse_address(given[0].family, given[1])
    elif event == "socket.__new__" and given[1] == socket.AF_UNIX and given[2] == socket.SOCK_SEQPACKET:
        raise OSError(errno.EPROTONOSUPPORT, os.strerror(errno.EPROTONOSUPPORT))
    elif event == "subprocess.Popen" and os.fsdecode(given[0]) in NO_SUCH_PROGRAM:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), given[0])
    elif event == "ctypes.dlsym" and given[1] in NO_SUCH_SYMBOL:
        raise AttributeError(f"symbol not found: {given[1]}")


def _stat_as_there(real: object) -> object:
    def stat(path: object, *given: object, **more: object) -> object:
        _refuse_place(path, 2)
        return real(path, *given, **more)

    for known in (os.supports_dir_fd, os.supports_follow_symlinks, os.supports_fd):
        if real in known:
            known.add(stat)
    return stat


def _set_limit(which: int, limits: tuple) -> None:
    if which == resource.RLIMIT_AS:
        raise ValueError("current limit exceeds maximum limit")  # as macOS answers to each
    _real_set_limit(which, limits)


_real_set_limit = resource.setrlimit
resource.setrlimit = _set_limit

# These begin as what they are: they call libraries of their system, and read a file that is named for it.
psutil = importlib.import_module("psutil")
importlib.import_module("send2trash")
importlib.import_module("ctypes.util")
importlib.import_module("sysconfig").get_config_vars()
_forget(socket, OF_SOCKETS)

_uname = os.uname_result(("Darwin", "learners-mac", "24.5.0", "Darwin Kernel Version 24.5.0", "arm64"))
os.uname = lambda: _uname
platform = importlib.import_module("platform")
platform.uname = lambda: platform.uname_result("Darwin", "learners-mac", "24.5.0", _uname.version, "arm64")
platform.system = lambda: "Darwin"
platform.machine = lambda: "arm64"
platform.mac_ver = lambda *_: ("15.5", ("", "", ""), "arm64")
sys.platform = "darwin"

# Parts of Python and of IPython for macOS: here no proxy is set, and no nap to be kept from.
sys.modules["_scproxy"] = types.ModuleType("_scproxy")
sys.modules["_scproxy"]._get_proxies = dict
sys.modules["_scproxy"]._get_proxy_settings = lambda: {"exclude_simple": False, "exceptions": []}
sys.modules["appnope"] = types.ModuleType("appnope")
sys.modules["appnope"].nope = lambda: None

os.stat, os.lstat = _stat_as_there(os.stat), _stat_as_there(os.lstat)
sys.addaudithook(_hook)
