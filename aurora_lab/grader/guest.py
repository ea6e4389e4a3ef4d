"""A submission's place in a region: what its kernel can see of the region's home, and where it can write.

A guest's home looks like the region's, with three differences: it has no token, key or state; its checks answer
"noted", since the grader decides outside; and what is written there is only a claim.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import socket
import stat
import sysconfig
import tempfile
import threading
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from aurora_lab.course.checker import describe_exercise, grading_info_path
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.course.views.live_map import MAP_MODE_ENV_VAR
from aurora_lab.emulator.client import launchers
from aurora_lab.emulator.client.client import RegionError, endpoint_socket_addresses
from aurora_lab.emulator.client.environment import activation_change
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.endpoints.addresses import ALL_INTERFACES
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.environment import Audience
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from aurora_lab.emulator.runtime.ports import is_port_free
from aurora_lab.grader import aws_server, confine
from aurora_lab.grader.confinement import LIMITS, Job, Limits, Sandbox, visible_paths
from aurora_lab.grader.forked import PASSED_ON
from aurora_lab.grader.fresh_region import FreshRegion
from aurora_lab.grader.kernel import LONGEST_SOCKET_FOLDER, GradingKernel, kernel_command, write_connection
from aurora_lab.testing import by_address

LARGEST_RECORD = 1_000_000
SYSTEM_PATH = "/usr/local/bin:/usr/bin:/bin"
MYSQL_PORT = 3306


class Guest:
    """The place of one submission. Each kernel that it starts sees the same folders."""

    def __init__(
        self, region: FreshRegion, sandbox: Sandbox, lesson: Lesson, limits: Limits = LIMITS
    ) -> None:
        """Raises RuntimeUnavailableError if the lesson needs MySQL, and it can't be had or reached here."""
        if lesson.needs_mysql and sandbox.own_network and not is_port_free(region.info.address, MYSQL_PORT):
            # Clusters would get any free port, and doors are opened before there is a cluster.
            raise RuntimeUnavailableError(
                f"Lesson {lesson.id} needs port {MYSQL_PORT} of {region.info.address}, which another program has. "
                "Stop that program while you grade."
            )
        needed = launchers.MYSQL_PROGRAMS if lesson.needs_mysql else ()
        self._mysql = [ensure_mysql_binaries(default_version()).path(name) for name in needed]
        """MySQL's client programs, if the lesson needs them."""
        self.region = region
        self._limits = limits
        self.sandbox = sandbox
        self._lesson = lesson
        self._kernels = 0
        self._private = Path(tempfile.mkdtemp(prefix="notes-", dir=region.folder))
        self.share = region.folder / "share"
        self.home = Home(self.share / "home")
        self.work = self.share / "work"
        self._make_home()

    def kernel(self) -> GradingKernel:
        """Start a kernel. Raises KernelDiedError, SandboxError.

        It finds the files of the kernel before it, unless they exceed the limits: then they are removed.
        """
        self._kernels += 1
        if confine.keeps_too_much([str(self.share)], self._limits.as_dict(count_users=False)):
            shutil.rmtree(self.share, ignore_errors=True)
            self._make_home()
        folder = self.region.folder / f"k{self._kernels}"
        if len(os.fsencode(folder)) > LONGEST_SOCKET_FOLDER:
            folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix("kernel", "/tmp"), dir="/tmp"))
        folder.mkdir(exist_ok=True, mode=0o700)
        connection = write_connection(folder)
        (folder / "bin").mkdir()
        if own := launchers.find_aws_cli({"PATH": SYSTEM_PATH}):
            launchers.write_aws_launcher(folder / "bin" / "aws", own)
        else:
            aws_server.install(folder / "bin", folder / "aws", Path(sysconfig.get_path("scripts")) / "aws")
        for program in self._mysql:
            by_address.install(folder / "bin", program)
        bridge = Bridge(folder / "b", self._doors(), self._endpoints) if self.sandbox.own_network else None
        for path in (folder, connection):
            self.sandbox.own(path)
        job = Job(
            command=kernel_command(connection, folder / "aws"),
            environment=self._environment(folder / "bin"),
            folder=self.work,
            writable=(self.share, folder),
            private=self._private,
            doors=self._doors(),
            bridge=bridge.path if bridge else None,
            limits=self._limits,
            # With the libraries beside their folder.
            visible=[
                each.parents[1] for each in self._mysql[:1] if set(each.parents).isdisjoint(visible_paths())
            ],
        )
        known = json.loads(connection.read_text())
        confined = _Cleaned(self.sandbox.start(job), bridge, folder)
        return GradingKernel(confined, known)

    def evidence(self, exercise: str) -> dict[str, Any]:
        """What the notebook claims for an exercise; nothing if its record isn't valid."""
        text = read_claim(self.share, ("home", "course", f"lesson-{self._lesson.id}.json"))
        try:
            found = json.loads(text)
            evidence = found[exercise]["evidence"]
        except (ValueError, KeyError, TypeError, RecursionError):
            return {}
        return evidence if isinstance(evidence, dict) else {}

    def close(self) -> None:
        shutil.rmtree(self._private, ignore_errors=True)

    def _make_home(self) -> None:
        if self.sandbox.user is not None:
            # The region answers no other user of this machine.
            self.region.home.guests_file.write_text(f"user {self.sandbox.user}\n")
        desk = grading_info_path(self.home)
        for folder in (self.share, self.home.folder, self.home.certificates, desk.parent, self.work):
            folder.mkdir(mode=0o700)
        # Process 1 exists in every namespace, so the region seems to run.
        self.home.write_info(replace(self.region.info, token="", pid=1))
        shutil.copyfile(self.region.home.ca_file, self.home.ca_file)
        (self.home.folder / "aws-config").touch()
        secret = {"hints": 0, "right": "", "why": ""}
        exercises = [describe_exercise(item) | secret for item in self._lesson.exercises.values()]
        desk.write_text(json.dumps({"exercises": exercises}))
        for path in (self.share, *self.share.rglob("*")):
            self.sandbox.own(path)

    def _doors(self) -> list[tuple[str, int]]:
        info = self.region.info
        if self._mysql:  # each of its endpoints has an address of its own, which nobody knows yet
            return [("127.0.0.1", info.http_port), (ALL_INTERFACES, info.port), (ALL_INTERFACES, MYSQL_PORT)]
        return [("127.0.0.1", info.http_port), (info.address, info.port)]

    def _endpoints(self) -> list[Address]:
        """Where the region's endpoints listen right now."""
        info = self.region.info
        with contextlib.suppress(RegionError):
            return [(info.address, info.port), *endpoint_socket_addresses(self.region.home).values()]
        return []

    def _environment(self, programs: Path) -> dict[str, str]:
        """The kernel's environment, with only the time zone from the grader's own."""
        plain = {name: os.environ[name] for name in PASSED_ON if name in os.environ}
        plain |= {"PATH": SYSTEM_PATH, "HOME": str(self.work), "USER": "learner", "LOGNAME": "learner"}
        inside = activation_change(
            self.home, self.region.info, find_psql_folder(), plain, audience=Audience.NOTEBOOK
        ).apply(plain)
        inside["PATH"] = f"{programs}{os.pathsep}{inside['PATH']}"
        return {
            **inside,
            "IPYTHONDIR": str(self.share / "ipython"),
            "PYTHONDONTWRITEBYTECODE": "1",
            MAP_MODE_ENV_VAR: "still",
        }


class _Cleaned:
    """A kernel, and what was made for it alone."""

    def __init__(self, confined: Any, bridge: Bridge | None, folder: Path) -> None:
        self._confined = confined
        self._bridge = bridge
        self._folder = folder

    def alive(self) -> bool:
        return bool(self._confined.alive())

    def ended_by(self) -> str:
        return str(self._confined.ended_by())

    def computed(self) -> float:
        return float(self._confined.computed())

    def end(self) -> None:
        self._confined.end()
        if self._bridge:
            self._bridge.close()
        shutil.rmtree(self._folder, ignore_errors=True)


def read_claim(root: Path, parts: Iterable[str]) -> bytes:
    """The content of a file in a folder that somebody else can change at any moment; empty unless it's a small, plain
    file.

    It follows no links, and waits for nothing.
    """
    *folders, name = parts
    with contextlib.ExitStack() as stack:
        try:
            here = os.open(root, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
            stack.callback(os.close, here)
            for folder in folders:
                here = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=here)
                stack.callback(os.close, here)
            file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=here)
            stack.callback(os.close, file)
            if not stat.S_ISREG(os.fstat(file).st_mode):
                return b""
            text = os.read(file, LARGEST_RECORD + 1)
        except OSError:
            return b""
    return text if len(text) <= LARGEST_RECORD else b""


# The only way out of a submission's network: sockets opened inside it and answered here, outside.
#
# The first process inside listens where the region would listen and hands its sockets over, once, before any of the
# learner's code runs. What is accepted on them is passed on to the region, and to nothing else.

Address = tuple[str, int]
MOST_CONNECTIONS = 200
SECONDS = 30.0
"""How long the first process inside may take to hand its sockets over."""
PIECE = 1 << 16


class Bridge:
    """Waits at `path` for the sockets of one submission; the Nth leads to the Nth of `leads_to`.

    One that listens everywhere leads to the address that a client has called, if that's among the `endpoints`.
    """

    def __init__(
        self, path: Path, leads_to: Sequence[Address], endpoints: Callable[[], Collection[Address]] = tuple
    ) -> None:
        self.path = path
        self._endpoints = endpoints
        self._leads_to = tuple(leads_to)
        self._open: set[socket.socket] = set()
        self._lock = threading.Lock()
        self._places = threading.Semaphore(MOST_CONNECTIONS)
        self._closed = False
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(str(path))
        path.chmod(0o666)
        self._listener.listen(1)
        self._listener.settimeout(SECONDS)
        threading.Thread(target=self._take, daemon=True).start()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            left, self._open = self._open, set()
        for item in (self._listener, *left):
            _close(item)

    def _take(self) -> None:
        """Accept the sockets, once."""
        with contextlib.suppress(OSError), self._listener:
            # It stays open: its end tells the processes inside that the grader is gone.
            inside = self._keep(self._listener.accept()[0])
            inside.settimeout(SECONDS)
            _, files, _, _ = socket.recv_fds(inside, 16, len(self._leads_to))
            for file, leads_to in zip(files, self._leads_to, strict=True):
                door = self._keep(socket.socket(fileno=file))
                threading.Thread(target=self._answer, args=(door, leads_to), daemon=True).start()
            inside.sendall(b"1")

    def _answer(self, door: socket.socket, leads_to: Address) -> None:
        with contextlib.suppress(OSError):
            while True:
                client, _ = door.accept()
                if not self._places.acquire(blocking=False):
                    _close(client)
                    continue
                self._keep(client)
                threading.Thread(target=self._carry, args=(client, leads_to), daemon=True).start()

    def _carry(self, client: socket.socket, leads_to: Address) -> None:
        try:
            with contextlib.suppress(OSError):
                if (
                    leads_to[0] == ALL_INTERFACES
                    and (leads_to := client.getsockname()) not in self._endpoints()
                ):
                    return
                region = self._keep(socket.create_connection(leads_to, timeout=SECONDS))
                for end in (client, region):
                    end.settimeout(None)
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                back = threading.Thread(target=_pump, args=(region, client), daemon=True)
                back.start()
                _pump(client, region)
                back.join()
                self._forget(region)
        finally:
            self._forget(client)
            self._places.release()

    def _keep(self, item: socket.socket) -> socket.socket:
        with self._lock:
            if self._closed:
                item.close()
                raise OSError("the bridge is closed")
            self._open.add(item)
        return item

    def _forget(self, item: socket.socket) -> None:
        with self._lock:
            self._open.discard(item)
        item.close()


def _pump(source: socket.socket, target: socket.socket) -> None:
    """Carry bytes until one side ends, and tell the other side."""
    try:
        while piece := source.recv(PIECE):
            target.sendall(piece)
        target.shutdown(socket.SHUT_WR)
    except OSError:
        for end in (source, target):
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


def _close(item: socket.socket) -> None:
    # A thread that waits in accept or recv is woken by the shutdown, not by the close.
    with contextlib.suppress(OSError):
        item.shutdown(socket.SHUT_RDWR)
    item.close()
