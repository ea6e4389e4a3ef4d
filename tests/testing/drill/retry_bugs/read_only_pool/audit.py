"""Fails unless each order in the ledger is stored, except the last, which may have been in flight."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    stored = {key for (key,) in connection.execute("SELECT id::text FROM orders")}

missing = set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()[:-1]) - stored
assert not missing, missing
