"""Fails unless the tenant has each order in the ledger, except the last, which may have been in flight."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    stored = {key for (key,) in connection.execute("SELECT id::text FROM tenant.orders")}

missing = set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()[:-1]) - stored
assert not missing, f"{len(missing)} orders are missing"
