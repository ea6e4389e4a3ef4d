"""Regions with a fault built in, for the referee to find: `python mutants.py NAME --home DIR …`, as the real one.

What is left out is left out here, in the mutant's own process: the product knows nothing of it.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from aurora_lab.cli.torture.target import CLOCK_SCALE, TortureTarget
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane import daemon
from aurora_lab.emulator.dataplane import replica_promotion, wal_archive, wal_replay
from aurora_lab.emulator.dataplane.quorum_commit import NODE_NAMES
from aurora_lab.emulator.dataplane.rds_backup import RdsWalArchiver
from aurora_lab.emulator.dataplane.storage_nodes import StorageNodes


def quorum_of_one() -> None:
    """A commit is acknowledged as soon as one storage node has it."""
    StorageNodes.synchronous_standby_names = f"ANY 1 ({', '.join(NODE_NAMES)})"


def no_hand_over() -> None:
    """The new writer opens with the log that it has."""
    replica_promotion.catch_up_from_folders = lambda *_arguments: None


def gap_before_new_base() -> None:
    """An RDS instance or a DSQL cluster archives only from its new base's first segment on, and nothing notices."""
    base_backup = wal_replay.take_base_backup
    copy_segments, first_logs = RdsWalArchiver._archive_segments, {}

    def remember_start(servers: Any, server: str, data: Path) -> str:
        first_logs[server] = base_backup(servers, server, data)
        return first_logs[server]

    def from_new_base(
        self: RdsWalArchiver, server: str, timeline: int, lsn: int, first: str = "", **more: int
    ) -> bool:
        known = [base.first_log for base in self.archive.manifest().bases]
        newest = max([*known, first_logs.get(server, "")], key=lambda name: name[8:])
        return copy_segments(self, server, timeline, lsn, first or newest, **more)

    wal_replay.take_base_backup = remember_start
    RdsWalArchiver._archive_segments = from_new_base
    wal_archive.BackupArchive.drop_bases_before_gap = lambda _self: None
    wal_replay.require_complete_replay = lambda *_arguments: None


MUTANTS: dict[str, Callable[[], None]] = {"quorum-of-one": quorum_of_one, "no-hand-over": no_hand_over}
BACKUP_MUTANTS: dict[str, Callable[[], None]] = {"gap-before-new-base": gap_before_new_base}
"""Those of RDS instances and DSQL clusters."""


class MutantArena(TortureTarget):
    """The referee's region, but for what is left out."""

    def __init__(self, folder: Path, mutant: str) -> None:
        super().__init__(folder)
        self._mutant = mutant

    def start_region(self) -> None:
        if client.find_running_region(self.home) is not None:
            return
        command = [sys.executable, __file__, self._mutant, "--home", str(self.home.folder)]
        plain = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "AWS_"))}
        process = subprocess.Popen(
            [*command, "--runtime", "embedded", "--scale", str(CLOCK_SCALE)],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            env=plain,
            start_new_session=True,
        )
        assert process.stdout is not None
        with process.stdout as lines:
            ready = any(json.loads(line).get("ready") for line in lines)
        process.returncode = 0  # It goes on by itself.
        assert ready, f"the mutant did not start; see {self.home.log}"


def mutant_arena(name: str, kind: type[TortureTarget] = TortureTarget) -> Callable[[Path], TortureTarget]:
    """What makes an arena of that kind with this mutant."""
    return partial(type("Mutated", (MutantArena, kind), {}), mutant=name)


if __name__ == "__main__":
    {**MUTANTS, **BACKUP_MUTANTS}[sys.argv[1]]()
    sys.exit(daemon.main(sys.argv[2:]))
