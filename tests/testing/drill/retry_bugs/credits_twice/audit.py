"""Fails unless each payment in the ledger is stored, and the wallet holds the sum of the payments."""

import os
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    payments = dict(connection.execute("SELECT id::text, cents FROM payments").fetchall())
    (balance,) = connection.execute("SELECT balance FROM wallets").fetchone()

assert set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()) <= payments.keys()
assert balance == sum(payments.values())
