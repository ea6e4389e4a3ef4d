"""Fails unless each order in the ledger has one invoice. The last order may have been in flight."""

import os
from collections import Counter
from pathlib import Path

import psycopg

with psycopg.connect(os.environ["DATABASE_URL"]) as connection:
    invoices = Counter(number for (number,) in connection.execute("SELECT order_number FROM invoices"))

orders = Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()[:-1]
wrong = {number: invoices[number] for number in orders if invoices[number] != 1}
assert not wrong, wrong
