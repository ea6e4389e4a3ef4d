"""Regions with a planted bug, which the torture test must detect.

`python mutants.py NAME --home DIR …` takes the real region's arguments. The bug is patched in here, in the mutant's
process, so the product needs no hooks for it.
"""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane import daemon
from aurora_lab.emulator.dataplane import replica_promotion, wal_archive, wal_replay
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes
from aurora_lab.harness.torture.target import CLOCK_SCALE, TortureTarget


def quorum_of_one() -> None:
    """Acknowledge a commit as soon as one storage node has it."""
    StorageNodes.synchronous_standby_names = f"ANY 1 ({', '.join(NODE_NAMES)})"


def skip_wal_catch_up() -> None:
    """Open the new writer with only the WAL that it has already."""
    replica_promotion.catch_up_from_folders = lambda *_arguments: None


def leave_archive_gap() -> None:
    """Archive WAL only from the newest base backup's first segment on, and disable gap detection.

    This affects RDS instances and DSQL clusters.
    """
    base_backup = wal_replay.take_base_backup
    copy_segments, first_segments = RdsWalArchiver._archive_segments, {}

    def remember_start(servers: Any, server: str, data: Path) -> str:
        first_segments[server] = base_backup(servers, server, data)
        return first_segments[server]

    def copy_from_newest_base(
        self: RdsWalArchiver, server: str, timeline: int, lsn: int, first: str = "", **options: int
    ) -> bool:
        known = [base.first_log for base in self.archive.manifest().bases]
        newest = max([*known, first_segments.get(server, "")], key=lambda name: name[8:])
        return copy_segments(self, server, timeline, lsn, first or newest, **options)

    wal_replay.take_base_backup = remember_start
    RdsWalArchiver._archive_segments = copy_from_newest_base
    wal_archive.BackupArchive.drop_bases_before_gap = lambda _self: None
    wal_replay.require_complete_replay = lambda *_arguments: None


MUTANTS: dict[str, Callable[[], None]] = {"quorum-of-one": quorum_of_one, "no-catch-up": skip_wal_catch_up}
BACKUP_MUTANTS: dict[str, Callable[[], None]] = {"gap-before-new-base": leave_archive_gap}
"""The mutants for RDS instances and DSQL clusters."""


class MutantTarget(TortureTarget):
    """The torture test's region, with a planted bug."""

    def __init__(self, folder: Path, mutant: str) -> None:
        super().__init__(folder)
        self._mutant = mutant

    def start_region(self) -> None:
        if client.find_running_region(self.home) is not None:
            return
        command = [sys.executable, __file__, self._mutant, "--home", str(self.home.folder)]
        environment = {
            name: value for name, value in os.environ.items() if not name.startswith(("PG", "AWS_"))
        } | {"AWS_EC2_METADATA_DISABLED": "true"}
        process = subprocess.Popen(
            [*command, "--runtime", "embedded", "--scale", str(CLOCK_SCALE)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=environment,
            start_new_session=True,
        )
        assert process.stdout is not None
        with process.stdout as lines:
            ready = any(json.loads(line).get("ready") for line in lines)
        process.returncode = 0  # The process keeps running, detached. This stops Popen from warning about it.
        assert ready, f"the mutant did not start; see {self.home.log}"


def mutant_target_factory(
    name: str, target_class: type[TortureTarget] = TortureTarget
) -> Callable[[Path], TortureTarget]:
    """Return a factory for a `target_class` that runs the mutant `name`."""
    return partial(type("Mutated", (MutantTarget, target_class), {}), mutant=name)


if __name__ == "__main__":
    {**MUTANTS, **BACKUP_MUTANTS}[sys.argv[1]]()
    sys.exit(daemon.main(sys.argv[2:]))
