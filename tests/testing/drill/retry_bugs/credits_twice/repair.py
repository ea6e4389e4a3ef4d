"""Stores a payment and credits a wallet, in one transaction. The credit depends on the insert."""

import os
import random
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
INSERT = "INSERT INTO payments VALUES (%s, %s) ON CONFLICT (id) DO NOTHING"

connection = psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)
connection.execute("CREATE TABLE IF NOT EXISTS payments (id uuid PRIMARY KEY, cents int)")
connection.execute("CREATE TABLE IF NOT EXISTS wallets AS SELECT 1 AS id, 0::bigint AS balance")

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = uuid.uuid4()
        cents = random.randrange(1, 10**6)
        while True:
            try:
                if connection.closed:
                    connection = psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)
                with connection.transaction():
                    if connection.execute(INSERT, [key, cents]).rowcount:
                        connection.execute("UPDATE wallets SET balance = balance + %s", [cents])
                break
            except psycopg.Error:
                connection.close()
                time.sleep(0.1)
        print(key, file=ledger)
        print("confirmed payments", key)
        time.sleep(0.05)
