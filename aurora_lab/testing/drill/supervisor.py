"""Starts and restarts the program under test, so that it writes steadily before each fault."""

import random
import time
from collections.abc import Callable

from aurora_lab.common.timeouts import StallTimeout, wait_until
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import (
    STEADY_SECONDS,
    DrillError,
)
from aurora_lab.testing.drill.output import (
    describe_exit,
    output_excerpt,
)
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.recorder import Recorder
from aurora_lab.testing.write_probe import DrillProbe

TOLERATED_PAUSE_SECONDS = 0.5
"""A pause up to this length never counts as an interruption, however fast the program usually writes."""
QUIET_SECONDS = 2.0
"""The shortest time for which a shared database is watched for other clients' writes."""
POLL_SECONDS = 0.05
MAX_CONTROL_RUN_SECONDS = 30.0
"""The limit on a run without faults that shows whether a part of a program stops by itself."""
JITTER_INTERVALS = 4
"""A fault comes at a random moment within this many of the program's write intervals, or within a second."""
WARM_UP_SECONDS = 5.0
"""How long a program runs before its first fault, so that the drill knows its less frequent kinds of transaction."""


class Supervisor:
    """Any method that starts the program may raise DrillError."""

    def __init__(
        self,
        program: ProgramUnderTest,
        recorder: Recorder,
        probe: DrillProbe,
        options: DrillOptions,
        rng: random.Random,
    ) -> None:
        self._program = program
        self._recorder = recorder
        self._probe = probe
        self._options = options
        self._rng = rng
        self.is_healthy = False
        """Whether the program is running and has recovered from the last incident."""
        self.calm: tuple[float, float] | None = None
        """When the last fault was over, and the program's last write until then. The next baseline can begin there."""
        self.has_lost_hosts: Callable[[], bool] = lambda: False
        self.has_other_writer = False
        self._started_at = 0.0
        self._first_write_at = 0.0
        self._quiet_seconds = QUIET_SECONDS
        """How long a shared database must go without a write before the program starts."""

    def ensure_steady_writes(self) -> tuple[float, float]:
        """Wait until the program writes steadily, restarting it if needed.

        Return the start of the steady period and the longest interval between two writes.
        """
        if not self.is_healthy or self.has_lost_hosts():
            self._program.stop()
            self._start_program()
        baseline_start, previous_write = self.calm or (time.time(), self._probe.last_program_write)
        self.calm = None
        write_interval = self._measure_write_interval(baseline_start, previous_write)
        # It may only have paused during start-up.
        if write_interval is not None and write_interval > STEADY_SECONDS:
            second_interval = self._measure_write_interval(time.time(), self._probe.last_program_write)
            write_interval = second_interval and min(write_interval, second_interval)
        may_have_other_writer = self._options.is_shared and not self.has_other_writer
        if may_have_other_writer and write_interval is not None and write_interval > self._quiet_seconds:
            # Such rare writes may come from another client, which was idle when the program started.
            self._quiet_seconds = 2 * write_interval
            self.is_healthy = False
            return self.ensure_steady_writes()
        if self._options.check_kinds:
            time.sleep(max(0.0, self._first_write_at + WARM_UP_SECONDS - time.time()))
        time.sleep(self._rng.random() * min(1.0, JITTER_INTERVALS * (write_interval or 0.0)))
        if write_interval is not None and (self._options.restart_on_exit or self._program.exit_code is None):
            return baseline_start, write_interval
        if self.is_healthy:  # this may be a late effect of the last incident
            self.is_healthy = False
            return self.ensure_steady_writes()
        code = self._program.exit_code
        problem = (
            f"wrote nothing more for {self._options.first_write_timeout:.0f} s"
            if code is None
            else describe_exit(code)
        )
        raise DrillError(
            f"The program {problem}, although no fault had been injected since it started. It has to keep "
            f"writing. {self._describe_output()}"
        )

    def keep_running(self) -> bool:
        """Return whether the program is running, after restarting it if it has exited and restarts are enabled."""
        self._options.check_resources()
        if self._program.exit_code is not None and self._options.restart_on_exit:
            self._program.stop()
            self._program.start()
            return True
        return self._program.exit_code is None

    def start_control_run(self, step: str) -> None:
        """Restart the program, and let it run without faults for as long as it had run, up to a limit.

        That rules out a harmless cause: it may have finished a task, such as filling a cache, just as the fault began.
        """
        age = min(time.time() - self._started_at, MAX_CONTROL_RUN_SECONDS)
        self._program.stop()
        self._start_program()
        self._options.progress(step)
        time.sleep(max(0.0, self._started_at + age - time.time()))
        self.is_healthy = True

    def _start_program(self) -> None:
        """Start the program and wait for its first write."""
        if self._options.is_shared and not self.has_other_writer:
            self.has_other_writer = self._detect_other_writer()
        self._options.progress("waiting for the program's first write")
        started_at = time.time()
        timeout = StallTimeout(self._options.first_write_timeout)
        self._started_at = started_at
        self.calm = None
        self.has_lost_hosts = self._program.resolution.watch_mount()
        try:
            self._program.start()
        except OSError as error:
            raise DrillError(f"The program can't be started: {error}.") from error
        while self._probe.last_program_write < started_at:
            self._options.check_resources()
            if self._program.exit_code is not None:
                raise DrillError(
                    f"The program {describe_exit(self._program.exit_code)} before it had written anything. "
                    f"{self._describe_output()}"
                )
            if timeout.expired():
                raise DrillError(
                    f"The program wrote nothing to the cluster in {self._options.first_write_timeout:.0f} s. It must "
                    "connect with $DATABASE_URL (or the other variables that `aurora-lab drill --help` lists) "
                    f"and keep writing. {self._describe_output()}"
                )
            time.sleep(POLL_SECONDS)
        self._first_write_at = time.time()

    def _detect_other_writer(self) -> bool:
        """Return whether the database gets a write while the program isn't running."""
        since = time.time() + TOLERATED_PAUSE_SECONDS  # the stopped program's last commit may still arrive
        wait_until(
            lambda: self._probe.last_success > since + self._quiet_seconds,
            READY_TIMEOUT_SECONDS + self._quiet_seconds,
        )
        return self._probe.last_program_write > since

    def _measure_write_interval(self, since: float, previous_write: float) -> float | None:
        """Watch the program and return the longest interval between two writes, or None if it stops writing.

        `previous_write` is its last write before `since`.
        """
        write_interval = 0.0
        if (latest_write := self._probe.last_program_write) > previous_write:
            write_interval = self._recorder.longest_write_gap(previous_write, latest_write)
            previous_write = latest_write
        timeout = StallTimeout(self._options.first_write_timeout)
        deadline = max(since + STEADY_SECONDS, time.time())
        while previous_write < deadline:
            latest_write = self._probe.last_program_write
            write_interval = max(write_interval, latest_write - previous_write)
            previous_write = latest_write
            if not self.keep_running() or timeout.expired(previous_write):
                return None
            time.sleep(POLL_SECONDS)
        return write_interval

    def _describe_output(self) -> str:
        lines = output_excerpt(self._program.recent_output())
        return "\n".join(["It printed:", *lines]) if lines else "It printed nothing."
