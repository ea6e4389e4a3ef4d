"""Stores orders. It retries a COMMIT that got no answer, with the same key."""

import os
import time
import uuid
from pathlib import Path

import psycopg

SETTINGS = {"connect_timeout": 2, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}

connection = psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)
connection.execute("CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, item text)")
connection.commit()

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = uuid.uuid4()
        print(key, file=ledger)
        while True:
            try:
                if connection.closed:
                    connection = psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)
                connection.execute(
                    "INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", [key, f"tea {key}"]
                )
                connection.commit()
                break
            except psycopg.Error:
                connection.close()
                time.sleep(0.1)
        print("confirmed orders", key)
        time.sleep(0.05)
