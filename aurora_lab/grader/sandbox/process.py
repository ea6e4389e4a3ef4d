"""The sandbox levels "user" and "limits", which run a kernel under a supervisor process on this machine."""

from __future__ import annotations

import contextlib
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import IO, Protocol

import psutil

from aurora_lab.grader.forked import NOTHING_SHARED, SharedResources
from aurora_lab.grader.sandbox import supervisor
from aurora_lab.grader.sandbox.base import (
    ResourceLimits,
    Sandbox,
    SandboxedProcess,
    SandboxJob,
    describe_exit_code,
    hidden_folders,
    visible_paths,
)
from aurora_lab.grader.sandbox.users import UidLease

STOP_TIMEOUT_SECONDS = 10.0


class SupervisorProcess(Protocol):
    """The parent process of a kernel, which enforces its limits."""

    pid: int

    def poll(self) -> int | None:
        """Return the exit code, or None if it is still running."""

    def disconnect(self) -> None:
        """Close the connection to the supervisor, which then kills the kernel and exits."""

    def wait(self, seconds: float | None = None) -> int | None:
        """Return the exit code, or None if it is still running after `seconds`."""

    def kill(self) -> None:
        """Send SIGKILL to the supervisor."""


class _SpawnedSupervisor:
    """A supervisor that was started as a subprocess instead of being forked by the fork server."""

    def __init__(self, spec_file: Path, log: IO[bytes]) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-I", "-S", supervisor.__file__, "keep", str(spec_file)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=log,
            # The grader handles Ctrl-C itself, so the supervisor must not receive it.
            start_new_session=True,
            env={},
        )
        self.pid = self._process.pid
        self.poll = self._process.poll
        self.kill = self._process.kill

    def disconnect(self) -> None:
        if self._process.stdin is not None:
            with contextlib.suppress(OSError):
                self._process.stdin.close()

    def wait(self, seconds: float | None = None) -> int | None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(seconds)
        return self._process.returncode


class _SupervisedKernel:
    def __init__(self, supervisor_process: SupervisorProcess, limits: ResourceLimits) -> None:
        self._supervisor = supervisor_process
        self._limits = limits

    def is_alive(self) -> bool:
        return self._supervisor.poll() is None

    def exit_reason(self) -> str:
        return describe_exit_code(self._supervisor.poll(), self._limits)

    def cpu_seconds(self) -> float:
        cpu_times = [0.0]
        with contextlib.suppress(psutil.Error):
            for process in psutil.Process(self._supervisor.pid).children(recursive=True):
                with contextlib.suppress(psutil.Error):
                    times = process.cpu_times()
                    cpu_times.append(times.user + times.system)
        return max(cpu_times)

    def terminate(self) -> None:
        self._supervisor.disconnect()
        if self._supervisor.wait(STOP_TIMEOUT_SECONDS) is None:
            self._supervisor.kill()
            self._supervisor.wait()


class ProcessSandbox(Sandbox):
    """Runs kernels with resource limits and, given a leased uid, as that user and optionally in namespaces."""

    def __init__(
        self, user: UidLease | None, namespaces: bool, shared: SharedResources = NOTHING_SHARED
    ) -> None:
        self._user = user
        self._shared = shared
        self.has_private_network = namespaces
        self.guest_uid = user.uid if user and not namespaces else None
        self.level = "user" if user else "limits"
        if user and namespaces:
            self.description = (
                "as another user, in namespaces of its own, with network access only to its region"
            )
        elif user:
            self.description = (
                "as another user with resource limits; this machine doesn't allow namespaces, so a submission "
                "can use the network and read world-readable files"
            )
        else:
            requirement = (
                "Python and aurora-lab in folders that every user may read" if os.geteuid() == 0 else "root"
            )
            self.description = (
                "as you, with limits only: a submission can read what you can read, including the checks and "
                f"solutions (isolating it needs a container engine, or {requirement})"
            )

    def start(self, job: SandboxJob) -> SandboxedProcess:
        root = job.private / "root"
        root.mkdir(exist_ok=True)
        spec = job.as_spec(self._user.uid if self._user else None) | {
            "namespaces": self.has_private_network,
            "root": root,
            "visible": [*visible_paths(), *job.visible],
            "hidden": hidden_folders(),
        }
        spec_file = job.private / "keeper.json"
        spec_file.write_text(json.dumps(spec, default=os.fspath))
        with (job.private / "keeper.log").open("ab") as log:
            process = self._shared.fork_supervisor(spec_file, log) or _SpawnedSupervisor(spec_file, log)
        return _SupervisedKernel(process, job.limits)
