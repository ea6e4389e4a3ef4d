"""The sandbox levels that run a kernel under a supervisor process on this machine."""

import contextlib
import json
import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import IO, Any, Protocol

import psutil

from aurora_lab.grader.forked import NOTHING_SHARED, SharedResources
from aurora_lab.grader.sandbox import landlock, seatbelt, supervisor
from aurora_lab.grader.sandbox.base import (
    LIMITS_ONLY,
    ONLY_ITS_REGION,
    ResourceLimits,
    Sandbox,
    SandboxedProcess,
    SandboxError,
    SandboxJob,
    describe_exit_code,
)
from aurora_lab.grader.sandbox.users import lease_unused_uid

STOP_TIMEOUT_SECONDS = 10.0
SPARE_THREADS = 2000
"""How many threads the grader's user may start elsewhere, such as for other submissions, while a kernel runs."""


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
            [sys.executable, "-I", supervisor.__file__, "keep", str(spec_file)],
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
    def __init__(self, supervisor_process: SupervisorProcess, limits: ResourceLimits, log: Path) -> None:
        self._log = log
        self._supervisor = supervisor_process
        self._limits = limits

    def is_alive(self) -> bool:
        return self._supervisor.poll() is None

    def exit_reason(self) -> str:
        if (code := self._supervisor.poll()) == supervisor.EXIT_SETUP_FAILED:
            # A kernel can exit with this code, too, but can't write to the log.
            for line in self._log.read_text(errors="replace").splitlines()[-1:]:
                return f"The sandbox could not be set up: {line}."
        return describe_exit_code(code, self._limits)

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
    """Runs kernels with resource limits only. Its subclasses isolate them."""

    level = LIMITS_ONLY
    description = "as you, with limits only: a submission can read what you can read, including the solutions"

    def __init__(self, shared: SharedResources = NOTHING_SHARED) -> None:
        self._shared = shared

    def start(self, job: SandboxJob) -> SandboxedProcess:
        spec_file = job.private / "keeper.json"
        spec = {"namespaces": self.has_private_network, "landlock": 0} | self._build_spec(job)
        spec_file.write_text(json.dumps(spec, default=os.fspath))
        log_file = job.private / "keeper.log"
        with log_file.open("wb") as log:
            process = self._shared.fork_supervisor(spec_file, log) or _SpawnedSupervisor(spec_file, log)
        return _SupervisedKernel(process, job.limits, log_file)

    def _build_spec(self, job: SandboxJob) -> dict[str, Any]:
        return job.as_spec()


class NamespaceSandbox(ProcessSandbox):
    level = "user"
    has_private_network = needs_known_ports = True

    def __init__(self, shared: SharedResources = NOTHING_SHARED) -> None:
        super().__init__(shared)
        # Root never takes a user namespace: its uid alone would let a kernel write to /proc/sys.
        self._user = lease_unused_uid() if os.geteuid() == 0 else None
        self.description = (
            "as another user, " * bool(self._user) + f"in Linux namespaces of its own, {ONLY_ITS_REGION}"
        )

    def _build_spec(self, job: SandboxJob) -> dict[str, Any]:
        (root := job.private / "root").mkdir(exist_ok=True)
        # RLIMIT_NPROC counts separately in a user namespace.
        return (
            job.as_spec(self._user.uid if self._user else None, other_threads=0)
            | job.files()
            | {"root": root}
        )


class LandlockSandbox(ProcessSandbox):
    level = "landlock"
    description = f"under Landlock and seccomp, {ONLY_ITS_REGION}"
    needs_known_ports = True

    def __init__(self, shared: SharedResources = NOTHING_SHARED) -> None:
        super().__init__(shared)
        self._abi = landlock.usable_abi()
        if not self._abi:
            raise SandboxError("it needs Linux 6.2 or newer, with Landlock turned on")

    def _build_spec(self, job: SandboxJob) -> dict[str, Any]:
        own = (item.info for item in psutil.process_iter(["uids", "num_threads"]))
        threads = sum(
            item["num_threads"] or 0 for item in own if item["uids"] and item["uids"].real == os.getuid()
        )
        return job.as_spec(other_threads=threads + SPARE_THREADS) | job.files() | {"landlock": self._abi}


class SeatbeltSandbox(ProcessSandbox):
    level = "seatbelt"
    description = f"under sandbox-exec, {ONLY_ITS_REGION}"

    def __init__(self, shared: SharedResources = NOTHING_SHARED) -> None:
        super().__init__(shared)
        self._reservation, self.ports = seatbelt.reserve_ports()

    def _build_spec(self, job: SandboxJob) -> dict[str, Any]:
        prefix = seatbelt.command_prefix(seatbelt.BASE_PROFILE, self.ports, **job.files())
        return replace(job, command=[*prefix, *job.command]).as_spec()

    def close(self) -> None:
        self._reservation.close()
