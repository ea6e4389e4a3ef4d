"""Meters usage through PyMySQL. Each account's row has the last request, so that a retry adds nothing."""

import itertools
import os
import random
import time
import uuid
from pathlib import Path

import pymysql

SETTINGS = {
    "host": os.environ["DB_HOST"],
    "port": int(os.environ["DB_PORT"]),
    "user": os.environ["DB_USER"],
    "password": os.environ["DB_PASSWORD"],
    "database": os.environ["DB_NAME"],
    "connect_timeout": 2,
    "read_timeout": 3,
    "write_timeout": 3,
}
UPSERT = """
    INSERT INTO meters VALUES (%(account)s, %(bytes)s, %(request)s)
    ON DUPLICATE KEY UPDATE bytes = bytes + IF(request = %(request)s, 0, %(bytes)s), request = %(request)s
"""

connection = pymysql.connect(**SETTINGS, autocommit=True)
connection.cursor().execute(
    "CREATE TABLE IF NOT EXISTS meters (account int PRIMARY KEY, bytes bigint, request text)"
)

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    # A new request for the same account right after a lost reply would look like a retry with a new key.
    for account in itertools.cycle(range(20)):
        usage = {
            "account": account,
            "bytes": random.randrange(1, 10**6),
            "request": uuid.uuid4().hex,
        }
        print(usage["bytes"], file=ledger)
        while True:
            try:
                connection = connection or pymysql.connect(**SETTINGS, autocommit=True)
                connection.cursor().execute(UPSERT, usage)
                break
            except pymysql.Error:
                connection = None
                time.sleep(0.1)
        print("confirmed meters", usage["account"])
        time.sleep(0.05)
