"""The nemesis of `aurora-lab torture`: injects and undoes faults in an order that its seed determines.

It injects only faults that Aurora survives: while writes can be acknowledged, at most one AZ and one more storage
node are down. A fault counts once it has killed or frozen a process, and is retried until then. The kinds of faults
are:

    writer, reader        an instance is killed
    frozen writer         the writer hangs, and the region has to detect that
    slow reboot           the writer of a healthy cluster takes more than ten seconds to reboot
    node, pause, destroy  a storage node is killed, hangs or loses its data
    az                    an AZ goes down
    region                the region's process is killed and restarted
    machine               all processes are killed at once
    power                 like machine, and unflushed files are damaged, so that only the volume is intact
    stuck                 readers receive no WAL for a while and the writer is killed, so that only the volume
                          has all the WAL
    one of four           two storage nodes are down, so new commits are on four. Then three of those go down,
                          the two come back and the writer is killed. One of three nodes has all the WAL
    left behind           an AZ and one more node are down, so nothing may be acknowledged. Then they come back,
                          the other three go down and the writer is killed
    upgrade               an occasional major version upgrade, concurrent with the other faults

An RDS instance also has these:

    standby               its standby is killed
    reboot, failover      it is rebooted, without or with a failover
"""

import contextlib
import random
import time
from collections import Counter

import psutil

from aurora_lab.common.timeouts import wait_or_raise, wait_until
from aurora_lab.emulator.client import client
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES, READ_QUORUM
from aurora_lab.emulator.runtime.processes import freeze
from aurora_lab.harness.torture.power_failure import damage_file, simulate_power_failure
from aurora_lab.harness.torture.target import (
    CLUSTER_NAME,
    POLL_SECONDS,
    TRANSIENT_ERRORS,
    TortureTarget,
    is_dead_or_frozen,
)
from aurora_lab.harness.torture.upgrades import UpgradeInjector
from aurora_lab.testing.cluster import READY_TIMEOUT_SECONDS

SLOW_REBOOT = "slow reboot"
STANDBY = "standby"
REBOOT = "reboot"
FAILOVER = "failover"
DEFAULT_FAULT_KINDS = (
    *["writer"] * 5,
    *["frozen writer", "reader", "node", "node", "pause", "destroy", "az", "region", "machine", "power"],
    SLOW_REBOOT,
    *["stuck", "stuck", "one of four", "left behind"],
)
NODE_SWAP_FAULTS = {"one of four": READ_QUORUM - 1, "left behind": READ_QUORUM}
"""The number of storage nodes that each of these faults takes down first."""
NODES_LOST_BY_FAULT = {"node": 1, "pause": 1, "az": 2}
MAX_NODES_DOWN = len(NODE_NAMES) - READ_QUORUM
"""One AZ and one more storage node."""
IN_SYNC_TIMEOUT_SECONDS = 120.0
"""How long to wait for all storage nodes to be in sync. It is long because they have no writer to replicate from during
an upgrade.
"""
SLOW_REBOOT_SECONDS_RANGE = 12.0, 14.0
INJECTION_RETRY_SECONDS = 5.0


class Nemesis:
    """Injects a sequence of faults that the seed determines."""

    def __init__(self, target: TortureTarget, seed: int, upgrades: UpgradeInjector | None = None) -> None:
        self._target = target
        self._upgrades = upgrades
        self._seed = seed
        self._random = random.Random()
        self._active_faults: list[tuple[str, str]] = []
        self._suspended: list[psutil.Process] = []
        self.fault_counts: Counter[str] = Counter()
        self.writer_kills = 0

    def inject_random_fault(self) -> str:
        """Inject a random fault after a random delay and return its kind. Raise TimeoutError if recovery stalls."""
        # Seed each fault separately, so that it doesn't depend on how long the earlier ones took.
        fault_seed = f"{self._seed} {self.fault_counts.total()}"
        self._random = random.Random(fault_seed)
        self._sleep_randomly(0.1 * self._target.recovery_factor, 1.2 * self._target.recovery_factor)
        kind = self._random.choice(self._target.fault_kinds or DEFAULT_FAULT_KINDS)
        if len(self._active_faults) > 1:
            self.undo_faults()
        if self._upgrades is not None:
            self._upgrades.maybe_start_upgrade()

        def try_inject() -> bool:
            self._random = random.Random(f"{fault_seed} {kind}")
            try:
                self._target.start_region()  # in case the restart after the last fault failed
                self._prepare_fault(kind)
                writer = self._target.server_processes(self._target.writer_and_readers()[0])
                injected = self._inject_fault(kind)
            except TimeoutError:
                raise  # TimeoutError is an OSError, so the next clause would swallow it.
            except TRANSIENT_ERRORS:
                return False
            self.writer_kills += injected and any(map(is_dead_or_frozen, writer))
            return injected

        if not wait_until(try_inject, INJECTION_RETRY_SECONDS, POLL_SECONDS):
            self.undo_faults()  # The fault's target may already be down.
            self._target.wait_for(try_inject, f"a fault can be injected again ({kind})")
        self.fault_counts[kind] += 1
        return kind

    def undo_faults(self) -> None:
        """Bring back everything that is down."""
        self._resume_suspended()
        for kind, name in self._active_faults:
            self._target.apply_fault(kind, name, "undo")
        self._active_faults.clear()

    def _prepare_fault(self, kind: str) -> None:
        """Wait for a fault's preconditions. May raise TimeoutError."""
        if kind in (SLOW_REBOOT, REBOOT, FAILOVER):
            self.undo_faults()
            self._target.wait_until_healthy()
        elif kind in ("az", STANDBY) and STANDBY in self._target.fault_kinds:
            self.undo_faults()  # An RDS instance has only two AZs.
        elif kind in ("destroy", *NODE_SWAP_FAULTS):
            self.undo_faults()
            self._target.wait_for(
                lambda: self._can_lose_nodes(MAX_NODES_DOWN),
                "every storage node is in sync",
                IN_SYNC_TIMEOUT_SECONDS,
            )

    def _inject_fault(self, kind: str) -> bool:
        """Inject a fault and return whether it took effect."""
        if kind in ("region", "machine", "power"):
            return self._kill_and_restart_region(kind)
        if kind == SLOW_REBOOT:
            return self._reboot_writer_slowly()
        if kind in (REBOOT, FAILOVER):
            return self._reboot(CLUSTER_NAME, ForceFailover=kind == FAILOVER)
        if kind in ("writer", "frozen writer", "reader", STANDBY, "stuck"):
            return self._inject_instance_fault(kind)
        return self._inject_storage_fault(kind)

    def _kill_and_restart_region(self, kind: str) -> bool:
        """Kill the region's process, alone or with all servers, and restart it."""
        target = self._target
        try:
            injected = target.kill_region() if kind == "region" else target.kill_all_processes() > 0
            if kind == "power" and (files := target.unflushed_files()) is not None:
                for file in files:
                    damage_file(file, self._random)
            elif kind == "power":
                injected = simulate_power_failure(target.home.data, self._random) > 0
        finally:
            target.start_region()  # further faults need a running region
        return injected

    def _inject_instance_fault(self, kind: str) -> bool:
        target = self._target
        if kind == "stuck":
            self._suspended += target.stall_wal_receivers()
            if not self._suspended:
                return False
            self._sleep_randomly(0.1, 0.6)
        writer, readers = target.writer_and_readers()
        name = self._random.choice(readers) if kind in ("reader", STANDBY) else writer
        injected = target.apply_fault("instance", name, "pause" if kind == "frozen writer" else "kill")
        self._resume_suspended()
        return injected

    def _inject_storage_fault(self, kind: str) -> bool:
        """Take down a storage node, or an AZ with its storage nodes and instances."""
        if kind in NODE_SWAP_FAULTS:
            return self._swap_storage_nodes(NODE_SWAP_FAULTS[kind])
        if not self._can_lose_nodes(NODES_LOST_BY_FAULT.get(kind, 0)):
            self.undo_faults()
            return False
        if kind == "az":
            return self._take_down("az", self._random.choice(self._target.availability_zones()), "kill")
        return self._take_down(
            "storage-node", self._random.choice(NODE_NAMES), "kill" if kind == "node" else kind
        )

    def _reboot_writer_slowly(self) -> bool:
        """Reboot the writer and freeze its new server for a while."""
        target = self._target
        writer, _ = target.writer_and_readers()
        was_running = self._reboot(writer)
        # Poll without a pause, to catch the server before it accepts connections.
        wait_or_raise(
            lambda: target.server_processes(writer),
            "the writer starts again",
            READY_TIMEOUT_SECONDS,
            poll_seconds=0.0,
        )
        for process in target.server_processes(writer):
            self._suspended += freeze(process)
        self._sleep_randomly(*SLOW_REBOOT_SECONDS_RANGE)
        self._resume_suspended()
        return was_running

    def _reboot(self, instance: str, **params: bool) -> bool:
        """Request a reboot and wait until the server has stopped. Return whether it was running."""
        target = self._target
        old_processes = target.server_processes(instance)
        target.rds.reboot_db_instance(DBInstanceIdentifier=instance, **params)
        target.wait_for(lambda: all(map(is_dead_or_frozen, old_processes)), "the writer stops for its reboot")
        return bool(old_processes)

    def _resume_suspended(self) -> None:
        # Children first, or the postmaster would consider them dead.
        for process in reversed(self._suspended):
            with contextlib.suppress(psutil.Error):
                process.resume()
        self._suspended.clear()

    def _swap_storage_nodes(self, count: int) -> bool:
        """Kill `count` storage nodes; then bring them back, kill three others, and kill the writer."""
        target = self._target
        zone = self._random.choice("abc")
        elsewhere = [node for node in NODE_NAMES if node[0] != zone]
        self._random.shuffle(elsewhere)
        nodes = [node for node in NODE_NAMES if node[0] == zone] + elsewhere
        first_nodes = nodes[:count]
        for node in first_nodes:
            self._take_down("storage-node", node, "kill")
        self._suspended += target.stall_wal_receivers() if self._random.random() < 0.7 else []
        self._sleep_randomly(0.2, 0.8)
        writer, _ = target.writer_and_readers()
        # From here on the writer can acknowledge nothing, and the region doesn't know that yet.
        injected = target.apply_fault("instance", writer, "pause")
        for node in nodes[count : count + READ_QUORUM]:
            self._take_down("storage-node", node, "kill")
            if first_nodes:
                returning_node = first_nodes.pop()
                target.apply_fault("storage-node", returning_node, "undo")
                self._active_faults.remove(("storage-node", returning_node))
        target.apply_fault("instance", writer, "kill")
        self._resume_suspended()
        return injected

    def _take_down(self, kind: str, name: str, action: str) -> bool:
        self._active_faults.append((kind, name))
        return self._target.apply_fault(kind, name, action)

    def _can_lose_nodes(self, count: int) -> bool:
        """Return whether `count` more storage nodes may go down."""
        if not count:
            return True
        try:
            return len(self._target.out_of_sync_nodes()) + count <= MAX_NODES_DOWN
        except client.RegionError:
            return False

    def _sleep_randomly(self, min_seconds: float, max_seconds: float) -> None:
        time.sleep(self._random.uniform(min_seconds, max_seconds))
