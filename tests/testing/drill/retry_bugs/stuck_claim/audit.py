"""Fails unless each job in the ledger is done, except the last, which may have been in flight."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    done = {key for (key,) in connection.execute("SELECT id::text FROM jobs WHERE state = 'done'")}

undone = set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()[:-1]) - done
assert not undone, undone
