"""Starts, stops and queries a region from another process, and replaces a region that runs an earlier release."""

import contextlib
import json
import os
import subprocess
import threading
import urllib.error
import urllib.request
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from http import HTTPStatus
from http.client import HTTPException
from pathlib import Path
from time import sleep
from typing import IO, Any, Protocol
lazy from urllib.parse import urlencode

import psutil
from filelock import FileLock, Timeout

from aurora_lab.common.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.common.home import APP_ID_VARIABLE, LESSON_APP_ID_PREFIX, TOKEN_HEADER, Home, RegionInfo
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.common.type_aliases import Document, Environment
from aurora_lab.emulator.controlplane.orphans import stop_orphans
from aurora_lab.emulator.controlplane.release import region_code_digest
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat
lazy from aurora_lab.common.loopback_http import LOOPBACK

DAEMON_MODULE = "aurora_lab.emulator.controlplane.daemon"
START_STALL_SECONDS = 180.0
"""The stall timeout for a region's start. It doesn't run during a download."""
WATCHDOG_POLL_SECONDS = 1.0
"""How often to check whether a starting region makes progress."""
STOP_TIMEOUT_SECONDS = 90.0
KILL_TIMEOUT_SECONDS = 10.0
PROBE_TIMEOUT_SECONDS = 15.0

_NO_RESPONSE_ERRORS = (OSError, HTTPException, ValueError)
EXIT_ALREADY_RUNNING = 3
"""The exit code of a region whose home is locked by another region."""
NOT_RUNNING_MESSAGE = "The region is not running. Start it with `aurora-lab start`."
ProgressCallback = Callable[[str], None]

LIVE_STATE_TIMEOUT_SECONDS = 2.0
"""The timeout for fetching the live map's state. It is short, because a healthy region responds in milliseconds."""

LATER_RELEASE_MESSAGE = (
    "This region runs a later release of aurora-lab than the one you are using. To switch it to your release, "
    "run `aurora-lab stop` and then `aurora-lab start`."
)


class RegionProcess(Protocol):
    """A handle on a region's process during its start."""

    @property
    def stdout(self) -> IO[bytes] | None:
        """The pipe on which the process reports its progress."""

    def wait(self) -> int | None:
        """Wait for the process to exit, and return its exit code."""

    def kill(self) -> None:
        """Kill the process."""

    def detach(self) -> None:
        """Leave the process running, and never wait for it."""


Launcher = Callable[[Sequence[str], Path, Mapping[str, str], IO[bytes]], RegionProcess]
"""Starts a region's process, given the daemon's arguments, a working directory, an environment and a stderr file."""


class RegionError(Exception):
    """A request to the region failed. The message is one sentence that says what to do."""


class RegionUnhealthyError(RegionError):
    """The region is running but responds with a server error, for example because its container engine is down."""


class RegionUnresponsiveError(RegionError):
    """The region's process is running but does not respond."""

    def __init__(self, pid: int, *, connection_refused: bool) -> None:
        """`connection_refused` means that it refused or reset the connection, as it does while it starts or exits."""
        super().__init__(
            f"The region is running (process {pid}) but is not responding. It may be busy, starting or stopping. Retry "
            "in a moment. You can still stop it with `aurora-lab stop`, which keeps its clusters and data."
        )
        self.connection_refused = connection_refused


def find_running_region(home: Home) -> RegionInfo | None:
    """Return the region running on this home, or None. Raise RegionUnresponsiveError if it doesn't respond."""
    result = _probe_region(home, "clock")
    return result[0] if result is not None else None


def find_region_with_status(home: Home) -> tuple[RegionInfo, Document] | None:
    """Like `find_running_region`, but also return the status, which is empty if the region is unhealthy."""
    return _probe_region(home, "status")


def _probe_region(home: Home, route: str) -> tuple[RegionInfo, Document] | None:
    info = home.info()
    if info is None or not psutil.pid_exists(info.pid):
        return None
    try:
        response = dict(_send_request(info, route, None, seconds=PROBE_TIMEOUT_SECONDS))
        # After a region was killed, another home's region may have taken its port. A graded submission sees only its
        # own processes, so the region's process id is 1 there.
        is_ours = info.pid == 1 or response.get("pid", info.pid) == info.pid
        return (info, response) if is_ours else None
    except RegionError:  # an error response still shows that it is running
        return info, {}
    except _NO_RESPONSE_ERRORS as error:
        if not _is_process_alive(home, info):
            return None
        raise _unresponsive_error(info, error) from error


def _unresponsive_error(info: RegionInfo, error: Exception) -> RegionUnresponsiveError:
    reason = getattr(error, "reason", error)
    return RegionUnresponsiveError(info.pid, connection_refused=isinstance(reason, ConnectionError))


def _is_process_alive(home: Home, info: RegionInfo) -> bool:
    """Return whether the region's process runs. Process ids are reused, so also check the home's lock."""
    if not psutil.pid_exists(info.pid):
        return False
    try:
        with FileLock(home.lock_file, timeout=0):
            return False
    except OSError:  # The lock is held (Timeout), or this user can only read the home.
        return True


def start_region(
    home: Home,
    runtime: str = "auto",
    scale: float = DEFAULT_SCALE,
    progress: ProgressCallback = lambda _step: None,
    *,
    templates: Path | None = None,
    launcher: Launcher | None = None,
) -> RegionInfo:
    """Start the region unless it is running, and return once it is ready. Raise RegionError.

    `templates` is a shared folder for the cluster template (see `Region`). `launcher` starts the process.
    """
    timeout = StallTimeout(START_STALL_SECONDS)
    try:
        home.ensure_private()
    except OSError as error:
        raise RegionError(
            f"The home {home.folder} cannot be used ({error.strerror}). Choose another one with --home."
        ) from error
    while not timeout.expired(download_heartbeat()):
        try:
            info = find_running_region(home)
        except RegionUnresponsiveError as error:
            if not error.connection_refused:
                raise
            progress("waiting for a region that is being stopped")
            sleep(0.05)
            continue
        if info is not None:
            return info
        arguments = ["--home", str(home.folder), "--runtime", runtime, "--scale", str(scale)]
        arguments += ["--templates", str(templates)] if templates else []
        if _launch_and_wait(home, arguments, launcher or launch_subprocess, progress):
            continue
        # Another process is starting or stopping the region on this home: wait for the result.
        progress("waiting for a region that is being started")
        sleep(0.05)
    raise RegionError(f"The region stalled before it was ready. See {home.log} for details.")


def stop_region(home: Home) -> bool:
    """Stop the region and its servers, cleanly if possible. Return False if none was running. Raise RegionError."""
    wait_until_stopped = begin_stopping_region(home)
    if wait_until_stopped is not None:
        wait_until_stopped()
    return wait_until_stopped is not None


def begin_stopping_region(home: Home) -> Callable[[], None] | None:
    """Ask the region to stop. Return a function that waits for that, or None if no region was running."""
    info = home.info()
    if info is None or not _is_process_alive(home, info):
        return None
    process = psutil.Process(info.pid)
    try:
        _send_request(info, "stop", {}, seconds=PROBE_TIMEOUT_SECONDS)
    except _NO_RESPONSE_ERRORS:
        # SIGTERM also stops the region cleanly, but a suspended process must be resumed first.
        with contextlib.suppress(psutil.NoSuchProcess):
            process.resume()
            process.terminate()
    return lambda: _wait_or_kill(home, info, process)


def _wait_or_kill(home: Home, info: RegionInfo, process: psutil.Process) -> None:
    if not _wait_for_exit(process, STOP_TIMEOUT_SECONDS):
        with contextlib.suppress(psutil.NoSuchProcess):
            process.kill()
        if not _wait_for_exit(process, KILL_TIMEOUT_SECONDS):
            raise RegionError(
                f"The region (process {info.pid}) could not be stopped. See {home.log} for details."
            )
        stop_orphans(home, (info.runtime,))
    with contextlib.suppress(psutil.Error):
        process.wait(0)


def _wait_for_exit(process: psutil.Process, seconds: float) -> bool:
    # If JupyterLab started the region, it may not reap the process, which then remains a zombie.
    return wait_until(lambda: not is_alive(process), seconds, 0.01)


def region_status(home: Home) -> Document:
    """Return the status that the lab API reports. Raise RegionError if no region is running."""
    response = call_lab_api(home, "status")
    assert isinstance(response, dict)
    return response


def fetch_clock_scale(home: Home) -> float:
    """Return the number of lab seconds per real second. Raise RegionError if no region is running."""
    return float(call_lab_api(home, "clock")["scale"])


def fetch_live_state(home: Home, seconds: float = LIVE_STATE_TIMEOUT_SECONDS) -> Document:
    """Return the region's current state for the live map. Raise RegionError on a timeout."""
    response = call_lab_api(home, "live", seconds=seconds)
    assert isinstance(response, dict)
    return response


def call_lab_api(home: Home, route: str, body: Document | None = None, seconds: float = 60.0) -> Any:
    """Send a GET to `/_lab/ROUTE`, or a POST if there is a `body`, and return the JSON. Raise RegionError."""
    info = home.info()
    if info is None:
        raise RegionError(NOT_RUNNING_MESSAGE)
    path = f"{route}?region={home.region}" if home.region else route
    if route == "fault" and (
        lesson := os.environ.get(APP_ID_VARIABLE, "").partition(LESSON_APP_ID_PREFIX)[2]
    ):
        body = {**(body or {}), "lesson": lesson}
    try:
        return _send_request(info, path, body, seconds)
    except _NO_RESPONSE_ERRORS as error:
        raise (
            _unresponsive_error(info, error)
            if _is_process_alive(home, info)
            else RegionError(NOT_RUNNING_MESSAGE)
        ) from error


def read_lab_api(info: RegionInfo, route: str, **query: object) -> Any:
    """Send a GET to `/_lab/ROUTE`, and return the JSON. Raise RegionError."""
    try:
        return _send_request(info, f"{route}?{urlencode(query)}", None)
    except _NO_RESPONSE_ERRORS as error:
        raise RegionError(NOT_RUNNING_MESSAGE) from error


def _send_request(info: RegionInfo, route: str, body: Document | None, seconds: float = 60.0) -> Any:
    request = urllib.request.Request(
        f"{info.url}/_lab/{route}",
        data=None if body is None else json.dumps(body).encode(),
        headers={TOKEN_HEADER: info.token or info.fault_key, "Content-Type": "application/json"},
    )
    try:
        with LOOPBACK.open(request, timeout=seconds) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        with error:
            try:
                message = json.load(error)["error"]
            except ValueError, KeyError, TypeError:
                message = f"The region responded with HTTP {error.code}."
        is_server_error = error.code >= HTTPStatus.INTERNAL_SERVER_ERROR
        raise (RegionUnhealthyError if is_server_error else RegionError)(message) from None


class _Subprocess:
    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process
        self.stdout = process.stdout
        self.wait = process.wait
        self.kill = process.kill

    def detach(self) -> None:
        self._process.returncode = 0


def launch_subprocess(
    arguments: Sequence[str],
    folder: Path,
    environment: Environment,
    stderr: IO[bytes],
    module: str = DAEMON_MODULE,
) -> RegionProcess:
    """Start the region's daemon in a new Python process. This is the default `Launcher`."""
    process = subprocess.Popen(
        [*PYTHON_COMMAND, "-m", module, *arguments],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=stderr,
        env=dict(environment),
        cwd=folder,
        start_new_session=True,
    )
    return _Subprocess(process)


def _launch_and_wait(
    home: Home, arguments: Sequence[str], launcher: Launcher, progress: ProgressCallback
) -> bool:
    """Start the process and wait until it is ready. Return False if the home is locked. Raise RegionError."""
    environment = internal_environment(os.environ)
    # By default, glibc gives threads separate memory arenas, which would multiply the region's memory use.
    environment.setdefault("MALLOC_ARENA_MAX", "1")
    # Without this, glibc would also keep free memory at the end of the heap, more of it after each large response.
    environment.setdefault("MALLOC_TRIM_THRESHOLD_", "131072")
    try:
        stderr = (home.folder / "region.stderr").open("wb")
    except OSError as error:
        raise RegionError(
            f"The home {home.folder} cannot be written ({error.strerror}). Choose another one with --home."
        ) from error
    with stderr:
        process = launcher(arguments, home.folder, environment, stderr)
    assert process.stdout is not None
    startup_done = threading.Event()
    step = ""

    def watchdog() -> None:
        """Kill a region that stalls during its start, so that the caller doesn't hang with it."""
        timeout = StallTimeout(START_STALL_SECONDS)
        while not startup_done.wait(WATCHDOG_POLL_SECONDS):
            if timeout.expired((step, download_heartbeat())):
                process.kill()
                return

    start_daemon(watchdog)
    failure: str | None = None
    try:
        with process.stdout as lines:
            for line in lines:
                message = parse_json_object(line)
                if "step" in message:
                    step = message["step"]
                    progress(step)
                if not message.get("running"):
                    failure = message.get("error", failure)
                if message.get("ready"):
                    process.detach()
                    return True
    finally:
        startup_done.set()
    if process.wait() == EXIT_ALREADY_RUNNING:
        return False
    if failure is not None:
        raise RegionError(failure)
    last_line = ""
    with contextlib.suppress(OSError):
        last_line = (home.folder / "region.stderr").read_text(errors="replace").strip().rsplit("\n", 1)[-1]
    raise RegionError(
        f"The region exited before it was ready. {last_line} See {home.log} for details.".replace("  ", " ")
    )


class ReleaseAge(Enum):
    """How a running region's release compares with this one.

    After an update, the region's process still runs the earlier release. Each region keeps a list of the releases
    that have run on its home, identified by the digest of their code. This release's position in it decides:

        last in the list    SAME: nothing is done
        not in the list     EARLIER: this release stops the process and resumes the clusters
        elsewhere in it     LATER: the region keeps running, and a message says how to change that

    So a release takes over automatically only once. Two checkouts that share a home don't keep stopping each other's
    region, and only `aurora-lab stop` and `aurora-lab start` bring back an older release.
    """

    SAME = auto()
    EARLIER = auto()
    LATER = auto()


@dataclass(frozen=True, slots=True)
class RunningRegion:
    """The facts that decide whether and how a running region is replaced."""

    info: RegionInfo
    age: ReleaseAge
    scale: float
    connections: int
    """The number of clients connected to its databases."""

    @property
    def upgrade_message(self) -> str:
        """The notice that the region's process is being replaced."""
        warning = f" This closes its open connections ({self.connections})." if self.connections else ""
        return (
            "aurora-lab has been updated, so the region restarts with the new release. Its clusters and their "
            f"data are kept.{warning}"
        )


def inspect_running_region(home: Home) -> RunningRegion | None:
    """Return the release, clock scale and connection count of the region on this home, or None if none runs."""
    result = find_region_with_status(home)
    if result is None:
        return None
    info, status = result
    return RunningRegion(
        info, _compare_release(info, status), float(status.get("scale") or 0), _count_connections(status)
    )


def upgrade_region(home: Home, progress: ProgressCallback = lambda _step: None) -> RegionInfo:
    """Restart a region of an earlier release with this one, keeping its runtime and clock scale.

    Return the region that runs afterwards, which another process may have started. Raise RegionError.
    """
    try:
        with FileLock(home.folder / "update.lock", timeout=START_STALL_SECONDS + STOP_TIMEOUT_SECONDS):
            region = inspect_running_region(home)
            if region is None:
                return start_region(home, progress=progress)
            if region.age is ReleaseAge.EARLIER:
                progress("stopping the region, which runs an earlier release")
                stop_region(home)
                return start_region(home, region.info.runtime, region.scale, progress)
            return region.info
    except Timeout as error:
        raise RegionError(
            f"Timed out waiting for another process that is upgrading the region. See {home.log} for details."
        ) from error


def _compare_release(info: RegionInfo, status: Document) -> ReleaseAge:
    releases = status.get("releases") or []
    # Report SAME, so that the region is left alone, in two more cases: we lack the token that is needed to stop it
    # (as in a graded notebook), or it is unhealthy and so reports no releases.
    if not info.token or not status or releases[-1:] == [region_code_digest()]:
        return ReleaseAge.SAME
    return ReleaseAge.LATER if region_code_digest() in releases else ReleaseAge.EARLIER


def _count_connections(status: Document) -> int:
    clusters = status.get("clusters") or []
    servers = [item for cluster in clusters for item in cluster.get("instances") or []]
    return sum(int(item.get("connections") or 0) for item in [*servers, *(status.get("databases") or [])])


def endpoint_ip_addresses(home: Home, seconds: float = 60.0) -> dict[str, str]:
    """Map the endpoints of all the lab's Regions to IP addresses. `seconds` is the timeout. Raise RegionError."""
    return dict(call_lab_api(home, "names", seconds=seconds)["names"])


def endpoint_socket_addresses(home: Home) -> dict[str, tuple[str, int]]:
    """Map each endpoint to an IP address and port, for clients that can't resolve its name. Raise RegionError."""
    return {name: (address, port) for name, (address, port) in call_lab_api(home, "names")["doors"].items()}
