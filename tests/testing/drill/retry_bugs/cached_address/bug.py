# drill: --only failover --strikes 2
"""Stores orders. It resolves the writer endpoint once, and connects to that address ever after."""

import os
import socket
import time
import uuid
from pathlib import Path

import psycopg

SETTINGS = {
    "autocommit": True,
    "connect_timeout": 2,
    "tcp_user_timeout": 3000,
    "keepalives_idle": 1,
    "keepalives_interval": 1,
}
ADDRESS = socket.gethostbyname(os.environ["DB_HOST"])


def connect():
    return psycopg.connect(os.environ["DATABASE_URL"], hostaddr=ADDRESS, **SETTINGS)


connection = connect()
connection.execute("CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, item text)")

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = uuid.uuid4()
        print(key, file=ledger)
        while True:
            try:
                if connection.closed:
                    connection = connect()
                connection.execute(
                    "INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", [key, f"tea {key}"]
                )
                break
            except psycopg.Error, OSError:
                connection.close()
                time.sleep(0.1)
        print("confirmed orders", key)
        time.sleep(0.05)
