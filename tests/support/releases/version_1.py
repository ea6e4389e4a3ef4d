"""Helps to test the migration of a state file of version 1."""

import os
import sys
from pathlib import Path

from aurora_lab.emulator.controlplane.store import Store
from support import ROOT
from support.commands import run_command


def mark_as_version_1(store: Store) -> None:
    store.run_script("PRAGMA user_version = 1")


def kill_migration_at_each_step(home: Path) -> int:
    """Return the number of kills."""
    command = [sys.executable, "-m", "support.scripts.kill_migration", home]
    result = run_command(command, env={**os.environ, "PYTHONPATH": str(ROOT / "tests")}, timeout=600)
    assert result.returncode == 0, result.stderr
    return int(result.stdout)
