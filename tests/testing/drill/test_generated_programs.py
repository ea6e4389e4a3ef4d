"""Generates programs from parts, whose true outcome is known, and gives their modeled rows to the detector.

`test_retry_bugs.py` runs a sample of such programs on both engines.
"""

import random
from dataclasses import dataclass

import pytest

from support.fakes.recorded_rows import FakeRecorder

pytestmark = pytest.mark.extended

PROGRAMS_PER_SEED = 100


@dataclass
class Parts:
    key: str
    on_conflict: str
    counter: str
    audit: bool
    is_guarded: bool
    retries: bool
    log: str
    confirms: bool
    reference: str
    quantities: int
    workers: int


def choose_parts(rng: random.Random) -> Parts:
    return Parts(
        key=rng.choice(["before", "before", "within", "serial"]),
        on_conflict=rng.choice(["nothing", "nothing", "add", "replace", "count attempts"]),
        counter=rng.choice(["", "conversions", "entries", "total"]),
        audit=rng.random() < 0.5,
        is_guarded=rng.random() < 0.6,
        retries=rng.random() < 0.85,
        log=rng.choice(["", "", "audit", "retries"]),
        confirms=rng.random() < 0.7,
        reference=rng.choice(["before", "within", "constant"]),
        quantities=rng.choice([1, 3, 50, 10**9]),
        workers=rng.choice([1, 1, 3]),
    )


class Program:
    """Models the database, too. Work is repeated if a request has its effect a second time."""

    def __init__(self, parts: Parts, rng: random.Random) -> None:
        self.parts = parts
        self.rng = rng
        self.recorder = FakeRecorder()
        self.orders = {}
        self.total = 0
        self.serial = 0
        self.has_repeated_work = False

    def token(self) -> str:
        return f"{self.rng.getrandbits(64):016x}"

    def request(self) -> dict:
        quantity = self.rng.randint(1, self.parts.quantities)
        return {"id": self.token(), "reference": self.token(), "quantity": quantity, "attempts": 0}

    def attempt(self, request: dict, session: int) -> str:
        parts = self.parts
        self.recorder.session = session
        is_retry = request["attempts"] > 0
        request["attempts"] += 1
        self.serial += 1
        key = {"before": request["id"], "within": self.token(), "serial": self.serial}[parts.key]
        reference = {"before": request["reference"], "within": self.token(), "constant": "web"}[
            parts.reference
        ]
        if is_retry and parts.log:
            self.recorder.commit(
                [[(parts.log, "INSERT", {}, {"action": "retrying", "reference": reference})]]
            )
        old = self.orders.get(key, {})
        new = {"id": key, "reference": reference, "quantity": request["quantity"], "seen": 1}
        if old:
            new = {
                "nothing": old,
                "add": {**old, "quantity": old["quantity"] + new["quantity"]},
                "replace": new,
                "count attempts": {**old, "seen": 2},
            }[parts.on_conflict]
        self.orders[key] = new
        rows = [] if new is old else [("orders", "UPDATE" if old else "INSERT", old, new)]
        others = [] if old and parts.is_guarded else self.other_writes(request["quantity"], reference)
        self.has_repeated_work |= is_retry and bool(not old or others or parts.on_conflict == "add")
        self.recorder.commit([rows + others])
        return key

    def other_writes(self, quantity: int, reference: str) -> list[tuple]:
        rows = []
        if name := self.parts.counter:
            before = self.total
            self.total += quantity if name == "total" else 1
            rows.append(("campaigns", "UPDATE", {"id": 1, name: before}, {"id": 1, name: self.total}))
        if self.parts.audit:
            rows.append(("audit", "INSERT", {}, {"action": "ordered", "reference": reference}))
        return rows

    def finish(self, request: dict, session: int) -> None:
        key = self.attempt(request, session)
        if self.parts.confirms:
            self.recorder.confirm("orders", key)

    def drill(self, *, is_stored: bool):
        """Break each worker's connection just after its commit, or just before it."""
        recorder, workers = self.recorder, range(self.parts.workers)
        since = recorder.now
        for number in range(self.rng.choice([3, 12, 30])):
            self.finish(self.request(), number % len(workers))
        begin = recorder.now
        requests = [self.request() for _ in workers]
        for worker in workers if is_stored else ():
            self.attempt(requests[worker], worker)
        unacknowledged = {row.transaction for row in recorder.rows if row.at > begin}
        recorder.now += 1
        for worker in workers:
            if self.parts.log and not is_stored:
                recorder.session = 10 + worker
                row = {"action": "retrying", "reference": requests[worker]["reference"]}
                recorder.commit([[(self.parts.log, "INSERT", {}, row)]])
            if self.parts.retries:
                self.finish(requests[worker], 10 + worker)
            for _ in range(self.rng.randrange(3)):
                self.finish(self.request(), 10 + worker)
        for number in range(15):
            self.finish(self.request(), 10 + number % len(workers))
        return recorder.detector.examine(since, begin, unacknowledged, recorder.confirmed)


@pytest.mark.parametrize("seed", range(4))
def test_repeated_work_never_counts_as_zero_and_correct_program_never_fails(seed: int) -> None:
    rng = random.Random(seed)
    verdicts = set()
    for _ in range(PROGRAMS_PER_SEED):
        program = Program(parts := choose_parts(rng), rng)
        work = program.drill(is_stored=rng.random() < 0.8)
        verdict = "failed" if work.duplicates or work.partial else "undecided" if work.undecided else "clean"
        verdicts.add(verdict)
        assert verdict != ("clean" if program.has_repeated_work else "failed"), (parts, work)
        is_plain = not parts.log and parts.on_conflict in ("nothing", "add")
        if is_plain and parts.confirms and parts.retries and not program.has_repeated_work:
            assert verdict == "clean", (parts, work)
    assert verdicts == {"failed", "undecided", "clean"}
