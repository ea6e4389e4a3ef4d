"""Fails unless each order in the ledger is stored with the price of its time."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    stored = {line for (line,) in connection.execute("SELECT id || ' ' || cents FROM orders")}

wrong = set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").splitlines()) - stored
assert not wrong, f"{len(wrong)} orders have a stale price"
