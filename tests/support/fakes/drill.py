"""A simulated cluster and program for the drill, on a clock that only sleeping advances."""

import itertools
import math
from collections import Counter
from collections.abc import Callable
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from types import SimpleNamespace

from aurora_lab.testing.cluster import POSTGRESQL
from aurora_lab.testing.drill import (
    incidents,
    invariants,
    kinds,
    lost_writes,
    measurement,
    plan,
    reads,
    run,
    sockets,
    supervisor,
    write_analysis,
)
from aurora_lab.testing.drill.program import ConfirmedWrite
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.write_probe import DrillProbe
from support.fakes.clock import FakeClock
from support.fakes.script import patch_everywhere, patch_imports

TICK = 1 / 16
"""Exact in binary, so that times can be compared."""
CONNECTION_ERROR = "OperationalError: the connection is closed"


def reconnect(worker, world):
    world.program.print(CONNECTION_ERROR)
    if world.probe.is_up:
        world.lookups += 1
        world.connect(worker)


@dataclass
class Worker:
    """A thread of the program. It writes one row at a time, and calls `on_error` while its connection is broken."""

    on_error: Callable = reconnect
    table: str = "orders"
    interval: float = TICK
    only_reads: bool = False
    statement: str = ""
    """Tells apart the kinds of transaction that write to one table."""
    lifetime: float = math.inf
    """The seconds after the program's start at which it stops by itself."""
    session: int = 0
    next_at: float = 0.0
    retry: int | None = None
    """The number of the order that it stores next, if that isn't a new one."""


class World(FakeClock):
    """The clock, the cluster, and what happens in each tick."""

    engine = POSTGRESQL
    port = 5432
    epoch = 0.0

    def __init__(self, patch, workers):
        self.now = 1_800_000_000.0
        self.program = Program(self, workers)
        self.recorder = Recorder(self)
        self.probe = Probe()
        self.down_until = 0.0
        self.held_seconds = 0.0
        self.writer_port = 6000
        self.sessions = set()
        self.pending_requests = set()
        self.lookups = 0
        self.has_had_error = False
        self.other_client = None
        self.injections = []
        self.ids = itertools.count(1)
        super().__init__(
            patch,
            run,
            measurement,
            supervisor,
            reads,
            lost_writes,
            incidents,
            write_analysis,
            kinds,
            invariants,
            plan,
        )
        patch_imports(patch, run, create_recorder=lambda cluster: cluster.recorder)
        patch_imports(patch, measurement, can_drop_packets=lambda: True)
        patch_everywhere(patch, sockets, clients_with_pending_requests=self.pending_requests.intersection)
        self._deadline = self.now + 600

    def sleep(self, seconds):
        for _ in range(math.ceil(seconds / TICK)):
            self.now += TICK
            assert self.now < self._deadline, "the drill doesn't end"
            self.probe.poll(self.now, is_up=self.now > self.down_until)
            self.program.tick()
            if self.other_client and self.now >= self.other_client.next_at:
                self.other_client.next_at = self.now + self.other_client.interval
                self.commit(self.other_client)

    def connect(self, worker):
        worker.session = next(self.ids)
        self.sessions.add(worker.session)

    def commit(self, worker):
        key = next(self.ids)
        row = {"id": key, "number": worker.retry or key}
        worker.retry = None
        self.recorder.rows.append(
            RowChange(
                str(key), worker.session, self.now, worker.table, "INSERT", {}, row, digest=worker.statement
            )
        )
        self.probe.last_program_write = self.now
        return str(key)

    def _find_target(self, context):
        table = context.target.kind[0].split()[1]
        return next(worker for worker in self.program.workers if worker.table == table)

    def incident(self, name="failover", seconds=1.0, *, moves_writer=True, **fields):
        """Return an incident that breaks all connections, and keeps the database down for `seconds`."""

        def inject(context):
            self.injections.append(context)
            if context.loses_acks:
                context.unacknowledged.add(self.commit(self._find_target(context)))
            if context.loses_commit:
                context.interrupted = context.target.position.point
                context.interrupted_at = self.now
            self.sessions.clear()
            self.down_until = self.now + max(seconds, self.held_seconds)
            self.writer_port += moves_writer
            self.sleep(TICK)
            yield
            for _ in range(len(self.pending_requests)):
                self.pending_requests.pop()
                self.sleep(TICK)
                self.program.print(CONNECTION_ERROR)

        return incidents.Incident(name, f"{name} happened", inject, **fields)

    @contextmanager
    def hold_outage(self, seconds):
        assert seconds > 0
        self.held_seconds = seconds
        yield
        self.held_seconds = 0.0

    def wait_until_healthy(self):
        while not self.probe.is_up:
            self.sleep(TICK)

    def status(self):
        instance = {"id": "writer", "role": "writer", "status": "available", "server": "running"}
        reader = {**instance, "id": "reader", "role": "reader", "server_port": 7000}
        return {"instances": [reader, {**instance, "server_port": self.writer_port}]}

    def has_used_other_endpoint(self):
        return any(worker.only_reads for worker in self.program.workers)

    def writer_and_readers(self):
        return "writer", ["reader"]


class Probe(DrillProbe):
    def __init__(self):
        self.success_times = []
        self.is_up = False
        self.up_since = 0.0

    def poll(self, now, *, is_up):
        if is_up:
            self.success_times.append(now)
            self.up_since = self.up_since if self.is_up else now
        self.is_up = is_up

    def close(self):
        self.is_up = False


class Program:
    loaded_files = ("/venv/psycopg_binary/pq.so",)
    pause = nullcontext

    def __init__(self, world, workers):
        self._world = world
        self._new_workers = workers
        self.workers = []
        self.exit_code = None
        self.start_count = 0
        self.confirmed_writes = []
        self.lines = []
        self.resolution = SimpleNamespace(
            watch_lookups=self._watch_lookups, watch_mount=lambda: lambda: False
        )

    def start(self):
        self.start_count += 1
        self.started_at = self._world.now
        self.lines = []
        self.workers = [replace(worker) for worker in self._new_workers]
        for worker in self.workers:
            worker.next_at += self.started_at
            if self._world.now > self._world.down_until:
                self._world.connect(worker)

    def stop(self):
        self.workers = []
        self.exit_code = None
        self._world.sessions.clear()

    def tick(self):
        world = self._world
        for worker in self.workers:
            if self.exit_code is None and worker.next_at <= world.now <= self.started_at + worker.lifetime:
                worker.next_at = world.now + worker.interval
                if worker.session not in world.sessions:
                    worker.on_error(worker, world)
                elif worker.only_reads:
                    world.recorder.selects[f"SELECT * FROM {worker.table}"] += 1
                else:
                    self.confirm(worker.table, world.commit(worker))

    def confirm(self, table, key):
        self.confirmed_writes.append(ConfirmedWrite(self._world.now, table, key))

    def print(self, line):
        self.lines.append((self._world.now, line))

    def timestamped_output(self, since):
        return [(at, line) for at, line in self.lines if at > since]

    def recent_output(self, since=0.0):
        return [line for _, line in self.timestamped_output(since)]

    def client_addresses(self, port):
        return {worker.session for worker in self.workers if port == self._world.port}

    def _watch_lookups(self):
        before = self._world.lookups
        return lambda: self._world.lookups > before


class Recorder:
    """Answers from a list of rows. Each table has the key `id`."""

    def __init__(self, world):
        self._world = world
        self.rows = []
        self.selects = Counter()
        self.refused_writes = 0
        self.refused_logins = 0
        self.history_table = None
        self.prune_count = 0
        self.uncommitted = []

    def start(self):
        self.rows.clear()

    def stop(self, history_table):
        assert not self._world.program.workers, "a client that still writes could deadlock with the recorder"
        self.history_table = history_table

    def prepare_for_fault(self):
        pass

    def start_probe(self):
        return self._world.probe

    def prune_records(self):
        self.prune_count += 1
        return False

    def row_changes(self, begin, end=math.inf, **_options):
        return [row for row in self.rows if begin < row.at <= end]

    def longest_write_gap(self, begin, end):
        times = [begin, *(row.at for row in self.row_changes(begin, end)), end]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def transactions_per_bucket(self, begin, end, width):
        return Counter(int((row.at - begin) / width) for row in self.row_changes(begin, end))

    def transactions_per_session(self, begin, end):
        return list(Counter(row.session for row in self.row_changes(begin, end)).values())

    def steadily_written_tables(self, begin, end):
        counts = Counter(row.table for row in self.row_changes(begin, end))
        return {table for table, count in counts.items() if count >= 4}

    def active_tables(self, since, baseline_start):
        rows = self.row_changes(baseline_start)
        return {row.table for row in rows if row.at > since or row.session in self._world.sessions}

    def volatile_columns(self, tables):
        return {(table, "id") for table in tables}

    def unique_indexes(self, tables):
        return [(table, ["id"]) for table in tables]

    def key_columns(self, table):
        return ["id"] if any(row.table == table for row in self.rows) else []

    def find_stored_keys(self, table, column, keys):
        return {str(row.after[column]) for row in self.rows if row.table == table} & set(keys)

    def uncommitted_tables(self):
        return self.uncommitted

    def list_durability_risks(self, _tables):
        return []

    def start_refusal_counter(self):
        writes = self.refused_writes
        logins = self.refused_logins
        return lambda: (self.refused_writes - writes, self.refused_logins - logins)

    def table_names(self):
        return {"Orders", "Prices"}

    def statement_counts(self, instance):
        return list(self.selects.items()) if instance == "reader" else []
