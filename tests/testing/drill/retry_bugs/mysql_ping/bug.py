# drill: --only cut
"""Stores an order and its line through PyMySQL. It reconnects before any statement, even within a transaction."""

import os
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


class Database:
    connection = None

    def execute(self, *statements):
        while True:
            try:
                self.connection = self.connection or pymysql.connect(**SETTINGS)
                for statement in statements:
                    self.connection.cursor().execute(*statement)
                return
            except pymysql.Error:
                self.connection = None
                time.sleep(0.1)


database = Database()
database.execute(["CREATE TABLE IF NOT EXISTS orders (id char(36) PRIMARY KEY, customer text)"])
database.execute(["CREATE TABLE IF NOT EXISTS order_lines (order_id char(36) PRIMARY KEY, item text)"])

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = str(uuid.uuid4())
        order = ["INSERT IGNORE INTO orders VALUES (%s, %s)", [key, f"customer {key}"]]
        line = ["INSERT IGNORE INTO order_lines VALUES (%s, %s)", [key, f"tea {key}"]]
        database.execute(order)
        database.execute(line)
        database.execute(["COMMIT"])
        print(key, file=ledger)
        print("confirmed order_lines", key)
        time.sleep(0.05)
