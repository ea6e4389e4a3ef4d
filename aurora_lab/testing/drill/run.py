"""Runs a drill: one incident after another, while the program writes."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress

import psycopg
import pymysql
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_until
from aurora_lab.testing.cluster import READY_SECONDS, ProgramCluster
from aurora_lab.testing.drill import evidence, sockets
from aurora_lab.testing.drill.examples import driver_for
from aurora_lab.testing.drill.findings import Limits, Outcome, ending, errors_go_on, judge, new_error, telling
from aurora_lab.testing.drill.incidents import LACKING, Incident, NotHereError, Scene
from aurora_lab.testing.drill.output import at_exit, last_words
from aurora_lab.testing.drill.program import Program
from aurora_lab.testing.drill.reads import Reads
from aurora_lab.testing.drill.recorders import recorder_of
from aurora_lab.testing.pulse import DrillPulse

FIRST_WRITE_SECONDS = 60.0
"""On a busy machine, even a small Java program needs more than half of that."""
CALM_SECONDS = 1.0
"""How long the program has to write before an incident, and after it."""
PAUSE_SECONDS = 0.5
"""A pause between two writes that is no interruption, however quick a program is otherwise."""
MARK_SECONDS = 0.2
"""The time that one mark of the picture stands for."""
CALM_MARKS = round(CALM_SECONDS / MARK_SECONDS)
LOOK_SECONDS = 0.05
WATCH_SECONDS = 3.0
"""How long the program's work is counted, to see whether some of its workers have ended."""
LESS_WORK = 0.8
"""Up to this share of its usual transactions, a program clearly does less."""
BUSY = 3
"""A session that stored so many transactions just before an incident was at work."""
MORE_STRIKES = 20
"""How many strikes are added at most for a program that keeps losing connections."""
PEACE_SECONDS = 30.0
"""How long a program is watched at most, to see whether it stops reading by itself."""
TROUBLE = (TimeoutError, RegionError, BotoCoreError, ClientError, psycopg.Error, pymysql.Error)
"""What can go wrong with the cluster, or on the way to it, and is no fault of the program's."""


class DrillError(Exception):
    """The drill can't go on; the message is for the person who started it."""


def another_strike(strikes: Sequence[Outcome], wanted: int) -> bool:
    """Whether an incident happens again: until the first mistake, or `wanted` times in a row without a loss.

    A worker that has ended hides behind the others, until the last one has. So the count starts again whenever fewer
    of the program's connections write than ever before.
    """
    if not strikes:
        return True
    if strikes[-1].mistakes or wanted == 1 or len(strikes) >= wanted + MORE_STRIKES:
        return False
    writing = [strikes[0].sessions_before, *(each.sessions_after for each in strikes)]
    last_loss = writing.index(min(writing)) if writing[-1] < writing[0] else 0
    return len(strikes) - last_loss < wanted


def _worst(strikes: Sequence[Outcome]) -> Outcome:
    """The worst strike, with what is to be said of all of them."""
    worst = max(strikes, key=lambda each: (bool(each.mistakes), each.fewer_sessions, each.delay))
    worst.strikes = len(strikes)
    # A pool may use fewer connections for a moment. Workers that have ended are still missing in the end.
    worst.sessions_before, worst.sessions_after = strikes[0].sessions_before, strikes[-1].sessions_after
    worst.alike = any(each.alike for each in strikes)
    worst.unchecked = sorted({table for each in strikes for table in each.unchecked})
    return worst


class Drill:
    """`seed` decides the order of the incidents, and their moments."""

    def __init__(
        self,
        cluster: ProgramCluster,
        program: Program,
        limits: Limits,
        seed: int,
        progress: Callable[[str], None] = lambda _step: None,
        *,
        left_out: Mapping[str, str] | None = None,
        restarts: bool = False,
        first_write: float = FIRST_WRITE_SECONDS,
        notes: str = "",
        strikes: int = 1,
        reads: bool = False,
    ) -> None:
        """`left_out` has the reasons for incidents that aren't to happen, by their names.

        With `restarts`, the program is started again when it ends, and that is no mistake. It has `first_write` seconds
        for its first write. A table `notes` keeps all that it wrote, and when. An incident that can be repeated
        happens `strikes` times, since it's a matter of luck what one strike hits: see `another_strike`. With `reads`,
        the program has to go on reading, too.
        """
        self._cluster = cluster
        self._program = program
        self._limits = limits
        self._chance = random.Random(seed)
        self._progress = progress
        self._left_out = {**(left_out or {}), **LACKING.get(cluster.engine, {})}
        self._restarts = restarts
        self._first_write = first_write
        self._notes = notes
        self._strikes = strikes
        self._works = False
        """Whether the program runs, and has come through the last incident."""
        self._started = 0.0
        self._scenes: list[Scene] = []
        """Those of the incident that is going on."""
        self._recorder = recorder_of(cluster)
        self._confirmed, self._looked = evidence.Confirmed(self._recorder), 0
        self._reads = Reads(cluster, self._recorder) if reads else None
        self._recorder.start()

    def run(
        self,
        incidents: Sequence[Incident],
        *,
        in_turn: bool = False,
        keep: Callable[[Outcome], None] = lambda _outcome: None,
    ) -> list[Outcome]:
        """`keep` gets each result as it comes. Raises DrillError if the program doesn't keep writing by itself.

        `in_turn`, the incidents keep their order, and the first mistake ends the drill.
        """
        chosen = incidents if in_turn else self._chance.sample(incidents, len(incidents))
        outcomes: list[Outcome] = []
        with ExitStack() as stack:
            # Last, since whoever still writes could be in a deadlock with it.
            stack.callback(self._recorder.stop, self._notes)
            pulse = stack.enter_context(closing(self._recorder.pulse()))
            stack.callback(self._program.stop)
            for incident in chosen:
                outcomes.append(self._go_through(incident, pulse))
                keep(outcomes[-1])
                if in_turn and not outcomes[-1].passed:
                    break
        return outcomes

    def _start(self, pulse: DrillPulse) -> None:
        self._progress("waiting for the program's first write")
        began, patience = time.time(), StallTimeout(self._first_write)
        self._started = began
        try:
            self._program.start()
        except OSError as error:
            raise DrillError(f"The program can't be started: {error}.") from error
        while pulse.program_wrote < began:
            if self._program.exit_code is not None:
                raise DrillError(
                    f"The program {ending(self._program.exit_code)} before it had written anything. "
                    f"{self._said()}"
                )
            if patience.expired():
                raise DrillError(
                    f"The program wrote nothing to the cluster in {self._first_write:.0f} s. It has to connect with "
                    "$DATABASE_URL, or the other variables that `aurora-lab drill --help` lists, and to keep writing. "
                    f"{self._said()}"
                )
            time.sleep(LOOK_SECONDS)

    def _said(self) -> str:
        lines = telling(self._program.last_lines())
        return "\n".join(["It printed:", *lines]) if lines else "It printed nothing."

    def _go_through(self, incident: Incident, pulse: DrillPulse) -> Outcome:
        """The worst of an incident's strikes."""
        if reason := self._left_out.get(incident.name):
            return Outcome(incident.name, incident.what, skipped=reason)
        strikes: list[Outcome] = []
        self._scenes.clear()
        try:
            try:
                while another_strike(strikes, 1 if incident.stays else self._strikes):
                    strikes.append(self._strike(incident, pulse))
            except NotHereError as error:
                if not strikes:
                    return Outcome(incident.name, incident.what, skipped=str(error))
            worst = _worst(strikes)
            if self._strikes > 1 and worst.fewer_sessions and not worst.mistakes:
                self._look_for_workers(worst, sum(strikes[0].transactions[:CALM_MARKS]) / CALM_SECONDS, pulse)
        except TROUBLE as error:
            self._works = False
            with suppress(*TROUBLE):
                self._cluster.wait()
            why = f"the drill itself failed, not your program ({' '.join(str(error).split()).rstrip('.')})"
            return Outcome(incident.name, incident.what, skipped=why, went_wrong=True)
        return worst

    def _strike(self, incident: Incident, pulse: DrillPulse) -> Outcome:
        """Raises NotHereError, and TROUBLE."""
        cluster, program, recorder = self._cluster, self._program, self._recorder
        calm, pace = self._at_work(pulse)
        recorder.settle()
        read = self._reads.steady() if self._reads else set()
        driver = driver_for(program.loaded, cluster.engine)
        outcome = Outcome(
            incident.name, incident.what, pace=pace, driver=driver, engine=cluster.engine, mute=incident.mute
        )
        refusals, usual = recorder.refusals(), program.last_lines(calm)
        scene = Scene(cluster, recorder, self._chance)
        self._scenes.append(scene)
        self._progress(incident.what)
        with incident.on(scene):
            # A server that has vanished can't be asked.
            later = refusals if incident.mute else recorder.refusals()
            back = self._back(pulse, pace)
            begin, end = scene.began, time.time()
            if back is not None:
                # A worker that ended at its first refusal is gone by now: further ones are of a live worker.
                latest = None if incident.mute else recorder.refusals()
                outcome.silent = self._silent(calm, begin, back)
                outcome.refusals_go_on = latest is not None and latest()[0] > 0
                if read and self._reads and not outcome.silent:
                    outcome.unread = self._reads.given_up(read, self._limits.gap + pace)
                if incident.mute:
                    outcome.waiting = self._waiting()
                quiet = time.time() - pulse.program_wrote
                if (outcome.silent or outcome.unread) and quiet > self._limits.gap + pace:
                    # It only finished what it had begun: all of it has stopped, not a part.
                    back, end, outcome.silent, outcome.unread = None, time.time(), [], []
            outcome.wrote_again = back is not None
            # Undoing it may break a connection that only hung.
            outcome.exit_code, said = program.exit_code, program.last_lines(begin)
            outcome.errors_go_on = errors_go_on(
                program.timed_lines(max(begin, pulse.since)), usual, time.time()
            )
            undone = time.time()
        self._works = outcome.wrote_again and not outcome.silent and not outcome.unread
        outcome.note = scene.note
        if outcome.exit_code is None:
            outcome.last_line = new_error(said, usual)
        else:
            outcome.last_line = last_words(at_exit(program.timed_lines(begin)))
        outcome.refused_writes, outcome.refused_logins = refusals()
        outcome.still_refused = outcome.refused_writes > 0 and later()[0] > 0
        cluster.wait()
        if incident.mute:
            outcome.woke = wait_until(
                lambda: new_error(program.last_lines(undone), usual), CALM_SECONDS if outcome.waiting else 0
            )
        if outcome.exit_code is not None:  # it may have ended long before the database was back
            wait_until(lambda: pulse.last > end, READY_SECONDS)
            end = next((at for at in pulse.answers if at > end), end)
        outcome.away = pulse.away(begin, end)
        self._read_notes(outcome, scene, calm, back, end)
        if outcome.unread:
            outcome.unread = (
                [] if outcome.exit_code is not None else self._read_in_peace(outcome.unread, pulse)
            )
        judge(outcome, self._limits)
        return outcome

    def _read_notes(
        self, outcome: Outcome, scene: Scene, calm: float, back: float | None, end: float
    ) -> None:
        """Fill in what the program has stored since the `calm`. It was `back` at that moment, if at all."""
        program, recorder, begin = self._program, self._recorder, scene.began
        outcome.gap = recorder.longest_gap(begin, end)
        counts = recorder.counts(begin - CALM_SECONDS, end, MARK_SECONDS)
        marks = max(1, int((end - begin + CALM_SECONDS) / MARK_SECONDS))
        outcome.transactions = [counts.get(number, 0) for number in range(marks)]
        if back is not None:
            outcome.sessions_before = sum(count >= BUSY for count in recorder.sessions(calm, begin))
            outcome.sessions_after = len(recorder.sessions(back, time.time()))
        claims = program.claims[self._looked :]
        self._looked += len(claims)
        outcome.confirmed, outcome.unanswered = len(claims), len(scene.untold)
        outcome.lost, outcome.unchecked = self._confirmed.look(claims)
        outcome.lost += scene.lost
        # A job queue tries again seconds later, so the strike before is looked at once more.
        found = [
            evidence.doubles(recorder, each.untold, each.began - CALM_SECONDS) for each in self._scenes[-2:]
        ]
        outcome.twice, outcome.alike = max(each or 0 for each in found), None in found
        if not self._notes:
            self._confirmed.forgot = recorder.forget()

    def _at_work(self, pulse: DrillPulse) -> tuple[float, float]:
        """See that the program writes steadily. Returns since when, and its pace. Raises DrillError."""
        if not self._works:
            self._program.stop()
            self._start(pulse)
        calm, pace = time.time(), self._pace(pulse)
        if pace is not None and pace > CALM_SECONDS:  # it may only have paused as it started
            again = self._pace(pulse)
            pace = again and min(pace, again)
        time.sleep(self._chance.random())
        if pace is not None and (self._restarts or self._program.exit_code is None):
            return calm, pace
        if self._works:  # the last incident may have done that to it after all
            self._works = False
            return self._at_work(pulse)
        code = self._program.exit_code
        what = f"wrote nothing more for {self._first_write:.0f} s" if code is None else ending(code)
        raise DrillError(
            f"The program {what}, though nothing had happened to its cluster since its start. It has to keep "
            f"writing. {self._said()}"
        )

    def _pace(self, pulse: DrillPulse) -> float | None:
        """Watch the program write for a while. The longest time between two writes; None if it stops."""
        last, pace, patience = pulse.program_wrote, 0.0, StallTimeout(self._first_write)
        until = time.time() + CALM_SECONDS
        while last < until:
            wrote = pulse.program_wrote
            pace, last = max(pace, wrote - last), wrote
            if not self._runs() or patience.expired(last):
                return None
            time.sleep(LOOK_SECONDS)
        return pace

    def _runs(self) -> bool:
        """Whether the program runs, or has just been started again."""
        if self._program.exit_code is not None and self._restarts:
            self._program.stop()
            self._program.start()
            return True
        return self._program.exit_code is None

    def _back(self, pulse: DrillPulse, pace: float) -> float | None:
        """Wait until the program has written for a while after the incident: since when; None if it doesn't in time."""
        allowed, pause = self._limits.gap + CALM_SECONDS + pace, max(PAUSE_SECONDS, 2 * pace)
        steady_since = time.time()
        database, program = StallTimeout(READY_SECONDS), StallTimeout(allowed)
        while not (database.expired() or program.expired()):
            now = time.time()
            if pulse.beats:
                database = StallTimeout(READY_SECONDS)
            else:
                steady_since, program = now, StallTimeout(allowed)
            if now - pulse.program_wrote > pause:
                steady_since = now
            if now - steady_since > CALM_SECONDS and pulse.program_wrote > steady_since:
                return steady_since
            if not self._runs():
                break
            time.sleep(LOOK_SECONDS)
        return None

    def _silent(self, calm: float, begin: float, back: float) -> list[str]:
        """The tables that the program wrote from `calm` until `begin`, and doesn't in time now that it's `back`."""
        silent = self._recorder.steady_tables(calm, begin)

        def all_written() -> bool:
            silent.difference_update(self._recorder.tables_at_work(back, calm))
            return not silent or self._program.exit_code is not None

        wait_until(all_written, self._limits.gap, PAUSE_SECONDS)
        return sorted(silent) if self._program.exit_code is None else []

    def _waiting(self) -> int:
        """How many of the program's connections stay open for too long with a request that no server reads."""
        waiting = self._program.connections(self._cluster.port)

        def all_given_up() -> bool:
            waiting.intersection_update(sockets.unread(waiting))
            return not waiting

        wait_until(all_given_up, self._limits.gap, LOOK_SECONDS)
        return len(waiting)

    def _read_in_peace(self, tables: list[str], pulse: DrillPulse) -> list[str]:
        """Those of the tables that the program still reads at the same age if nothing happens to it.

        It may only have filled a cache, and been done as the incident began.
        """
        assert self._reads is not None
        age = min(time.time() - self._started, PEACE_SECONDS)
        self._program.stop()
        self._start(pulse)
        self._progress("watching whether the program stops reading by itself")
        time.sleep(max(0.0, self._started + age - time.time()))
        self._works = True
        return sorted(set(tables) - set(self._reads.given_up(set(tables), self._limits.gap)))

    def _look_for_workers(self, outcome: Outcome, usual: float, pulse: DrillPulse) -> None:
        """Tell workers that have ended from a pool that needs fewer connections, and judge the outcome again.

        They have ended if the program stores less than its `usual` transactions a second, and a new start brings back
        both the connections and the work.
        """
        self._progress("watching whether all its workers come back")
        patience = StallTimeout(self._limits.gap)
        refusals = self._recorder.refusals()
        while True:
            outcome.sessions_after, rate = self._work()
            if not outcome.fewer_sessions or patience.expired():
                break
        outcome.refusals_go_on = outcome.fewer_sessions and refusals()[0] > 0
        if not outcome.fewer_sessions or not 0 < rate <= LESS_WORK * usual:
            return
        self._works = False
        try:
            self._at_work(pulse)
        except DrillError:  # there's nothing to compare it with
            return
        sessions, new_rate = self._work()
        if sessions > outcome.sessions_after and rate <= LESS_WORK * new_rate:
            outcome.work_left = rate / new_rate
            judge(outcome, self._limits)

    def _work(self) -> tuple[int, float]:
        """Watch the program: how many of its sessions write, and how many transactions a second."""
        begin = time.time()
        time.sleep(WATCH_SECONDS)
        stored = self._recorder.sessions(begin, begin + WATCH_SECONDS)
        return len(stored), sum(stored) / WATCH_SECONDS
