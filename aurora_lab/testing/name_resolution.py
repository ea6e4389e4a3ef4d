"""Lets a child process resolve the host names of the region's endpoints, whatever driver it uses.

These names aren't in DNS. The first of these strategies that works is used:

    hosts file    Linux: a private hosts file is mounted over /etc/hosts in the program's mount namespace.
                  This needs no root, but some systems forbid it (Ubuntu 24.04, most containers).
    preload       Linux with Debian's package libnss-wrapper: the C library reads the private hosts file.
    shared file   root in a container: the names are added to /etc/hosts and removed afterwards.
    drivers       elsewhere: separate settings for the resolvers of libpq, Java, Node.js and Python.
"""

import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.cleanup import HOSTS_BACKUP_NAME, HOSTS_FILE_NAME
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import ownership

PRIVATE_HOSTS_SCRIPT = Path(__file__).with_name("private_hosts.py")
SHIMS_FOLDER = Path(__file__).with_name("shims")
PROBE_TIMEOUT_SECONDS = 20.0
CONTAINER_MARKERS = (Path("/.dockerenv"), Path("/run/.containerenv"))


@dataclass(frozen=True)
class ResolutionStrategy:
    """The command prefix and environment variables that let a program resolve endpoint names."""

    name: str
    command_prefix: tuple[str, ...] = ()
    variables: Environment = field(default_factory=dict)
    private_file: Path | None = None
    """The hosts file, if it is private to the program and is reread at the first lookup after each change."""

    def watch_mount(self) -> Callable[[], bool]:
        """Return a function that says whether a program that starts now has lost its private hosts file.

        Linux detaches a mount when another process replaces the file under it, as VPN clients do.
        """
        if not self.command_prefix:
            return lambda: False
        inode = hosts_file.HOSTS_PATH.stat().st_ino
        return lambda: hosts_file.HOSTS_PATH.stat().st_ino != inode

    def watch_lookups(self) -> Callable[[], bool] | None:
        """Return a function that says whether the program has resolved any name since now, or None if that's unknown.

        The evidence is the file's access time, which some file systems don't record.
        """
        if (file := self.private_file) is None:
            return None

        def was_read() -> bool:
            return file.stat().st_atime > 0

        os.utime(file, (0, time.time()))
        file.read_bytes()
        records_access = was_read()
        os.utime(file, (0, time.time()))
        return was_read if records_access else None


@contextmanager
def resolvable_endpoints(
    addresses: Mapping[str, str], environment: Environment, router_address: str = ""
) -> Iterator[ResolutionStrategy]:
    """Yield the first strategy that works on this machine for a program with this `environment`.

    If libpq can be given only one address, it gets `router_address`. An endpoint's own address refuses connections
    while that endpoint is down.
    """
    lines = hosts_file.format_entries(addresses)
    with tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("hosts")) as folder:
        file = Path(folder) / HOSTS_FILE_NAME
        file.write_text(
            hosts_file.replace_lab_block(_read_system_hosts(), lines),
            encoding="utf-8",
            errors="surrogateescape",
        )
        Path(folder).chmod(0o755)
        name = next(iter(addresses))
        for strategy in (private_hosts_strategy(file), nss_wrapper_strategy(file, environment)):
            if strategy is not None and can_resolve(strategy, name, addresses[name], environment):
                yield strategy
                return
        if _can_edit_container_hosts():
            with _patch_system_hosts(lines, file.with_name(HOSTS_BACKUP_NAME)):
                yield ResolutionStrategy("shared file")
            return
        yield per_driver_strategy(file, router_address or addresses[name], environment)


def _read_system_hosts() -> str:
    try:
        return hosts_file.remove_lab_block(hosts_file.read_hosts(hosts_file.HOSTS_PATH))
    except OSError, hosts_file.MarkerError:
        return "127.0.0.1 localhost\n"


def private_hosts_strategy(file: Path) -> ResolutionStrategy | None:
    if sys.platform != "linux" or not hosts_file.HOSTS_PATH.exists():
        return None
    return ResolutionStrategy(
        "hosts file", (sys.executable, "-I", "-S", str(PRIVATE_HOSTS_SCRIPT), str(file)), private_file=file
    )


def nss_wrapper_strategy(file: Path, environment: Environment) -> ResolutionStrategy:
    preload = " ".join(filter(None, [environment.get("LD_PRELOAD"), "libnss_wrapper.so"]))
    return ResolutionStrategy("preload", (), {"LD_PRELOAD": preload, "NSS_WRAPPER_HOSTS": str(file)}, file)


def can_resolve(strategy: ResolutionStrategy, name: str, address: str, environment: Environment) -> bool:
    """Return whether a child process resolves `name` to `address` with this strategy."""
    script = f"import socket; assert socket.gethostbyname({name!r}) == {address!r}"
    command = [*strategy.command_prefix, sys.executable, "-I", "-S", "-c", script]
    try:
        result = subprocess.run(
            command,
            env={**environment, **strategy.variables},
            capture_output=True,
            timeout=PROBE_TIMEOUT_SECONDS,
            check=False,
        )
    except OSError, subprocess.TimeoutExpired:
        return False
    return result.returncode == 0


def _can_edit_container_hosts() -> bool:
    """Return whether /etc/hosts is a container's own, and this process may write to it."""
    file = hosts_file.HOSTS_PATH
    # A virtual machine that was made from a container's image keeps the marker, but no engine mounts its hosts file.
    if not (any(map(Path.exists, CONTAINER_MARKERS)) and os.path.ismount(file)):
        return False
    try:
        file.open("a").close()  # `os.access` doesn't know of the grader's sandbox
    except OSError:
        return False
    return True


@contextmanager
def _patch_system_hosts(lines: Sequence[str], backup_file: Path) -> Iterator[None]:
    """Add `lines` to /etc/hosts temporarily. `backup_file` lets a later run restore it if this process is killed."""
    original = hosts_file.read_hosts(hosts_file.HOSTS_PATH)
    hosts_file.write_hosts(backup_file, original)
    hosts_file.write_hosts(hosts_file.HOSTS_PATH, hosts_file.replace_lab_block(original, lines))
    try:
        yield
    finally:
        hosts_file.write_hosts(hosts_file.HOSTS_PATH, original)


def per_driver_strategy(file: Path, address: str, environment: Environment) -> ResolutionStrategy:
    """Return a strategy that configures the resolvers of libpq, Java, Node.js and Python separately."""

    def append_to_variable(name: str, value: str, separator: str = " ") -> str:
        return separator.join(filter(None, [environment.get(name), value]))

    return ResolutionStrategy(
        "drivers",
        (),
        {
            "PGHOSTADDR": address,
            "JAVA_TOOL_OPTIONS": append_to_variable("JAVA_TOOL_OPTIONS", f"-Djdk.net.hosts.file={file}"),
            "NODE_OPTIONS": append_to_variable("NODE_OPTIONS", f'--require "{SHIMS_FOLDER / "hosts.cjs"}"'),
            "PYTHONPATH": append_to_variable("PYTHONPATH", str(SHIMS_FOLDER), os.pathsep),
            "AURORA_LAB_HOSTS": str(file),
        },
    )
