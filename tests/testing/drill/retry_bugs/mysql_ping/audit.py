"""Fails unless each order in the ledger is stored with its line."""

import os
from pathlib import Path

import pymysql

connection = pymysql.connect(
    host=os.environ["DB_HOST"],
    port=int(os.environ["DB_PORT"]),
    user=os.environ["DB_USER"],
    password=os.environ["DB_PASSWORD"],
    database=os.environ["DB_NAME"],
)
with connection, connection.cursor() as cursor:
    cursor.execute("SELECT id FROM orders JOIN order_lines ON order_id = id")
    stored = {key for (key,) in cursor}

missing = set(Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()) - stored
assert not missing, missing
