"""Fails unless each batch in the ledger is stored, except the last, which may have been in flight."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    stored = {key for (key,) in connection.execute("SELECT id::text FROM readings")}

batches = Path(os.environ["LEDGER"]).read_text(encoding="utf-8").splitlines()[:-1]
missing = {key for batch in batches for key in batch.split()} - stored
assert not missing, f"{len(missing)} readings are missing"
