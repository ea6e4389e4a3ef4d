"""Starts a program so that it finds the region's endpoints by name, whatever driver it uses.

No DNS server knows these names. Each way below is tried until one works:

    hosts file    Linux: the program sees a hosts file of its own, by way of a mount that nobody else sees.
                  An ordinary user may do that, except where the system forbids it (Ubuntu 24.04, most containers).
    preload       Linux with Debian's package libnss-wrapper: the C library reads that file.
    shared file   root in a container: the names are put into /etc/hosts, and removed afterwards.
    drivers       elsewhere: settings for libpq, Java, Node.js and Python, each of which looks names up itself.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from aurora_lab.emulator.client.cleanup import HOSTS_BACKUP_NAME, HOSTS_FILE_NAME
from aurora_lab.emulator.endpoints import hosts_file
from aurora_lab.emulator.runtime import ownership

INSIDE = Path(__file__).with_name("own_hosts.py")
SHIMS = Path(__file__).with_name("shims")
TRY_SECONDS = 20.0


@dataclass(frozen=True)
class Way:
    """How a program is started: `prefix` comes before its command, `settings` into its environment."""

    name: str
    prefix: tuple[str, ...] = ()
    settings: Mapping[str, str] = field(default_factory=dict)


@contextmanager
def found_by_name(addresses: Mapping[str, str], environment: Mapping[str, str]) -> Iterator[Way]:
    """The first way that works on this machine. `environment` is the program's."""
    lines = hosts_file.format_entries(addresses)
    with tempfile.TemporaryDirectory(prefix=ownership.temp_prefix("hosts")) as folder:
        file = Path(folder) / HOSTS_FILE_NAME
        file.write_text(
            hosts_file.replace_lab_block(_system_hosts(), lines), encoding="utf-8", errors="surrogateescape"
        )
        Path(folder).chmod(0o755)
        name = next(iter(addresses))
        for way in (own_hosts_file(file), preloaded(file, environment)):
            if way is not None and works(way, name, addresses[name], environment):
                yield way
                return
        if _in_container():
            with _in_shared_file(lines, file.with_name(HOSTS_BACKUP_NAME)):
                yield Way("shared file")
            return
        yield by_driver(file, addresses[name], environment)


def _system_hosts() -> str:
    try:
        return hosts_file.remove_lab_block(hosts_file.read_hosts(hosts_file.HOSTS_PATH))
    except (OSError, hosts_file.MarkerError):
        return "127.0.0.1 localhost\n"


def own_hosts_file(file: Path) -> Way | None:
    if sys.platform != "linux" or not hosts_file.HOSTS_PATH.exists():
        return None
    return Way("hosts file", (sys.executable, "-I", "-S", str(INSIDE), str(file)))


def preloaded(file: Path, environment: Mapping[str, str]) -> Way:
    preload = " ".join(filter(None, [environment.get("LD_PRELOAD"), "libnss_wrapper.so"]))
    return Way("preload", (), {"LD_PRELOAD": preload, "NSS_WRAPPER_HOSTS": str(file)})


def works(way: Way, name: str, address: str, environment: Mapping[str, str]) -> bool:
    """Whether another program finds a name this way."""
    look = f"import socket; assert socket.gethostbyname({name!r}) == {address!r}"
    command = [*way.prefix, sys.executable, "-I", "-S", "-c", look]
    try:
        done = subprocess.run(
            command,
            env={**environment, **way.settings},
            capture_output=True,
            timeout=TRY_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return False
    return done.returncode == 0


def _in_container() -> bool:
    """Whether this machine is a container in which we may write the hosts file."""
    signs = (Path("/.dockerenv"), Path("/run/.containerenv"))
    return any(sign.exists() for sign in signs) and os.access(hosts_file.HOSTS_PATH, os.W_OK)


@contextmanager
def _in_shared_file(lines: Sequence[str], kept: Path) -> Iterator[None]:
    """`kept` is for who cleans up after us if we are killed."""
    before = hosts_file.read_hosts(hosts_file.HOSTS_PATH)
    hosts_file.write_hosts(kept, before)
    hosts_file.write_hosts(hosts_file.HOSTS_PATH, hosts_file.replace_lab_block(before, lines))
    try:
        yield
    finally:
        hosts_file.write_hosts(hosts_file.HOSTS_PATH, before)


def by_driver(file: Path, address: str, environment: Mapping[str, str]) -> Way:
    """Settings that lead the drivers of four languages to the region."""

    def added(name: str, word: str, separator: str = " ") -> str:
        return separator.join(filter(None, [environment.get(name), word]))

    return Way(
        "drivers",
        (),
        {
            "PGHOSTADDR": address,
            "JAVA_TOOL_OPTIONS": added("JAVA_TOOL_OPTIONS", f"-Djdk.net.hosts.file={file}"),
            "NODE_OPTIONS": added("NODE_OPTIONS", f'--require "{SHIMS / "hosts.cjs"}"'),
            "PYTHONPATH": added("PYTHONPATH", str(SHIMS), os.pathsep),
            "AURORA_LAB_HOSTS": str(file),
        },
    )
