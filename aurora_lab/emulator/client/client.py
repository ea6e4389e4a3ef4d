"""How other processes start, stop and query a region."""

from __future__ import annotations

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

import psutil
from filelock import FileLock, Timeout

from aurora_lab.emulator.controlplane.home import TOKEN_HEADER, Home, RegionInfo
from aurora_lab.emulator.controlplane.orphans import end_servers
from aurora_lab.emulator.controlplane.release import code
from aurora_lab.emulator.controlplane.state.clock import DEFAULT_SCALE
from aurora_lab.emulator.runtime.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.emulator.runtime.package_cache import cache_folder
from aurora_lab.emulator.runtime.processes import is_alive
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_until

START_SECONDS = 180.0
"""How long nothing may move while a region starts, which may have to fetch PostgreSQL first."""
GUARD_SECONDS = 1.0
"""How often to look whether something moves."""
STOP_SECONDS = 90.0
KILL_SECONDS = 10.0
ASK_SECONDS = 15.0
ALREADY_RUNNING = 3
"""The exit code of a region whose home is taken."""
NOT_RUNNING = "The region is not running. Start it with `aurora-lab start`."
Progress = Callable[[str], None]


class RegionProcess(Protocol):
    """A region's process while it starts."""

    @property
    def stdout(self) -> IO[bytes] | None:
        """Where the process reports its progress."""

    def wait(self) -> int | None:
        """The exit code, once the process has ended."""

    def kill(self) -> None:
        """End the process."""

    def let_go(self) -> None:
        """Leave the process running: nobody will wait for its end."""


Launcher = Callable[[Sequence[str], Path, Mapping[str, str], IO[bytes]], RegionProcess]
"""Starts a region's process with the daemon's arguments, in a folder, with an environment; errors go to the file."""


class RegionError(Exception):
    """The region cannot do what was asked; the message is one sentence that says what to do."""


class RegionTroubleError(RegionError):
    """The region runs, but has a problem: its container engine is gone, for instance."""


class SilentRegionError(RegionError):
    """The region's process runs, but does not answer."""

    def __init__(self, pid: int, *, refuses: bool) -> None:
        """`refuses`: the region accepts no connections, like one that is just starting or stopping."""
        super().__init__(
            f"The region runs (process {pid}) and does not answer. It may be busy, or on its way up or down: try again "
            "in a moment. `aurora-lab stop` ends it all the same; its clusters and their data stay."
        )
        self.refuses = refuses


def running(home: Home) -> RegionInfo | None:
    """The region that runs on this home, or None. Raises SilentRegionError if it does not answer."""
    found = _heard(home, "clock")
    return found[0] if found is not None else None


def last_seen(home: Home) -> tuple[RegionInfo, dict[str, Any]] | None:
    """Like `running`, with the region's status, which is empty if the region has a problem."""
    return _heard(home, "status")


def _heard(home: Home, question: str) -> tuple[RegionInfo, dict[str, Any]] | None:
    info = home.info()
    if info is None or not psutil.pid_exists(info.pid):
        return None
    try:
        answer = dict(_call(info, question, None, seconds=ASK_SECONDS))
        # After a region was killed, another home's region may have its port. A graded submission sees only
        # its own processes: for it, the id is 1.
        ours = info.pid == 1 or answer.get("pid", info.pid) == info.pid
        return (info, answer) if ours else None
    except RegionError:  # The region has answered.
        return info, {}
    except (OSError, HTTPException, ValueError) as error:
        if not _is_held(home, info):
            return None
        raise _silence(info, error) from error


def _silence(info: RegionInfo, error: Exception) -> SilentRegionError:
    reason = getattr(error, "reason", error)
    return SilentRegionError(info.pid, refuses=isinstance(reason, ConnectionRefusedError))


def _is_held(home: Home, info: RegionInfo) -> bool:
    """Whether the region's process lives. Process ids are reused, but only it holds the home's lock."""
    if not psutil.pid_exists(info.pid):
        return False
    try:
        with FileLock(home.lock_file, timeout=0):
            return False
    except Timeout:
        return True
    except OSError:  # A home that this user can only read.
        return True


def start(
    home: Home,
    runtime: str = "auto",
    scale: float = DEFAULT_SCALE,
    progress: Progress = lambda _step: None,
    *,
    templates: Path | None = None,
    launcher: Launcher | None = None,
) -> RegionInfo:
    """Start the region if it does not run, and return once it is ready. Raises RegionError.

    `templates` holds the cluster template where others use it, too; see `Region`. `launcher` starts the process.
    """
    patience = StallTimeout(START_SECONDS)
    try:
        home.close_to_others()
    except OSError as error:
        raise RegionError(
            f"The home {home.folder} cannot be made ({error.strerror}). Choose another one with --home."
        ) from error
    while not patience.expired(_fetched()):
        try:
            info = running(home)
        except SilentRegionError as error:
            if not error.refuses:
                raise
            progress("waiting for a region that is being stopped")
            sleep(0.05)
            continue
        if info is not None:
            return info
        arguments = ["--home", str(home.folder), "--runtime", runtime, "--scale", str(scale)]
        arguments += ["--templates", str(templates)] if templates else []
        if _launch(home, arguments, launcher or as_program, progress):
            continue
        # Another process is starting or stopping the region on this home: wait for the result.
        progress("waiting for a region that is being started")
        sleep(0.05)
    raise RegionError(f"The region was not ready, and nothing moved any more; {home.log} says why.")


def stop(home: Home) -> bool:
    """Stop the region and its servers, cleanly if that still works; False if none ran. Raises RegionError."""
    info = home.info()
    if info is None or not _is_held(home, info):
        return False
    process = psutil.Process(info.pid)
    try:
        _call(info, "stop", {}, seconds=ASK_SECONDS)
    except (OSError, HTTPException, ValueError):
        # A signal also stops it cleanly; a suspended process has to be resumed for that.
        with contextlib.suppress(psutil.NoSuchProcess):
            process.resume()
            process.terminate()
    if not _has_ended(process, STOP_SECONDS):
        with contextlib.suppress(psutil.NoSuchProcess):
            process.kill()
        if not _has_ended(process, KILL_SECONDS):
            raise RegionError(f"The region (process {info.pid}) does not end; {home.log} may say why.")
        end_servers(home, (info.runtime,))
    with contextlib.suppress(psutil.Error):
        process.wait(0)
    return True


def _has_ended(process: psutil.Process, seconds: float) -> bool:
    # A JupyterLab that started the region may not reap its process, which then keeps its id.
    return wait_until(lambda: not is_alive(process), seconds, 0.01)


def status(home: Home) -> dict[str, Any]:
    """The region's status. Raises RegionError if none runs."""
    answer = ask(home, "status")
    assert isinstance(answer, dict)
    return answer


def clock_scale(home: Home) -> float:
    """How many lab seconds pass in a real second. Raises RegionError if no region runs."""
    try:
        return float(ask(home, "clock")["scale"])
    except RegionError:  # The region may run an earlier release.
        return float(status(home)["scale"])


LOOK_SECONDS = 2.0
"""The timeout for the live map: the region answers in milliseconds, or something is wrong."""


def look(home: Home) -> dict[str, Any]:
    """The current state of the region, for the live map. Raises RegionError if the answer takes too long."""
    answer = ask(home, "live", seconds=LOOK_SECONDS)
    assert isinstance(answer, dict)
    return answer


def ask(home: Home, name: str, body: dict[str, Any] | None = None, seconds: float = 60.0) -> Any:
    """Call the lab interface: to read (`body` None) or to change something. Raises RegionError."""
    info = home.info()
    if info is None:
        raise RegionError(NOT_RUNNING)
    path = f"{name}?region={home.region}" if home.region else name
    try:
        return _call(info, path, body, seconds)
    except (OSError, HTTPException, ValueError) as error:
        raise (_silence(info, error) if _is_held(home, info) else RegionError(NOT_RUNNING)) from error


def _call(info: RegionInfo, name: str, body: dict[str, Any] | None, seconds: float = 60.0) -> Any:
    request = urllib.request.Request(
        f"{info.url}/_lab/{name}",
        data=None if body is None else json.dumps(body).encode(),
        headers={TOKEN_HEADER: info.token or info.fault_key, "Content-Type": "application/json"},
    )
    # A learner's HTTP proxy must not come between two processes of one machine.
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=seconds) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        with error:
            try:
                message = json.load(error)["error"]
            except (ValueError, KeyError, TypeError):
                message = f"The region answered with HTTP {error.code}."
        in_trouble = error.code >= HTTPStatus.INTERNAL_SERVER_ERROR
        raise (RegionTroubleError if in_trouble else RegionError)(message) from None


class _Program:
    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self._process = process
        self.stdout, self.wait, self.kill = process.stdout, process.wait, process.kill

    def let_go(self) -> None:
        self._process.returncode = 0


def as_program(
    arguments: Sequence[str], folder: Path, environment: Mapping[str, str], errors: IO[bytes]
) -> RegionProcess:
    """Start a region's process as a separate program."""
    process = subprocess.Popen(
        [*PYTHON_COMMAND, "-m", "aurora_lab.emulator.controlplane.daemon", *arguments],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=errors,
        env=dict(environment),
        cwd=folder,
        start_new_session=True,
    )
    return _Program(process)


def _fetched() -> int:
    """How many bytes there are of the programs that are being fetched, by whichever region."""
    found = 0
    for making in cache_folder().glob("packages/.*.new-*"):
        for folder, _, files in os.walk(making):
            with contextlib.suppress(OSError):  # they are being moved
                found += sum(Path(folder, name).lstat().st_size for name in files)
    return found


def _launch(home: Home, arguments: Sequence[str], launcher: Launcher, progress: Progress) -> bool:
    """Start the process and follow it until it is ready. False if the home is taken. Raises RegionError."""
    environment = internal_environment(os.environ)
    # With a memory arena for each of its many threads, glibc would keep several times the memory in use.
    environment.setdefault("MALLOC_ARENA_MAX", "1")
    # Without this it would also keep free memory at the end of the heap, more of it after each large answer.
    environment.setdefault("MALLOC_TRIM_THRESHOLD_", "131072")
    try:
        errors = (home.folder / "region.stderr").open("wb")
    except OSError as error:
        raise RegionError(
            f"The home {home.folder} cannot be written ({error.strerror}). Choose another one with --home."
        ) from error
    with errors:
        process = launcher(arguments, home.folder, environment, errors)
    assert process.stdout is not None
    ended, step = threading.Event(), ""

    def guard() -> None:
        """If a region hangs while it starts, the process that starts it must not hang, too."""
        patience = StallTimeout(START_SECONDS)
        while not ended.wait(GUARD_SECONDS):
            if patience.expired((step, _fetched())):
                process.kill()
                return

    threading.Thread(target=guard, daemon=True).start()
    failure: str | None = None
    try:
        with process.stdout as lines:
            for line in lines:
                message = _message(line)
                if "step" in message:
                    step = message["step"]
                    progress(step)
                if not message.get("running"):
                    failure = message.get("error", failure)
                if message.get("ready"):
                    process.let_go()
                    return True
    finally:
        ended.set()
    if process.wait() == ALREADY_RUNNING:
        return False
    if failure is not None:
        raise RegionError(failure)
    last = ""
    with contextlib.suppress(OSError):
        last = (home.folder / "region.stderr").read_text(errors="replace").strip().rsplit("\n", 1)[-1]
    raise RegionError(
        f"The region ended before it was ready. {last} {home.log} says more.".replace("  ", " ")
    )


def _message(line: bytes) -> dict[str, Any]:
    try:
        message = json.loads(line)
    except ValueError:
        return {}
    return message if isinstance(message, dict) else {}


# After an update, the region's process is still the earlier release's: it is replaced.
#
# A region keeps the list of the releases that have run on its home, by the digest of the code that its process runs.
# That list decides what happens to another release's region:
#
#     this release is the last one    it is this release's own region: nothing is done
#     this release is not on it       this one is newer: it ends the process, and resumes the clusters
#     this release is on it           the other one is newer: it stays, and a message says how to change that
#
# So a release takes over by itself only once. Two checkouts that share a home don't keep ending each other's region,
# and only `aurora-lab stop` and `aurora-lab start` bring back an older release.

LATER = (
    "This region runs with another aurora-lab, which came after this one. "
    "To run it with this one, use `aurora-lab stop` and then `aurora-lab start`."
)


class Age(Enum):
    """Which release a region belongs to, compared with this one."""

    OURS = auto()
    EARLIER = auto()
    LATER = auto()


@dataclass(frozen=True, slots=True)
class Found:
    """A region that runs."""

    info: RegionInfo
    age: Age
    scale: float
    connections: int
    """Clients that are connected to its databases now."""

    @property
    def sentence(self) -> str:
        """The message that the region is replaced."""
        also = f" Open connections to it end ({self.connections})." if self.connections else ""
        return (
            "aurora-lab has been updated: the region's process is replaced by a new one, "
            f"and its clusters and their data go on.{also}"
        )


def find(home: Home) -> Found | None:
    """The region that runs on this home and answers, or None."""
    seen = last_seen(home)
    if seen is None:
        return None
    info, state = seen
    return Found(info, _age(info, state), float(state.get("scale") or 0), _connections(state))


def replace(home: Home, progress: Progress = lambda _step: None) -> RegionInfo:
    """Replace the region of an earlier release by this one's, with the same runtime and clock speed.

    Returns the region that runs then: other processes may be doing the same. Raises RegionError.
    """
    try:
        with FileLock(home.folder / "update.lock", timeout=START_SECONDS + STOP_SECONDS):
            found = find(home)
            if found is None:
                return start(home, progress=progress)
            if found.age is Age.EARLIER:
                progress("ending the region of the earlier release")
                stop(home)
                return start(home, found.info.runtime, found.scale, progress)
            return found.info
    except Timeout as error:
        raise RegionError(
            f"Somebody else has been replacing the region for too long; {home.log} says why."
        ) from error


def _age(info: RegionInfo, state: dict[str, Any]) -> Age:
    ran = state.get("releases") or []
    # A region can't be ended without its token (in a graded notebook), nor name its release with a problem.
    if not info.token or not state or ran[-1:] == [code()]:
        return Age.OURS
    return Age.LATER if code() in ran else Age.EARLIER


def _connections(state: dict[str, Any]) -> int:
    clusters = state.get("clusters") or []
    servers = [item for cluster in clusters for item in cluster.get("instances") or []]
    return sum(int(item.get("connections") or 0) for item in [*servers, *(state.get("databases") or [])])


def endpoint_addresses(home: Home, seconds: float = 60.0) -> dict[str, str]:
    """Addresses by host name, in all of the lab's Regions. Waits for `seconds`. Raises RegionError."""
    return dict(ask(home, "names", seconds=seconds)["names"])


def endpoint_doors(home: Home) -> dict[str, tuple[str, int]]:
    """By host name, the address and port for clients that can't look it up. Raises RegionError."""
    return {name: (address, port) for name, (address, port) in ask(home, "names")["doors"].items()}
