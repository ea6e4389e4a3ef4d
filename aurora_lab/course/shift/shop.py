"""The pizzeria of a night on call: its cluster, its tables, and who works there."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable, Hashable, Iterable
from functools import partial
from itertools import chain, count, islice
from random import Random
from typing import Any

from aurora_lab.course.scenarios import lesson_16
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.lesson_16 import HOLDS_NOTHING, Program
from aurora_lab.course.shift import staff
from aurora_lab.course.shift.staff import Clerk, Seller
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.timeouts import StallTimeout, wait_or_raise
from aurora_lab.testing.cluster import CLASS, Login, ProgramCluster, create
from aurora_lab.testing.own_region import aws

CLUSTER, DATABASE = "pizzeria", "pizza"
READER = "tablets"
"""The program that reads from the reader, and sells through the writer."""
SELLERS = ("till", "till", *lesson_16.LOOKUPS, READER)
ACCOUNTANT, KITCHEN = "accountant", "kitchen"
PROGRAMS = (*dict.fromkeys(SELLERS), *lesson_16.FORGETFUL, ACCOUNTANT, KITCHEN)
DISHES = 60
READY_SECONDS = 30.0
"""How long nothing may move while the cluster or its programs are on their way back."""
LATELY_SECONDS = 6.0
ENOUGH = 0.6
"""Of a seller's customers: a busy machine may be late for some. In an incident, it's less than half."""
SCANS, SLOW_SECONDS = 5, 1.0
LEAST_GUESTS, MOST_GUESTS = 200, 1000

MORE_TABLES = f"""
alter table orders add column program text default current_setting('application_name');
drop table if exists menu;
create table menu (dish int primary key, price int);
insert into menu select n, n from generate_series(1, {DISHES}) n;
grant select on menu to public"""
HANG_UP = """select pg_terminate_backend(pid) from pg_stat_activity
  where application_name = %s and pid <> pg_backend_pid()"""
LEFT_OPEN = """select pg_terminate_backend(pid) from pg_stat_activity
  where state like 'idle in transaction%%' and application_name <> all(%s)"""
PASSING = re.compile(r"(?![0-9A-Z]{5} )|08|57")
"""How errors begin that a restart explains: with no SQLSTATE, or with one of these classes."""
CONNECTED = "select count(*) from pg_stat_activity where application_name = %s"


class Shop:
    """Sells through the cluster until it's closed. Any method may raise RegionError."""

    def __init__(self, cluster: ProgramCluster, seed: int) -> None:
        self.cluster = cluster
        self.sellers: list[Seller] = []
        self.others: list[Clerk] = []
        """Those that keep a transaction open, and are in nobody's way."""
        self._seed = seed
        self._guests = 0
        """How many sit at a table. All of them are looked up for one sale."""
        self._tablets: staff.ReadsElsewhere | None = None

    def open(self) -> None:
        """Create the tables, and start the programs."""
        with self.cluster.connect(autocommit=False) as owner:
            owner.execute("select set_config('lab.password', %s, true)", [self.cluster.login.password])
            role = "do $$ begin if to_regrole('{0}') is null then create role {0}; end if; end $$"
            owner.execute(role.format(READER).encode())
            owner.execute(lesson_16.SIGN_UP.encode())
            owner.execute(lesson_16.TABLES.encode())
            owner.execute(MORE_TABLES.encode())
            for column in lesson_16.LOOKUPS.values():
                owner.execute(lesson_16.INDEX.format(column=column).encode())
            owner.execute(f"alter role {READER} login password '{self.cluster.login.password}'".encode())
            owner.execute(f"grant select, insert, update on all tables in schema public to {READER}".encode())
        self.ask("vacuum analyze")
        # So many that a sale takes longer than customers come if it has to read a whole table for each guest.
        self._guests = min(max(LEAST_GUESTS, math.ceil(SLOW_SECONDS / self._scan_seconds())), MOST_GUESTS)
        self._tablets = staff.ReadsElsewhere(self._read, staff.reads_the_menu(self._guests))
        for name in lesson_16.FORGETFUL:
            self.others.append(
                self.hire(Clerk(self.cluster.endpoint, name, lesson_16.leave_open(HOLDS_NOTHING)))
            )
        for number, name in enumerate(SELLERS):
            seller = Seller(
                self.cluster.endpoint, name, self._prepares(name), Random(f"{number} {self._seed}")
            )
            self.sellers.append(seller)
        for seller in self.sellers:
            seller.begun = time.monotonic()
            seller.start()

    def close(self) -> None:
        """End the programs."""
        for each in self.staff():
            each.told.set()
        if not self.closed():
            for name in {each.program for each in self.staff()}:
                self.hang_up(name)
        for each in self.staff():
            each.join(READY_SECONDS)
        if self._tablets:
            self._tablets.close()

    def staff(self) -> Iterable[Clerk]:
        return chain(self.sellers, self.others)

    def of(self, program: str) -> list[Seller]:
        return [each for each in self.sellers if each.program == program]

    def writer(self) -> str:
        return self.cluster.roles()[0]

    def reader(self) -> str:
        """The one that the tablets read from, or the first."""
        readers = self.cluster.roles()[1]
        return next((each for each in readers if self.ask(CONNECTED, READER, on=each) != [[0]]), readers[0])

    def host(self, instance: str) -> str:
        """An instance's own endpoint."""
        return next(
            str(item["endpoint"]) for item in self.cluster.status()["instances"] if item["id"] == instance
        )

    def ask(self, sql: str, *values: Any, on: str = "") -> list[list[Any]]:
        """Run a statement as the administrator, who always gets in: by default on the writer."""
        patience = StallTimeout(READY_SECONDS)
        while True:
            try:
                return self.cluster.administrate(on or self.writer(), sql, *values)
            except (RegionError, StopIteration) as error:  # without a cluster, it's a LookupError
                if not PASSING.match(str(error)) or patience.expired(str(error)):
                    raise
                time.sleep(0.1)

    def hire(self, program: Program) -> Any:
        """Start a program, and wait until it's connected and has sent something."""
        program.start()
        sent = "select exists (select from pg_stat_activity where application_name = %s and query <> '')"
        where = next((each for each in self.instances() if self.host(each) == program.host), "")
        try:
            self.wait(
                lambda: self.ask(sent, program.program, on=where) == [[True]], f"{program.program} works"
            )
        except TimeoutError:
            self.dismiss(program)
            raise
        return program

    def dismiss(self, program: Program) -> None:
        """End a program, and whatever has its name."""
        program.told.set()
        self.hang_up(program.program)
        program.join(READY_SECONDS)

    def hang_up(self, program: str) -> None:
        """End a program's sessions, wherever they are."""
        for instance in self.instances():
            self.ask(HANG_UP, program, on=instance)

    def instances(self) -> dict[str, str]:
        """The class of each instance, by its name."""
        shown = self.cluster.rds.describe_db_instances(
            Filters=[{"Name": "db-cluster-id", "Values": [self.cluster.name]}]
        )["DBInstances"]
        return {item["DBInstanceIdentifier"]: item["DBInstanceClass"] for item in shown}

    def settle(self) -> bool:
        """Wait until there's a writer and a reader, and all is well. Returns whether a learner's transaction was open.

        It is ended: the next incident may need the same tables.
        """
        self.wait(lambda: self._status() in ("available", "stopped"), f"{CLUSTER} is there")
        if self._status() == "stopped":
            self.cluster.rds.start_db_cluster(DBClusterIdentifier=CLUSTER)
        # First what is under way: an instance that is being deleted still counts.
        self.wait(self._is_at_rest, f"nothing changes in {CLUSTER}")
        there = self.instances()
        free = (name for number in count(1) if (name := f"{CLUSTER}-{number}") not in there)
        for name in islice(free, max(0, len(("writer", "reader")) - len(there))):
            self.cluster.rds.create_db_instance(
                DBInstanceIdentifier=name,
                DBClusterIdentifier=CLUSTER,
                DBInstanceClass=CLASS,
                Engine="aurora-postgresql",
            )
        self.wait(self.cluster.is_well, f"{CLUSTER} is well")
        return bool(self.ask(LEFT_OPEN, [*PROGRAMS]))

    def _is_at_rest(self) -> bool:
        """Whether every change is done. There may be no instance left."""
        shown = self.cluster.status()
        return {shown["status"], *(item["status"] for item in shown["instances"])} == {"available"}

    def closed(self) -> str:
        """Why nobody can sell any more, as `the cluster pizzeria was deleted`. Empty if somebody can, or might soon."""
        try:
            return f"the cluster {CLUSTER} was deleted" if self._status() == "deleting" else ""
        except LookupError:
            return f"the cluster {CLUSTER} was deleted"
        except (RegionError, OSError):
            return "the region was stopped"

    def _status(self) -> str:
        """The cluster's. Raises LookupError if it's gone, and RegionError if no region answers."""
        return str(self.cluster.status()["status"])

    def fail_over(self, program: str) -> None:
        """Let the reader take over, and wait until all is well, and everybody but this program has come back."""
        new = self.reader()
        self.cluster.rds.failover_db_cluster(
            DBClusterIdentifier=self.cluster.name, TargetDBInstanceIdentifier=new
        )
        self.wait(lambda: self.writer() == new and self.cluster.is_well(), f"{new} writes")
        well = time.monotonic()
        rest = [each for each in self.sellers if each.program != program]
        self.wait(lambda: all(each.served[-1:] > [well] for each in rest), "the others sell again")
        for each in self.others:
            self.wait(partial(self._is_back, each.program), f"{each.program} is back")

    def _is_back(self, program: str) -> bool:
        """Whether it's connected to the writer. If an old name has led it to the old one, it's cut off there."""
        if self.ask(CONNECTED, program) != [[0]]:
            return True
        for reader in self.cluster.roles()[1]:
            self.ask(HANG_UP, program, on=reader)
        return False

    def sells(self) -> bool:
        """Whether every seller has served most of its customers lately."""
        now = time.monotonic()
        since = now - LATELY_SECONDS
        return all(
            sum(at > since for at in each.served) >= ENOUGH * (each.came(now) - each.came(since))
            for each in self.sellers
        )

    def wait(self, true: Callable[[], bool], what: str) -> None:
        """Wait for something that a failover may delay. Raises TimeoutError."""

        def now() -> bool:
            try:
                return true()
            except (RegionError, StopIteration):
                return False

        wait_or_raise(now, what, READY_SECONDS, 0.1, self._signs)

    def _signs(self) -> Hashable:
        """What changes while all come back: the instances, and how many of the sellers are at work."""
        since = time.monotonic() - LATELY_SECONDS
        selling = sum(each.served[-1:] > [since] for each in self.sellers)
        try:
            instances = self.cluster.status()["instances"]
        except (RegionError, LookupError):
            instances = []
        return selling, *((item["id"], item["role"], item["status"], item["server"]) for item in instances)

    def _scan_seconds(self) -> float:
        """How long this machine takes to read all orders when nobody is in its way."""
        found = []
        with self.cluster.connect() as owner:
            for _ in range(SCANS):
                begun = time.monotonic()
                owner.execute("select count(*) from orders where price = 7")
                found.append(time.monotonic() - begun)
        return min(found)

    def _prepares(self, program: str) -> Callable[[Any], object]:
        if program in lesson_16.LOOKUPS:
            chance = Random(f"{program} {self._seed}")
            return staff.looks_up(lesson_16.LOOKUPS[program], self._guests, chance)
        if program == READER and self._tablets:
            return self._tablets
        return staff.reads_the_menu(self._guests)

    def _read(self) -> Any:
        login = {"user": READER, "application_name": READER}
        return self.cluster.connect(self.cluster.reader_endpoint, **login)


# Makes the cluster of a night, in the learner's own region.

TAG = {"Key": "made-by", "Value": "aurora-lab shift"}


def new_cluster(home: Home) -> ProgramCluster:
    """A writer and a reader, in place of those of the last night. Raises RegionError if the name is somebody else's."""
    rds = aws(home)
    found = rds.describe_db_clusters(Filters=[{"Name": "db-cluster-id", "Values": [CLUSTER]}])["DBClusters"]
    if found and TAG not in found[0]["TagList"]:
        raise RegionError(
            f"There's a cluster {CLUSTER} that isn't from a shift. Delete it first, or choose another region "
            "with --home."
        )
    if found and found[0]["Status"] == "stopped":  # it can't be deleted like that
        rds.start_db_cluster(DBClusterIdentifier=CLUSTER)
        old = ProgramCluster(home, CLUSTER, Login("", ""))
        wait_or_raise(lambda: old.status()["status"] == "available", f"the old {CLUSTER} is available")
    LabCluster(CLUSTER, None, lambda: 0.5).delete()
    made = create(home, CLUSTER, 1, database=DATABASE, tags=[TAG])
    for name in (made.roles()[0], *made.roles()[1]):
        rds.modify_db_instance(
            DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
        )
    made.wait()
    return made
