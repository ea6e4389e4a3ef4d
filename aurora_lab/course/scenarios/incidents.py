"""What lessons do to a cluster to see what its clients see: pay at a gate while the writer dies."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable
from threading import Thread, Timer
from typing import Any

from aurora_lab.course.cards import Card, Mood
from aurora_lab.course.places import CourseError
from aurora_lab.course.real_aws.cells import to_stdout
from aurora_lab.course.scenarios import cluster as lab_global
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.waiting import left_after, signs_of
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.controlplane.lab_api.fault_requests import (
    ACTION_DESCRIPTIONS,
    DEFAULT_ACTIONS,
    build_fault_request,
    format_fault_result,
)
from aurora_lab.emulator.runtime.timeouts import StallTimeout

HEAD_START = 0.5
"""Seconds before an incident, in which all is well."""
CALM_TRIES = 40
"""A watch ends after this many successful tries in a row."""
PAUSE = 0.02
QUIET_SECONDS, TROUBLED_SECONDS = 5.0, 20.0
"""How long a watch goes on if nothing breaks, and if something is broken and nothing moves."""
OVERTIME_SECONDS = 10.0
"""How long nothing may move if an incident outlasts the watch: one that waits for an AZ that is out never ends."""
NODES = ("a1", "b1", "c1")
"""One storage node in each AZ: without them no commit has its quorum."""
STORED_SECONDS = 10.0
ON_THE_NODES = """select
  exists (select from pg_stat_activity where wait_event = 'SyncRep') and
  (select count(*) > 2 from aurora_lab_storage_nodes() where scl >= pg_current_wal_lsn())"""


FAULT = "fault: "
caused: list[str] = []
"""The faults that this kernel has caused: two incidents may look the same to a client."""


def cause(home: Home, kind: str, name: str, action: str | None, cluster: str | None) -> Card:
    """Break something, as `lab.fault` does. Raises CourseError, RegionError."""
    if kind not in DEFAULT_ACTIONS:
        raise CourseError(f"A fault must be one of {', '.join(DEFAULT_ACTIONS)}.")
    if action not in (None, *ACTION_DESCRIPTIONS):
        raise CourseError(f"The action must be one of {', '.join(ACTION_DESCRIPTIONS)}.")
    if kind == "region" and action != "undo":
        lab_global.let_writers_arrive(name)
    caused.append(f"{kind} {name}")
    return Card(
        Mood.NOTE,
        format_fault_result(
            client.call_lab_api(home, "fault", build_fault_request(kind, name, action, cluster))
        ),
    )


class Tries(list[tuple[float, str]]):
    """The result of each try of a client: seconds since the incident, and the error, or ''."""

    faults: tuple[str, ...] = ()
    """What was broken on purpose meanwhile."""

    @property
    def story(self) -> str:
        """The faults and the errors, for a check."""
        return "\n".join([*(f"{FAULT}{each}" for each in self.faults), str(self)])

    @property
    def gap(self) -> float:
        """The longest time without a try that worked, in seconds."""
        from aurora_lab.testing.pulse import longest_gap  # noqa: PLC0415 - it imports psycopg

        worked = [at for at, error in self if not error]
        return round(longest_gap([*worked, *(at for at, _ in self[-1:])]), 2)  # it may not be over

    def __str__(self) -> str:
        count = Counter(error for _, error in self if error)
        return "\n".join(f"{many:4} × {error}" for error, many in count.items()) or "no errors"


class PlainClient:
    """A client that keeps the connection that `connect()` opened, and opens a new one after an error."""

    def __init__(self, connect: Callable[[], Any], query: str, *values: Any) -> None:
        self._connect, self._query, self._values = connect, query, values
        self._session: Any = None

    def try_once(self) -> str:
        """Run the query; the error, or ''."""
        import psycopg  # noqa: PLC0415 - `from aurora_lab import lab` must not wait for it

        try:
            self._session = self._session or self._connect()
            self._session.execute(self._query, self._values)
        except psycopg.Error as problem:
            self.close()
            return short(problem)
        return ""

    def close(self) -> None:
        """Close its connection, if it has one."""
        if self._session:
            self._session.close()
            self._session = None


class WatchedCluster(LabCluster):
    """A cluster whose clients are watched while something happens to it."""

    def __init__(
        self, name: str, region: str | None, dns_ttl: Callable[[], float], fault: Callable[..., object]
    ) -> None:
        """`fault` breaks something, as `lab.fault` does."""
        super().__init__(name, region, dns_ttl)
        self._fault = fault

    def watch(
        self, connect: Callable[[], Any], incident: Callable[[], object] | object, query: str, *values: Any
    ) -> Tries:
        """Run a query again and again while an incident happens, half a second after the first.

        The client is a plain one: it keeps the connection that `connect()` opened. After an error it opens a new one
        and goes on with the next try. The watch ends when the query has worked again for a while.
        """
        tries = Tries()
        if not callable(incident):
            to_stdout("The incident must be a function: write lambda: before the call.")
            return tries
        self.settle()
        earlier = len(caused)
        client, calm, failed = PlainClient(connect, query, *values), 0, False
        begun = time.monotonic() + HEAD_START
        trouble = Timer(HEAD_START, incident)
        trouble.daemon = True
        trouble.start()
        quiet_until, patience = begun + QUIET_SECONDS, StallTimeout(HEAD_START + TROUBLED_SECONDS)
        signs = signs_of(self.rds, self.name)
        patience.expired(signs())
        while calm < CALM_TRIES:
            if not failed and (now := time.monotonic()) >= quiet_until:
                if not trouble.is_alive() and self.about()["Status"] == "available":
                    break
                quiet_until = now + 1.0  # on a busy machine, it may only be beginning
            error = client.try_once()
            failed = failed or bool(error)
            tries.append((time.monotonic() - begun, error))
            calm = calm + 1 if failed and not error else 0
            # Only then is the cluster looked at: the client would feel it.
            if patience.expired((error, calm)) and patience.expired(signs()):
                break
            time.sleep(PAUSE)
        client.close()
        going_on = "The incident isn't over yet. Is it waiting for something in an AZ that's down?"
        left_after(lambda: going_on if trouble.is_alive() else "", OVERTIME_SECONDS, signs)
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=self.name)
        tries.faults = tuple(caused[earlier:])
        return tries

    def show(self, **watched: Tries) -> None:
        """Plot what `watch` returned, a row for each name: dots are tries that worked, crosses are errors."""
        import matplotlib.pyplot as plt  # noqa: PLC0415

        _, axes = plt.subplots(figsize=(9, 0.9 + 0.45 * len(watched)), layout="tight")
        looks = {"worked": ("tab:blue", "o", 14), "error": ("black", "x", 34)}
        for row, tries in enumerate(watched.values()):
            for label, (color, mark, size) in looks.items():
                found = [at for at, error in tries if bool(error) == (label == "error")]
                name = label if row == 0 else None
                axes.scatter(found, [row] * len(found), s=size, c=color, marker=mark, lw=1.2, label=name)
        axes.axvline(0, c="gray", ls=":")
        axes.set(yticks=range(len(watched)), yticklabels=watched, xlabel="seconds since the incident")
        axes.set_ylim(len(watched) - 0.5, -0.5)
        plt.show()

    def lose_answer(self, commit: Callable[..., object], *values: Any) -> None:
        """Call `commit(*values)`, and kill the writer once the storage nodes have the commit, before it says so.

        Three of the six storage nodes hang meanwhile: without them a commit waits.
        """
        self.settle()
        self._nodes("pause")
        sending = Thread(target=commit, args=values)
        sending.start()
        none = "No commit is waiting for the storage nodes."
        if left_after(lambda: "" if self.ask(ON_THE_NODES) == [(True,)] else none, STORED_SECONDS):
            to_stdout(f"{none} Run this cell again.")
        self.kill()
        self._nodes("undo")
        sending.join()

    def kill(self) -> None:
        """Kill the writer, as `lab.fault("instance", NAME)` does."""
        self._break("instance", self.writer())

    def _nodes(self, action: str) -> None:
        for node in NODES:
            self._break("storage-node", node, action, self.name)

    def _break(self, *what: str) -> None:
        card = self._fault(*what)
        if getattr(card, "mood", None) is Mood.FAIL:
            to_stdout(str(card))


def short(error: BaseException) -> str:
    """The first line of an error, without the address."""
    return str(error).splitlines()[0].split("failed: ")[-1] if str(error) else type(error).__name__
