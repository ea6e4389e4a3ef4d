"""Kills the migration of a state file before each of its steps in turn, and prints the number of kills.

Usage: `python -m support.scripts.kill_migration HOME`. A step is an SQL statement or a change to a file. Each kill must
leave the file as it was. The last one comes before the commit, so the home still needs its migration afterwards.
"""

import itertools
import os
import signal
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from typing import Any
from unittest.mock import Mock

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.migration.state_file import migrate_state
from aurora_lab.emulator.controlplane.state.identity import load_identity
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import SCHEMA_VERSION, Store

FILE_EVENTS = ("open", "os.chmod", "os.rename", "os.remove")
AT_COMMIT = 3
"""The exit code of the run that has no step left but the commit."""


def read_state(home: Home) -> list[object]:
    with closing(sqlite3.connect(home.state)) as database:
        return [*database.execute("PRAGMA user_version"), *database.iterdump()]


def migrate_until(home: Home, steps: int) -> None:
    counter = itertools.count()

    def step(name: str) -> None:
        if name == "COMMIT":
            os._exit(AT_COMMIT)
        if next(counter) == steps:
            os.kill(os.getpid(), signal.SIGKILL)

    store = Store(home.state)
    RegionState.__abstractmethods__ = frozenset()
    region: Any = RegionState(home, Mock(), store, load_identity(store))  # type: ignore[abstract]
    store._db.set_trace_callback(step)
    sys.addaudithook(lambda event, _arguments: step(event) if event in FILE_EVENTS else None)
    migrate_state(region)


def main(home: Home) -> None:
    original = read_state(home)
    if original[0] == (SCHEMA_VERSION,):
        print(0)
        return
    for steps in itertools.count():
        if (pid := os.fork()) == 0:
            migrate_until(home, steps)
            os._exit(0)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        assert code in (-signal.SIGKILL, AT_COMMIT), code
        assert read_state(home) == original, f"the kill at step {steps} changed the state"
        if code == AT_COMMIT:
            print(steps)
            return


if __name__ == "__main__":
    main(Home(Path(sys.argv[1])))
