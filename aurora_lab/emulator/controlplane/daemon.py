"""The region's process: `python -m aurora_lab.emulator.controlplane.daemon --home DIR`.

It reports its progress on standard output, one JSON object a line: `{"step": …}`, and in the end `{"ready":
true}` or `{"error": …}`. The process that started it may stop reading at any time.
"""

from __future__ import annotations

import gc

if __name__ == "__main__":
    gc.disable()  # until the region is ready: nearly all that is made until then stays

import argparse
import contextlib
import faulthandler
import json
import logging
import logging.handlers
import os
import shutil
import signal
import sys
import threading
import time
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

import psutil
from filelock import FileLock, Timeout

from aurora_lab.emulator.controlplane.home import Home, RegionInfo, fault_key
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.release import remember, version
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, REGION
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.controlplane.store import StateError
from aurora_lab.emulator.endpoints import peers
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES, LOOPBACK, PublishedPorts
from aurora_lab.emulator.endpoints.certificates import copy_shared_ca
from aurora_lab.emulator.endpoints.router import PortTakenError
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.disk import is_disk_full_error
from aurora_lab.emulator.runtime.lazy_imports import psycopg
from aurora_lab.emulator.runtime.ports import NoFreePortError
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.emulator.runtime.select import select_runtime

log = logging.getLogger(__name__)
LEAST_FREE_BYTES = 64 << 20
"""A cluster volume takes about 30 MB, and each instance another 30 MB."""
LOG_BYTES, LOG_FILES = 5_000_000, 2
LOOK_SECONDS = 1.0
"""The time between two checks that the home is still the region's own."""


def main(arguments: list[str] | None = None) -> int:
    """Run a region until SIGTERM, SIGINT or the lab interface stops it. Returns the exit code."""
    parser = argparse.ArgumentParser(prog="aurora-lab-region")
    parser.add_argument("--home", type=Path, required=True)
    parser.add_argument("--runtime", default="auto", choices=["auto", "embedded", "containers"])
    parser.add_argument("--scale", type=float, default=DEFAULT_SCALE)
    parser.add_argument("--templates", type=Path, help="where a cluster template lies that others use too")
    parser.add_argument("--template-from", type=Path, help="where one lies that may be copied")
    parser.add_argument(
        "--short-lived", action="store_true", help="it ends in minutes, and nobody's data is in it"
    )
    parser.add_argument("--publish-api", type=int, metavar="PORT", help="for other machines, too")
    parser.add_argument("--publish", type=_endpoint, action="append", default=[], metavar="PORT=ENDPOINT")
    parser.add_argument("--owner", type=int, help="the process without which it ends, and removes its home")
    options = parser.parse_args(arguments)
    published = PublishedPorts(options.publish_api, dict(options.publish)) if options.publish_api else None
    home = Home(options.home.absolute())
    needed = _lives(options.owner) if options.owner else lambda: True
    os.umask(0o077)  # Most of the region's files contain passwords and keys.
    try:
        home.close_to_others()
        _log_to(home)
        run(
            home,
            options.runtime,
            options.scale,
            options.templates,
            options.template_from,
            short_lived=options.short_lived,
            published=published,
            needed=needed,
        )
        if not needed():
            _remove(home)
    except TakenError:
        say(error=f"A region already runs on {home.folder}.", running=True)
        return 3
    except (
        StateError,
        NoFreePortError,
        PortTakenError,
        RuntimeUnavailableError,
        ServerStartError,
        ToolError,
        ValueError,
    ) as error:
        log.exception("the region could not start")
        say(error=_full(home, error) or str(error))
        return 1
    except OSError as error:
        log.exception("the region could not start")
        why = f"{error.strerror or error} ({error.filename})"
        say(
            error=_full(home, error)
            or f"The home {home.folder} cannot be used: {why}. Choose another with --home."
        )
        return 1
    except Exception as error:
        log.exception("the region failed")
        say(error=_full(home, error) or f"The region failed; {home.log} says why.")
        return 1
    return 0


def run(
    home: Home,
    runtime_name: str,
    scale: float,
    templates: Path | None = None,
    template_from: Path | None = None,
    *,
    short_lived: bool = False,
    published: PublishedPorts | None = None,
    needed: Callable[[], bool] = lambda: True,
) -> None:
    """Lock the home, open the region, serve, and close it when told to, or when the home isn't its own.

    Also when it's no longer `needed`.
    """
    own = OwnHome(home)
    stopping = threading.Event()
    # Nothing runs yet, and fetching PostgreSQL may take minutes.
    for name in (signal.SIGTERM, signal.SIGINT):
        signal.signal(name, lambda *_: sys.exit(1))
    with contextlib.suppress(AttributeError, ValueError):
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
    with contextlib.suppress(AttributeError, OSError, ValueError):
        # To see where a region hangs, `kill -USR1` writes each thread's stack to region.stderr.
        faulthandler.register(signal.SIGUSR1)
    with contextlib.ExitStack() as stack:
        stack.callback(own.leave)
        say(step="finding PostgreSQL")
        runtime, reason = select_runtime(runtime_name, home.folder)
        for name in (signal.SIGTERM, signal.SIGINT):
            signal.signal(name, lambda *_: stopping.set())
        runtime.make_folder(home.data)
        if short_lived and templates is not None:
            copy_shared_ca(templates, home.certificates)
        region = Region(
            home,
            runtime,
            scale,
            templates,
            short_lived=short_lived,
            stays=not short_lived,
            published=published,
        )
        stack.callback(region.close)
        if (any(region.store.view(CLUSTER)) or any(region.store.view(INSTANCE))) and (
            elsewhere := home.data_elsewhere()
        ):
            raise StateError(elsewhere)
        stack.callback(region.regions.close)
        say(step=f"starting the region ({reason})")
        if template_from is not None:
            region.engines.default.template.import_from(template_from)
        region.open()
        region.regions.open_kept()
        info = _serve(region, reason, stopping, stack)
        (home.folder / "aws-config").touch()
        home.write_info(info)
        log.info("ready: %s, router on %s:%d, %s", info.url, info.address, info.port, reason)
        say(ready=True)
        gc.enable()
        version()  # Now, while nobody waits: an update may change the source while this process runs.
        if short_lived:  # Whoever has started it is about to create a cluster.
            _load_rds()
        while own.keep(info) and needed() and not stopping.wait(LOOK_SECONDS):
            pass
        log.info("stopping%s", "" if stopping.is_set() else ": its home, its program or its owner is gone")


def _serve(region: Region, reason: str, stopping: threading.Event, stack: contextlib.ExitStack) -> RegionInfo:
    # Imported late: the clusters' servers start meanwhile.
    from aurora_lab.emulator.controlplane.api.access_control import GuestList  # noqa: PLC0415
    from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server  # noqa: PLC0415
    from aurora_lab.emulator.controlplane.interfaces import Interfaces  # noqa: PLC0415

    peers.is_guest = GuestList(region.home.guests_file).allows_user
    interfaces = Interfaces(region, reason, version, stopping.set)
    if published := region.front.published:
        try:
            server = HttpServer(interfaces.app, ALL_INTERFACES, published.api)
        except OSError as error:
            raise PortTakenError(
                f"The AWS API cannot listen on port {published.api} ({error.strerror}). End the program that has it."
            ) from error
    else:
        kept = region.store.get(REGION, "http") or {}
        server = start_http_server(interfaces.app, LOOPBACK, kept.get("port", 0))
    stack.callback(server.close)
    region.store.put(REGION, "http", {"port": server.port})
    remember(region.store)
    host, port = region.router_address
    return RegionInfo(
        pid=os.getpid(),
        http_port=server.port,
        address=host,
        port=port,
        token=region.identity.token,
        region=region.name,
        runtime=region.runtime.name,
        fault_key=fault_key(region.identity.token),
    )


def _load_rds() -> None:
    import_module("aurora_lab.emulator.controlplane.rds.provider")
    psycopg.pq.version()


def _endpoint(text: str) -> tuple[int, str]:
    port, _, name = text.partition("=")
    return int(port), name


def _lives(pid: int) -> Callable[[], bool]:
    """Tells whether a process still runs."""
    try:
        process = psutil.Process(pid)
    except psutil.NoSuchProcess:
        return lambda: False
    return lambda: is_alive(process)


def _remove(home: Home) -> None:
    """Remove a home, and the temporary folder that was made for it."""
    for folder in (home.data, home.folder):
        shutil.rmtree(folder, ignore_errors=True)
    with contextlib.suppress(OSError):  # there is more in it
        home.folder.parent.rmdir()


def say(**message: Any) -> None:
    """Send a message to the process that started the region, if that still listens."""
    with contextlib.suppress(OSError, ValueError):
        print(json.dumps(message), flush=True)  # noqa: T201 - this is how the two processes speak


def _full(home: Home, error: BaseException) -> str | None:
    """The message for a full disk, or None if the disk isn't full."""
    # A program that fails because of a full disk does not always say so.
    if is_disk_full_error(error) or min(_free_bytes(home.folder), _free_bytes(home.data)) < LEAST_FREE_BYTES:
        return (
            f"There is no space left on the disk of {home.folder} or {home.data}. "
            "Make some, or choose another home with --home."
        )
    return None


def _free_bytes(folder: Path) -> int:
    existing = next((path for path in (folder, *folder.parents) if path.exists()), Path("/"))
    return shutil.disk_usage(existing).free


def _log_to(home: Home) -> None:
    handler = logging.handlers.RotatingFileHandler(
        home.log, maxBytes=LOG_BYTES, backupCount=LOG_FILES, encoding="utf-8"
    )
    logging.basicConfig(
        handlers=[handler],
        level=logging.INFO,
        format="%(asctime)s %(levelname)s %(threadName)s %(name)s: %(message)s",
    )
    for noisy in ("botocore", "urllib3", "waitress.queue", "werkzeug", "docker", "testcontainers"):
        logging.getLogger(noisy).setLevel(logging.WARNING)


# Whether a running region's home is still its own: folders get moved, deleted and made again while it runs.
#
# A region whose home is gone cannot be found or stopped, and the old path may hold a newer region's files. So it ends
# by itself. If the home is still there, it restores missing files.
#
# The same goes for the program: once aurora-lab or its environment is deleted, a region can't start anything new. It
# ends, and all is back once aurora-lab is installed again.

PROGRAM = Path(__file__)
UPDATE_SECONDS = 30.0
"""How long the program may be missing: installers remove the old one before they write the new one."""


class TakenError(Exception):
    """Another process has this home."""


class OwnHome:
    """A home that this process has locked. Raises TakenError."""

    def __init__(self, home: Home) -> None:
        self._home = home
        self._folder = os.open(home.folder, os.O_RDONLY)
        """The folder itself, wherever it is moved to."""
        self._locks: list[FileLock] = []
        self._state: tuple[int, int] | None = None
        self._installed = time.monotonic()
        self._lock = self._take()

    def keep(self, info: RegionInfo) -> bool:
        """Make sure that clients find the region by `info`. False if it must end: home or program is gone."""
        if PROGRAM.exists():
            self._installed = time.monotonic()
        elif time.monotonic() - self._installed > UPDATE_SECONDS:
            log.warning("aurora-lab is no longer installed at %s", PROGRAM.parent.parent)
            return False
        state = _identity(self._home.state)
        self._state = self._state or state
        if state is None or state != self._state:
            return False
        if _identity(self._home.lock_file) != self._lock:
            try:
                self._lock = self._take()
            except TakenError:
                return False
        if not self._home.info_file.exists():
            log.warning("%s was removed, writing it again", self._home.info_file)
            self._home.write_info(info)
        return True

    def leave(self) -> None:
        """Remove this region's `region.json`, unless another region has replaced it, and unlock the home."""
        with contextlib.suppress(OSError):
            if _identity(self._home.lock_file.name, self._folder) == self._lock:
                os.unlink(self._home.info_file.name, dir_fd=self._folder)
        os.close(self._folder)
        for lock in self._locks:
            lock.release()

    def _take(self) -> tuple[int, int] | None:
        lock = FileLock(self._home.lock_file, timeout=0)
        try:
            lock.acquire()
        except Timeout as error:
            raise TakenError from error
        self._locks.append(lock)
        return _identity(self._home.lock_file)


def _identity(file: Path | str, folder: int | None = None) -> tuple[int, int] | None:
    """The file's identity, which renaming doesn't change; None if there is no file."""
    with contextlib.suppress(OSError):
        found = os.stat(file, dir_fd=folder)
        return found.st_dev, found.st_ino
    return None


if __name__ == "__main__":
    sys.exit(main())
