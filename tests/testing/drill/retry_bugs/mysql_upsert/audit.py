"""Fails unless the meters hold the sum of the ledger, whose last amount may have been in flight."""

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
    cursor.execute("SELECT sum(bytes) FROM meters")
    (total,) = cursor.fetchone()

amounts = [int(amount) for amount in Path(os.environ["LEDGER"]).read_text(encoding="utf-8").split()]
assert total in (sum(amounts), sum(amounts[:-1])), f"{total - sum(amounts)} bytes too many"
