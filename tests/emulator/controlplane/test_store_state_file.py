"""Tests the durability and version check of the state file."""

import os
import random
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.store import StateFileError, Store
from support import ROOT


def test_committed_transactions_survive_sigkill_atomically(tmp_path: Path) -> None:
    program = """
import sys
from pathlib import Path
from aurora_lab.emulator.controlplane.store import Store
store = Store(Path(sys.argv[1]))
for number in range(100000):
    with store.transaction():
        store.put("Pair", "left", {"n": number})
        store.put("Pair", "right", {"n": number})
    print(number, flush=True)
"""
    path = tmp_path / "state"
    root = ROOT
    process = subprocess.Popen(
        [sys.executable, "-c", program, str(path)],
        stdout=subprocess.PIPE,
        text=True,
        env={**os.environ, "PYTHONPATH": str(root)},
    )
    assert process.stdout is not None
    stop_at = random.randrange(50, 300)
    last = -1
    with process.stdout as lines:
        for line in lines:
            last = int(line)
            if last == stop_at:
                process.send_signal(signal.SIGKILL)
    process.wait()
    store = Store(path)
    left, right = store.get("Pair", "left"), store.get("Pair", "right")
    assert left == right
    assert left is not None
    assert left["n"] >= last
    store.close()


def test_state_file_of_newer_version_is_rejected(tmp_path: Path) -> None:
    import sqlite3

    path = tmp_path / "state"
    Store(path).close()
    connection = sqlite3.connect(path)
    connection.execute("PRAGMA user_version = 99")
    connection.close()
    with pytest.raises(StateFileError, match="newer aurora-lab"):
        Store(path)
