"""The region that is measured, used as a learner uses it."""

from __future__ import annotations

import json
import os
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from itertools import count
from math import sqrt
from statistics import median, stdev
from typing import Any

import click
import psutil
import psycopg
from jupyter_client.manager import KernelManager
from rich.console import Console
from rich.text import Text

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime import background_tools, processes, resource_usage
from aurora_lab.emulator.runtime.environment import jupyter_environment
from aurora_lab.emulator.runtime.timeouts import wait_or_raise
from aurora_lab.testing.cluster import CLASS, Login, ProgramCluster
from aurora_lab.testing.own_region import aws, info_of

USER, PASSWORD = "bench", "bench-mark-1"
DEADLINE_SECONDS = 60.0
ROUNDS = 3
REST_SECONDS = 4.0
"""A pause before each new cluster, as learners have it: an idle region prepares for the next one."""
QUIET_SECONDS = 60.0
"""Until a new cluster is quiet: PostgreSQL writes log of its own for some 40 s, and quiet begins 10 s after that."""
IDLE_SECONDS = 30.0
CHECKS = 15


def seconds_of(action: Callable[[], object]) -> float:
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def until_answer(connect: Callable[[], psycopg.Connection[Any]], in_recovery: str = "f") -> None:
    """Wait until a new connection answers, and leads to a reader (`t`) or a writer (`f`). Raises TimeoutError."""

    def answers() -> bool:
        try:
            with connect() as session:
                return session.execute("SELECT pg_is_in_recovery()::text::char").fetchone() == (in_recovery,)
        except psycopg.OperationalError:
            return False

    wait_or_raise(answers, "a database answers", DEADLINE_SECONDS, 0.005)


class Bench:
    """A region, and the clusters that measurements create in it."""

    def __init__(self, home: Home, large: bool = False) -> None:
        """`large`: also measure what grows, at ten times the usual size and more."""
        self.home = home
        self.large = large
        self._numbers = count(1)

    def start(self) -> float:
        """Start the region; returns how many seconds that takes."""
        return seconds_of(lambda: client.start_region(self.home, "embedded"))

    def start_again(self) -> float:
        """The median of three restarts, in seconds."""
        return median([self.restart() for _ in range(ROUNDS)])

    def restart(self) -> float:
        """Stop the region, and start it on the same home. Returns the seconds of the start."""
        client.stop_region(self.home)
        return self.start()

    @property
    def rds(self) -> Any:
        return aws(self.home)

    def new(self) -> ProgramCluster:
        """A cluster that nobody has created yet."""
        return ProgramCluster(self.home, f"bench{next(self._numbers)}", Login(USER, PASSWORD))

    def cluster(self, instances: int, size: str = CLASS) -> ProgramCluster:
        """Create a cluster, and return when every instance is available and both endpoints answer.

        boto3's waiters come first: constant connection attempts would slow down the servers that are starting.
        """
        made = self.new()
        made.create(instances, size)
        waiter = self.rds.get_waiter("db_instance_available")
        for number in range(1, instances + 1):
            waiter.wait(DBInstanceIdentifier=f"{made.name}-{number}")
        until_answer(made.connect, "f")
        until_answer(lambda: made.connect(made.reader_endpoint), "t" if instances > 1 else "f")
        return made

    @contextmanager
    def for_now(self, instances: int, size: str = CLASS) -> Iterator[ProgramCluster]:
        """Create a cluster with its servers running, and remove it afterwards."""
        made = self.cluster(instances, size)
        made.wait()
        yield made
        made.delete()

    def three_instances(self) -> float:
        """Seconds from the first API call to answers on both endpoints of a cluster of three. Median of three."""
        took = []
        client.call_lab_api(self.home, "scale", {"scale": 100})
        for _ in range(ROUNDS):
            time.sleep(REST_SECONDS)
            self.rds.describe_db_clusters()
            began = time.perf_counter()
            made = self.cluster(3)
            took.append(time.perf_counter() - began)
            made.wait()
            made.delete()
        client.call_lab_api(self.home, "scale", {"scale": 10})
        return median(took)

    def memory(self, size: str) -> tuple[int, int]:
        """Bytes (PSS) of the region and three servers of a class: just after work, and when nobody looks.

        Storage nodes are measured with the volume.
        """
        with self.for_now(3, size):
            time.sleep(3.0)
            status = client.region_status(self.home)
            time.sleep(QUIET_SECONDS)
            quiet = median([self._memory_after(1.0) for _ in range(ROUNDS)])  # autovacuum comes and goes
        servers = sum(item["memory_bytes"] for cluster in status["clusters"] for item in cluster["instances"])
        return int(status["memory_bytes"] + servers), int(quiet)

    def _memory_after(self, seconds: float) -> int:
        time.sleep(seconds)
        family = processes.process_tree(psutil.Process(info_of(self.home).pid))
        return resource_usage.memory_bytes(
            each.pid
            for each in family
            if background_tools.parse_tool_folder(processes.read_command_line(each)) is None
        )

    def idle(self, clusters: int, running: int) -> tuple[float, float, float]:
        """With this many clusters in all, of which some have an instance: the shares of a processor that the region
        and all of its servers take, and the seconds of a `region_status`.
        """
        there = client.region_status(self.home)["clusters"]
        more = [self.new() for _ in range(clusters - len(there))]
        for number, each in enumerate(more, sum(bool(cluster["instances"]) for cluster in there)):
            each.create(int(number < running))
        for each in more:
            each.wait()
        region = psutil.Process(info_of(self.home).pid)

        def used() -> tuple[float, float]:
            servers = resource_usage.cpu_seconds(each.pid for each in region.children(recursive=True))
            return sum(region.cpu_times()[:2]), servers

        time.sleep(QUIET_SECONDS)
        before = used()
        time.sleep(IDLE_SECONDS)
        own, servers = ((now - then) / IDLE_SECONDS for now, then in zip(used(), before, strict=True))
        return (
            own,
            servers,
            median([seconds_of(lambda: client.region_status(self.home)) for _ in range(ROUNDS)]),
        )

    def check_in_notebook(self) -> tuple[float, float]:
        """Seconds for an empty cell and for a cell with a check, in a kernel that has run both before."""
        info = self.home.info()
        assert info is not None
        manager = KernelManager(kernel_name="python3")
        # ipykernel warns on stderr that a kernel on loopback is not encrypted.
        environment = {**jupyter_environment(os.environ), **self.home.environment(info)}
        manager.start_kernel(env=environment, stderr=subprocess.DEVNULL)
        kernel = manager.blocking_client()
        kernel.start_channels()
        try:
            kernel.wait_for_ready(timeout=DEADLINE_SECONDS)

            def run(code: str) -> float:
                began = time.perf_counter()
                reply = kernel.execute_interactive(code, timeout=DEADLINE_SECONDS, output_hook=lambda _: None)
                took = time.perf_counter() - began
                if reply["content"]["status"] != "ok":
                    raise RuntimeError(f"{code}: {reply['content'].get('evalue')}")
                return took

            run("from aurora_lab import lab")
            check = "lab.check('05.1')"
            run(check)
            return median([run("pass") for _ in range(CHECKS)]), median([run(check) for _ in range(CHECKS)])
        finally:
            kernel.stop_channels()
            manager.shutdown_kernel(now=True)


# Prints the figures of `aurora-lab bench` one by one, so that an early end keeps those measured so far.

MEBIBYTE = 1 << 20


@dataclass(frozen=True, slots=True)
class Row:
    what: str
    value: float | None
    """None if it couldn't be measured."""
    unit: str = ""
    floor: float | None = None
    floor_is: str = ""
    limit: str = ""
    """The promise, in words."""
    kept: bool | None = None
    """Whether the promise was kept in this run; None if there is none."""
    failure: str = ""
    """The reason why there is no value."""
    noise: float | None = None
    """Two standard errors of the ratio, from the slices of this run."""
    within_noise: bool = False
    """The ratio is below its limit, but by less than the noise: this run can't tell them apart."""

    @property
    def ratio(self) -> float | None:
        return self.value / self.floor if self.floor and self.value is not None else None


def compared(what: str, rates: Sequence[float], floors: Sequence[float], floor_is: str, least: float) -> Row:
    """The row for rates that were measured in turns with their floor, and should be at least `least` times that."""
    value, floor = median(rates), median(floors)
    ratios = [rate / beside for rate, beside in zip(rates, floors, strict=True)]
    noise = 2 * stdev(ratios) / sqrt(len(ratios))
    shortfall = least - value / floor
    limit, kept = f"at least {least:.2f}", shortfall <= noise
    return Row(
        what, value, "tps", floor, floor_is, limit, kept, noise=noise, within_noise=0 < shortfall <= noise
    )


class TableReport:
    """A table that grows, with one line for each figure however narrow the output is."""

    def __init__(self, console: Console | None = None) -> None:
        self._console = console or Console()
        self._begun = False
        self.kept = True
        """Whether everything was measured and every promise kept."""

    def __enter__(self) -> TableReport:
        return self

    def __exit__(self, *_: object) -> None:
        """There is no last line."""

    def add(self, row: Row) -> None:
        self.kept &= row.kept is not False and not row.failure
        lines = [_line(row)] if self._begun else [HEAD, _line(row)]
        self._begun = True
        self._console.print(Text("\n".join(lines)), soft_wrap=True)


class JsonReport:
    """A JSON list that grows, and is closed even if the run fails."""

    def __init__(self) -> None:
        self._begun = False
        self.kept = True

    def __enter__(self) -> JsonReport:
        click.echo("[", nl=False)
        return self

    def __exit__(self, *_: object) -> None:
        click.echo("\n]")

    def add(self, row: Row) -> None:
        self.kept &= row.kept is not False and not row.failure
        click.echo("," * self._begun + "\n" + json.dumps({**asdict(row), "ratio": row.ratio}), nl=False)
        self._begun = True


COLUMNS = "{:<68} {:>10}  {:<48} {:>6}  {}"
HEAD = COLUMNS.format("what", "figure", "floor", "ratio", "promise")


def _line(row: Row) -> str:
    if row.value is None:
        return f"{row.what}  failed: {' '.join(row.failure.split())}"
    verdict = "within the noise" if row.within_noise else "kept" if row.kept else "NOT KEPT"
    promise = f"{row.limit} {verdict}" if row.limit else ""
    promise += f" (±{row.noise:.2f})" if row.noise is not None else ""
    floor = f"{row.floor:.3g} {row.unit} ({row.floor_is})" if row.floor else ""
    ratio = f"{row.ratio:.2f}" if row.ratio else ""
    return COLUMNS.format(row.what, f"{_figure(row.value)} {row.unit}", floor, ratio, promise).rstrip()


def _figure(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
