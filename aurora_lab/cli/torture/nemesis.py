"""The nemesis of `aurora-lab torture`: breaks things in an order that its seed decides, and repairs them.

It does only what Aurora survives: while writes can be acknowledged, no more than an AZ and one storage node are
down. A fault counts if it has ended or halted a process; until there is one, it's tried again. These are its faults:

    writer, reader        an instance is killed
    frozen writer         it hangs, so that the region has to find out
    slow reboot           all is well, then the writer reboots and takes more than ten seconds for it
    node, pause, destroy  a storage node goes, hangs, or loses its copy
    az                    an AZ goes
    region                the region's process is killed, and started again
    machine               every process is killed at once
    power                 the same, and what was not flushed is torn: only the volume is left
    stuck                 readers receive nothing for a while, then the writer is killed: only the volume has all
    one of four           two storage nodes are away; what is acknowledged meanwhile lies on four. Then three of
                          these go and the two come back, the writer is killed: one of three has all
    left behind           an AZ and one more are away: nothing may be acknowledged. Then they come back, the
                          other three go, and the writer is killed
    upgrade               beside all this, now and then

An RDS instance also has these:

    standby               its standby is killed
    reboot, failover      it is rebooted, without or with a failover
"""

from __future__ import annotations

import contextlib
import json
import random
import threading
from collections import Counter
from pathlib import Path

import psutil
import psycopg
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.cli.torture.region import CLUSTER, LOOK_SECONDS, UNANSWERED, Arena, stands
from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, READ_QUORUM
from aurora_lab.emulator.runtime.processes import freeze
from aurora_lab.emulator.runtime.timeouts import wait_or_raise, wait_until
from aurora_lab.testing.cluster import READY_SECONDS

SLOW_REBOOT = "slow reboot"
STANDBY, REBOOT, FAILOVER = "standby", "reboot", "failover"
KINDS = (
    *["writer"] * 5,
    *["frozen writer", "reader", "node", "node", "pause", "destroy", "az", "region", "machine", "power"],
    SLOW_REBOOT,
    *["stuck", "stuck", "one of four", "left behind"],
)
SWAPS = {"one of four": READ_QUORUM - 1, "left behind": READ_QUORUM}
"""The storage nodes that are away first."""
NODES = {"node": 1, "pause": 1, "az": 2}
"""The storage nodes that a fault takes away."""
MOST_AWAY = len(NODE_NAMES) - READ_QUORUM
"""An AZ and one more."""
IN_SYNC_SECONDS = 120.0
"""Long, because storage nodes have no writer to follow during an upgrade."""
REBOOT_SECONDS = 12.0, 14.0
SOON_SECONDS = 5.0


class Nemesis:
    """Causes faults by seed. `strike` may raise TimeoutError if something doesn't recover."""

    def __init__(self, arena: Arena, seed: int, upgrades: Upgrades | None = None) -> None:
        self._arena = arena
        self._upgrades = upgrades
        self._seed = seed
        self._random = random.Random()
        self._undo: list[tuple[str, str]] = []
        self._stuck: list[psutil.Process] = []
        self._moment = threading.Event()
        self.done: Counter[str] = Counter()
        self.writer_kills = 0

    def strike(self) -> str:
        """Cause a fault chosen at random, after a random time; returns its description."""
        # Each fault has a generator of its own, so that nothing depends on how long the earlier ones took.
        fault = f"{self._seed} {self.done.total()}"
        self._random = random.Random(fault)
        self._pause(0.1 * self._arena.pace, 1.2 * self._arena.pace)
        kind = self._random.choice(self._arena.faults or KINDS)
        if len(self._undo) > 1:
            self.undo()
        if self._upgrades is not None:
            self._upgrades.perhaps()

        def happens() -> bool:
            self._random = random.Random(f"{fault} {kind}")
            try:
                self._arena.start()  # if it could not start again after the last fault
                self._prepare(kind)
                writer = self._arena.processes(self._arena.roles()[0])
                happened = self._do(kind)
            except TimeoutError:
                raise  # It's an OSError, too.
            except UNANSWERED:
                return False
            self.writer_kills += happened and any(map(stands, writer))
            return happened

        if not wait_until(happens, SOON_SECONDS, LOOK_SECONDS):
            self.undo()  # What was to be broken may be down.
            self._arena.until(happens, f"there is something to break again ({kind})")
        self.done[kind] += 1
        return kind

    def undo(self) -> None:
        """Bring back everything that is down."""
        self._resume()
        for kind, name in self._undo:
            self._arena.hit(kind, name, "undo")
        self._undo.clear()

    def _prepare(self, kind: str) -> None:
        """Wait for what a fault needs. Raises TimeoutError."""
        if kind in (SLOW_REBOOT, REBOOT, FAILOVER):
            self.undo()
            self._arena.wait()
        elif kind in ("az", STANDBY) and STANDBY in self._arena.faults:
            self.undo()  # An RDS instance has only two AZs.
        elif kind in ("destroy", *SWAPS):
            self.undo()
            self._arena.until(lambda: self._room(MOST_AWAY), "every storage node is in sync", IN_SYNC_SECONDS)

    def _do(self, kind: str) -> bool:
        """Cause a fault. Returns whether it happened."""
        if kind in ("region", "machine", "power"):
            return self._kill_region(kind)
        if kind == SLOW_REBOOT:
            return self._reboot()
        if kind in (REBOOT, FAILOVER):
            return self._reboot_instance(failover=kind == FAILOVER)
        if kind in ("writer", "frozen writer", "reader", STANDBY, "stuck"):
            return self._hit_instance(kind)
        return self._hit_nodes(kind)

    def _kill_region(self, kind: str) -> bool:
        """Kill the region, alone or with everything, and start it again."""
        arena = self._arena
        try:
            happened = arena.kill_region() if kind == "region" else arena.kill_everything() > 0
            if kind == "power" and (files := arena.unflushed_files()) is not None:
                for file in files:
                    _tear(file, self._random)
            elif kind == "power":
                happened = cut_power(arena.home.data, self._random) > 0
        finally:
            arena.start()  # without a region, nothing can be broken any more
        return happened

    def _hit_instance(self, kind: str) -> bool:
        arena = self._arena
        if kind == "stuck":
            self._stuck += arena.stick()
            if not self._stuck:
                return False
            self._pause(0.1, 0.6)
        writer, readers = arena.roles()
        name = self._random.choice(readers) if kind in ("reader", STANDBY) else writer
        happened = arena.hit("instance", name, "pause" if kind == "frozen writer" else "kill")
        self._resume()
        return happened

    def _hit_nodes(self, kind: str) -> bool:
        """Take storage nodes away, and with an AZ its instances."""
        if kind in SWAPS:
            return self._swap(SWAPS[kind])
        if not self._room(NODES.get(kind, 0)):
            self.undo()
            return False
        if kind == "az":
            return self._away("az", self._random.choice(self._arena.zones()), "kill")
        return self._away("storage-node", self._random.choice(NODE_NAMES), "kill" if kind == "node" else kind)

    def _reboot(self) -> bool:
        """Reboot the writer, and halt its new server for a while."""
        arena = self._arena
        writer, _ = arena.roles()
        before = arena.processes(writer)
        arena.rds.reboot_db_instance(DBInstanceIdentifier=writer)
        arena.until(lambda: all(map(stands, before)), "the writer stops for its reboot")
        # It must be caught before it accepts connections.
        wait_or_raise(
            lambda: arena.processes(writer), "the writer starts again", READY_SECONDS, poll_seconds=0.0
        )
        for process in arena.processes(writer):
            self._stuck += freeze(process)
        self._pause(*REBOOT_SECONDS)
        self._resume()
        return bool(before)

    def _reboot_instance(self, *, failover: bool) -> bool:
        arena = self._arena
        before = arena.processes(CLUSTER)
        arena.rds.reboot_db_instance(DBInstanceIdentifier=CLUSTER, ForceFailover=failover)
        arena.until(lambda: all(map(stands, before)), "the primary stops for its reboot")
        return bool(before)

    def _resume(self) -> None:
        for process in reversed(self._stuck):  # A server must not take its children for dead.
            with contextlib.suppress(psutil.Error):
                process.resume()
        self._stuck.clear()

    def _swap(self, count: int) -> bool:
        """Kill `count` storage nodes; then bring them back, kill three others, and kill the writer."""
        arena = self._arena
        zone = self._random.choice("abc")
        first = [node for node in NODE_NAMES if node[0] == zone]
        others = [node for node in NODE_NAMES if node[0] != zone]
        self._random.shuffle(others)
        first, others = [*first, *others][:count], [*first, *others][count:]
        for node in first:
            self._away("storage-node", node, "kill")
        self._stuck += arena.stick() if self._random.random() < 0.7 else []
        self._pause(0.2, 0.8)
        writer, _ = arena.roles()
        # It can acknowledge nothing from here on, and the region does not know it yet.
        happened = arena.hit("instance", writer, "pause")
        for node in others[:READ_QUORUM]:
            self._away("storage-node", node, "kill")
            if first:
                back = first.pop()
                arena.hit("storage-node", back, "undo")
                self._undo.remove(("storage-node", back))
        arena.hit("instance", writer, "kill")
        self._resume()
        return happened

    def _away(self, kind: str, name: str, action: str) -> bool:
        self._undo.append((kind, name))
        return self._arena.hit(kind, name, action)

    def _room(self, count: int) -> bool:
        """Whether that many more storage nodes may fail."""
        if not count:
            return True
        try:
            return len(self._arena.away()) + count <= MOST_AWAY
        except client.RegionError:
            return False

    def _pause(self, least: float, most: float) -> None:
        self._moment.wait(self._random.uniform(least, most))


# Simulates a power failure: files that nobody has flushed may be whole, damaged or gone.

BLOCK = 4096
STATES = ("whole", "short", "zeros", "empty", "gone")


def cut_power(below: Path, chance: random.Random) -> int:
    """Damage the unflushed files of the clusters below a folder, as if the machine had restarted since.

    Every process must have ended. Returns the number of damaged files.
    """
    torn = 0
    for boot in sorted(below.rglob("volume/boot.json")):
        boot.write_text(
            json.dumps({**json.loads(boot.read_text("utf-8")), "boot": "before the power failed"})
        )
        cluster = boot.parent.parent
        data = [
            boot.with_name("seed"),
            *(path for path in cluster.glob("instances/*") if path.suffix != ".d"),
        ]
        torn += sum(_tear(file, chance) for folder in data for file in sorted(folder.rglob("*")))
    # The newest log of a backup is copied again and again, and flushed when it is complete, or in an image.
    partials = [
        file for file in sorted(below.rglob("log/*.partial")) if not (file.parents[1] / "image.json").exists()
    ]
    return torn + sum(_tear(file, chance) for file in partials)


def _tear(file: Path, chance: random.Random) -> bool:
    """Damage a file, or not, at random. Returns whether it did."""
    state = chance.choice(STATES)
    # Files with a second hard link belong to the backup or the log, and are flushed.
    if state == "whole" or not file.is_file() or file.stat().st_nlink > 1:
        return False
    if state == "gone":
        file.unlink()
        return True
    size = file.stat().st_size
    with file.open("r+b") as opened:
        if state == "zeros":
            opened.seek(chance.randrange(size + 1) // BLOCK * BLOCK)
            opened.write(bytes(min(BLOCK, size - opened.tell())))
        else:
            opened.truncate(chance.randrange(size + 1) if state == "short" else 0)
    return True


# Major version upgrades of the cluster that `aurora-lab torture` breaks, while everything else goes on.
#
# Two of three must fail: when the writer has already stopped, `pg_upgrade` finds a view that the next version
# rejects. Then the cluster must go on as before.

CHANCE = 0.12
"""The probability of an upgrade beside a fault."""
DOOMED = 2 / 3
ENDS = {"major version has been upgraded": "upgrade", "was not upgraded": "failed upgrade"}
"""What events say about an upgrade that ended."""
ASK_SECONDS = 10.0
DAY_MINUTES = 24 * 60
_DOOM = "CREATE OR REPLACE VIEW doom AS SELECT wal_write FROM pg_stat_wal"
_NO_DOOM = "DROP VIEW IF EXISTS doom"


class Upgrades:
    """Starts upgrades at moments that a seed decides, if the cluster has a newer version."""

    def __init__(self, arena: Arena, seed: int) -> None:
        self._arena = arena
        # A generator of its own, so that the seed's other faults stay the same.
        self._random = random.Random(f"upgrades {seed}")

    def perhaps(self) -> None:
        """Ask for an upgrade with probability CHANCE."""
        if self._random.random() > CHANCE:
            return
        doomed = self._random.random() < DOOMED
        # In a thread: this may wait for a commit, until the caller brings back the storage nodes.
        asking = threading.Thread(target=self._ask, args=(doomed,), daemon=True)
        asking.start()
        asking.join(ASK_SECONDS)

    def ended(self) -> Counter[str]:
        """The upgrades that have ended so far, by kind. Raises one of UNANSWERED."""
        pages = self._arena.rds.get_paginator("describe_events")
        found = pages.paginate(SourceType="db-cluster", SourceIdentifier=CLUSTER, Duration=DAY_MINUTES)
        return Counter(
            kind
            for page in found
            for event in page["Events"]
            for words, kind in ENDS.items()
            if words in event["Message"]
        )

    def _ask(self, doomed: bool) -> None:
        with contextlib.suppress(psycopg.Error, OSError, ClientError, BotoCoreError, client.RegionError):
            shown, targets = self._arena.status(), self._targets()
            if not targets:
                return
            with self._arena.connect(str(shown["endpoint"])) as connection:
                connection.execute((_DOOM if doomed else _NO_DOOM).encode())
            self._arena.rds.modify_db_cluster(
                DBClusterIdentifier=CLUSTER,
                EngineVersion=targets[0],
                AllowMajorVersionUpgrade=True,
                ApplyImmediately=True,
            )

    def used_up(self) -> bool:
        """Whether the cluster has the newest version."""
        with contextlib.suppress(ClientError, BotoCoreError, OSError):
            return self._targets() == []
        return False

    def _targets(self) -> list[str]:
        rds = self._arena.rds
        (cluster,) = rds.describe_db_clusters(DBClusterIdentifier=CLUSTER)["DBClusters"]
        (version,) = rds.describe_db_engine_versions(
            Engine=cluster["Engine"], EngineVersion=cluster["EngineVersion"]
        )["DBEngineVersions"]
        return [
            item["EngineVersion"] for item in version["ValidUpgradeTarget"] if item["IsMajorVersionUpgrade"]
        ]
