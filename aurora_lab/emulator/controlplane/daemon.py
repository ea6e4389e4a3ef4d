"""The region's process: `python -m aurora_lab.emulator.controlplane.daemon --home DIR`.

It reports its progress on standard output, one JSON object per line: `{"step": …}`, and finally `{"ready": true}` or
`{"error": …}`. The parent process may stop reading at any time.
"""

import argparse
import contextlib
import faulthandler
import gc
import json
import logging
import logging.handlers
import os
import shutil
import signal
import sys
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import psutil
lazy import psycopg

from aurora_lab.common.disk import is_disk_full_error
from aurora_lab.common.home import Home, RegionInfo, derive_fault_key
from aurora_lab.common.ports import NoFreePortError, any_reachable_port
from aurora_lab.common.private_umask import set_private_umask
from aurora_lab.emulator.controlplane.api.access_control import GuestList
from aurora_lab.emulator.controlplane.home_lock import HomeLock, HomeLockedError
from aurora_lab.emulator.controlplane.region import Region
from aurora_lab.emulator.controlplane.release import record_release, release_version
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE, REGION
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.controlplane.store import StateFileError
from aurora_lab.emulator.endpoints import peers
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES, LOOPBACK, PublishedPorts
from aurora_lab.emulator.endpoints.certificates import copy_shared_ca
from aurora_lab.emulator.endpoints.router import PortTakenError
from aurora_lab.emulator.runtime import embedded
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError, ServerStartError, ToolError
from aurora_lab.emulator.runtime.files import ServerUser
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.emulator.runtime.select import read_chosen_runtime, select_runtime
lazy from aurora_lab.emulator.controlplane.api.server import HttpServer, start_http_server
lazy from aurora_lab.emulator.controlplane.interfaces import HttpApplications
lazy from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider

log = logging.getLogger(__name__)

if __name__ == "__main__":
    gc.disable()  # until the region is ready, because almost all startup objects are long-lived
MIN_FREE_BYTES = 64 << 20
"""Roughly what one cluster needs: about 30 MB for its volume, and another 30 MB per instance."""
MAX_LOG_BYTES = 5_000_000
LOG_BACKUP_COUNT = 2
HOME_CHECK_SECONDS = 1.0
"""The interval between checks that the region still owns its home."""


def main(arguments: list[str] | None = None) -> int:
    """Run a region until SIGTERM, SIGINT or the lab API stops it, and return the exit code."""
    parser = argparse.ArgumentParser(prog="aurora-lab-region")
    parser.add_argument("--home", type=Path, required=True)
    parser.add_argument("--runtime", default="auto", choices=["auto", "embedded", "containers"])
    parser.add_argument("--scale", type=float, default=DEFAULT_SCALE)
    parser.add_argument(
        "--templates", type=Path, help="folder of a cluster template shared with other regions"
    )
    parser.add_argument("--template-from", type=Path, help="folder of a cluster template to copy")
    parser.add_argument(
        "--short-lived", action="store_true", help="the region runs for minutes and holds no lasting data"
    )
    parser.add_argument(
        "--publish-api", type=int, metavar="PORT", help="serve the API to other machines on this port"
    )
    parser.add_argument(
        "--publish", type=_parse_published_endpoint, action="append", default=[], metavar="PORT=ENDPOINT"
    )
    parser.add_argument(
        "--owner", type=int, help="exit and remove the home when the process with this id exits"
    )
    options = parser.parse_args(arguments)
    published = PublishedPorts(options.publish_api, dict(options.publish)) if options.publish_api else None
    home = Home(options.home.absolute())
    is_owner_alive = _build_liveness_check(options.owner) if options.owner else lambda: True
    set_private_umask()  # Most of the region's files contain passwords and keys.
    try:
        home.ensure_private()
        _configure_logging(home)
        run_region(
            home,
            options.runtime,
            options.scale,
            options.templates,
            options.template_from,
            short_lived=options.short_lived,
            published=published,
            is_owner_alive=is_owner_alive,
        )
        if not is_owner_alive():
            _remove_home(home)
    except HomeLockedError:
        report_to_parent(error=f"A region is already running in {home.folder}.", running=True)
        return 3
    except (
        StateFileError,
        NoFreePortError,
        PortTakenError,
        RuntimeUnavailableError,
        ServerStartError,
        ToolError,
        ValueError,
    ) as error:
        log.exception("the region could not start")
        report_to_parent(error=_disk_full_message(home, error) or str(error))
        return 1
    except OSError as error:
        log.exception("the region could not start")
        cause = f"{error.strerror or error} ({error.filename})"
        report_to_parent(
            error=_disk_full_message(home, error)
            or f"The home {home.folder} cannot be used: {cause}. Choose another with --home."
        )
        return 1
    except Exception as error:
        log.exception("the region failed")
        report_to_parent(
            error=_disk_full_message(home, error) or f"The region failed. See {home.log} for the cause."
        )
        return 1
    return 0


def run_region(
    home: Home,
    runtime_name: str,
    scale: float,
    templates: Path | None,
    template_from: Path | None,
    *,
    short_lived: bool,
    published: PublishedPorts | None,
    is_owner_alive: Callable[[], bool],
) -> None:
    """Lock the home, open the region, and serve until it is stopped, loses its home, or its owner exits."""
    home_lock = HomeLock(home)
    stopping = threading.Event()
    # Exit at once on a signal: nothing is running yet, and fetching PostgreSQL may take minutes.
    for name in (signal.SIGTERM, signal.SIGINT):
        signal.signal(name, lambda *_: sys.exit(1))
    with contextlib.suppress(AttributeError, ValueError):
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
    with contextlib.suppress(AttributeError, OSError, ValueError):
        # To debug a hang, `kill -USR1` writes each thread's stack to region.stderr.
        faulthandler.register(signal.SIGUSR1)
    with contextlib.ExitStack() as stack:
        stack.callback(home_lock.release)
        _restrict_to_owner(home)
        report_to_parent(step="finding PostgreSQL")
        runtime, reason = select_runtime(runtime_name, home.folder)
        for name in (signal.SIGTERM, signal.SIGINT):
            signal.signal(name, lambda *_: stopping.set())
        runtime.make_folder(home.data)
        chosen = read_chosen_runtime(home)
        # A fallback of `auto` isn't recorded, because Docker may be down only for today.
        if chosen != runtime.name and (runtime_name != "auto" or not chosen):
            home.runtime_file.write_text(runtime.name, encoding="utf-8")
        if short_lived and templates is not None:
            copy_shared_ca(templates, home.certificates)
        region = Region(
            home,
            runtime,
            scale,
            templates,
            short_lived=short_lived,
            long_running=not short_lived,
            published=published,
        )
        stack.callback(region.close)
        if (any(region.store.view(CLUSTER)) or any(region.store.view(INSTANCE))) and (
            problem := home.misplaced_data_message()
        ):
            raise StateFileError(problem)
        stack.callback(region.regions.close)
        report_to_parent(step="preparing the database servers")
        if template_from is not None:
            region.engines.default.template.import_from(template_from)
            if region.spares is not None:  # A whole class is signing in.
                region.spares.fills_at_start = False
        region.open()
        region.regions.open_existing()
        info = _start_http_server(region, reason, stopping, stack)
        (home.folder / "aws-config").touch()
        home.write_info(info)
        log.info("ready: %s, router on %s:%d, %s", info.url, info.address, info.port, reason)
        report_to_parent(ready=True)
        gc.enable()
        release_version()  # Cache the version now: no client is waiting, and the source may change later.
        if short_lived:  # Whoever starts a short-lived region is about to create a cluster.
            _preload_rds_api()
        while home_lock.refresh(info) and is_owner_alive() and not stopping.wait(HOME_CHECK_SECONDS):
            pass
        log.info(
            "stopping%s",
            "" if stopping.is_set() else ": the region's home, installation or owner process is gone",
        )


def _restrict_to_owner(home: Home) -> None:
    """Set who may connect besides the owner. Raise RuntimeUnavailableError if the owner can't be told from others."""
    peers.is_guest = GuestList(home.guests_file).allows_user
    peers.server_uid = ServerUser.current().uid
    embedded.admits_everybody = partial(peers.is_guest, peers.UNKNOWN_UID)
    if not peers.can_identify_peers() and not embedded.admits_everybody():
        raise RuntimeUnavailableError(
            "This system doesn't reveal which user has opened a connection, so the region can't keep other users "
            f"out. If you trust all users of this machine, add the line `user *` to the file {home.guests_file}."
        )


def _start_http_server(
    region: Region, runtime_reason: str, stopping: threading.Event, stack: contextlib.ExitStack
) -> RegionInfo:
    # The API is imported only here, so that the clusters' servers start in the meantime.
    applications = HttpApplications(region, runtime_reason, release_version, stopping.set)
    if published := region.frontend.published:
        try:
            server = HttpServer(applications.app, ALL_INTERFACES, published.api)
        except OSError as error:
            raise PortTakenError(
                f"The AWS API cannot listen on port {published.api} ({error.strerror}). Stop the program that uses it."
            ) from error
    else:
        saved = region.store.get(REGION, "http") or {}
        server = start_http_server(applications.app, LOOPBACK, saved.get("port") or any_reachable_port())
    stack.callback(server.close)
    region.store.put(REGION, "http", {"port": server.port})
    record_release(region.store)
    host, port = region.router_address
    return RegionInfo(
        pid=os.getpid(),
        http_port=server.port,
        address=host,
        port=port,
        token=region.identity.token,
        region=region.name,
        runtime=region.runtime.name,
        fault_key=derive_fault_key(region.identity.token),
    )


def _preload_rds_api() -> None:
    _ = RdsProvider  # the first use imports it
    psycopg.pq.version()


def _parse_published_endpoint(text: str) -> tuple[int, str]:
    port, _, name = text.partition("=")
    return int(port), name


def _build_liveness_check(pid: int) -> Callable[[], bool]:
    """Return a function that reports whether the process is still running."""
    try:
        process = psutil.Process(pid)
    except psutil.NoSuchProcess:
        return lambda: False
    return lambda: is_alive(process)


def _remove_home(home: Home) -> None:
    """Remove a home and the temporary folder that was created for it."""
    for folder in (home.data, home.folder):
        shutil.rmtree(folder, ignore_errors=True)
    with contextlib.suppress(OSError):  # The folder isn't empty.
        home.folder.parent.rmdir()


def report_to_parent(**message: Any) -> None:
    """Send a JSON message to the process that started the region, if it is still reading."""
    with contextlib.suppress(OSError, ValueError):
        print(json.dumps(message), flush=True)  # noqa: T201 - the parent reads standard output


def _disk_full_message(home: Home, error: BaseException) -> str | None:
    """Return the message for a full disk, or None if the disk isn't full."""
    # Check the free space too, because a program's error doesn't always mention that the disk is full.
    if is_disk_full_error(error) or min(_free_bytes(home.folder), _free_bytes(home.data)) < MIN_FREE_BYTES:
        return (
            f"There is no space left on the disk of {home.folder} or {home.data}. "
            "Free some space, or choose another home with --home."
        )
    return None


def _free_bytes(folder: Path) -> int:
    existing = next((path for path in (folder, *folder.parents) if path.exists()), Path("/"))
    return shutil.disk_usage(existing).free


def _configure_logging(home: Home) -> None:
    handler = logging.handlers.RotatingFileHandler(
        home.log, maxBytes=MAX_LOG_BYTES, backupCount=LOG_BACKUP_COUNT, encoding="utf-8"
    )
    logging.basicConfig(
        handlers=[handler],
        level=logging.INFO,
        format="%(asctime)s %(levelname)s %(threadName)s %(name)s: %(message)s",
    )
    for noisy in ("botocore", "urllib3", "waitress.queue", "werkzeug", "docker", "testcontainers"):
        logging.getLogger(noisy).setLevel(logging.WARNING)


if __name__ == "__main__":
    sys.exit(main())
