"""A program that is put together from parts, for PostgreSQL or MySQL. Each argument adds one.

late-key            each attempt makes a key. Otherwise, it is made before the first
upsert              a second insert of a key adds to the quantity
counter, audit      the transaction also raises a counter, or writes an audit row
guarded             it does so only if the order is new
logs                each retry first writes an audit row
forgets-commit      it never commits on a new connection
staged              it first writes to a staging table, which it empties with TRUNCATE
relay, dies         a thread updates new orders, and with `dies` ends at its first error
confirms            it prints `confirmed` lines
"""

import itertools
import os
import random
import sys
import threading
import time
import uuid

PARTS = set(sys.argv[1:])
IS_MYSQL = os.environ["DATABASE_URL"].startswith("mysql")
if IS_MYSQL:
    import pymysql as driver
else:
    import psycopg as driver


def connect():
    if not IS_MYSQL:
        return driver.connect(os.environ["DATABASE_URL"], connect_timeout=2)
    login = {name: os.environ[f"DB_{name.upper()}"] for name in ("host", "user", "password")}
    return driver.connect(**login, port=int(os.environ["DB_PORT"]), database=os.environ["DB_NAME"])


def store(cursor, key, reference, quantity):
    if "staged" in PARTS:
        cursor.execute("INSERT INTO staging VALUES (%s)", [reference])
        cursor.execute("TRUNCATE staging")
    insert = "INSERT INTO orders VALUES (%s, %s, %s)"
    if "upsert" in PARTS:
        on_conflict = "ON DUPLICATE KEY UPDATE" if IS_MYSQL else "ON CONFLICT (id) DO UPDATE SET"
        insert += f" {on_conflict} quantity = orders.quantity + {quantity}"
    else:
        insert = insert.replace("INSERT", "INSERT IGNORE") if IS_MYSQL else f"{insert} ON CONFLICT DO NOTHING"
    cursor.execute(insert, [key, reference, quantity])
    if cursor.rowcount == 1 or "guarded" not in PARTS:
        if "counter" in PARTS:
            cursor.execute("UPDATE campaigns SET conversions = conversions + 1")
        if "audit" in PARTS:
            cursor.execute("INSERT INTO audit VALUES ('ordered', %s)", [reference])


def relay():
    session = None
    while True:
        try:
            session = session or connect()
            session.cursor().execute("UPDATE orders SET quantity = 1 WHERE quantity > 1")
            session.commit()
        except driver.Error as error:
            if "dies" in PARTS and "Deadlock" not in str(error):
                return
            session = None
        time.sleep(0.1)


connection = first_connection = connect()
setup = connection.cursor()
setup.execute("CREATE TABLE IF NOT EXISTS orders (id varchar(36) PRIMARY KEY, reference text, quantity int)")
setup.execute("CREATE TABLE IF NOT EXISTS audit (action text, reference text)")
setup.execute("CREATE TABLE IF NOT EXISTS campaigns (id int PRIMARY KEY, conversions int)")
setup.execute("CREATE TABLE IF NOT EXISTS staging (reference text)")
setup.execute("DELETE FROM campaigns")
setup.execute("INSERT INTO campaigns VALUES (1, 0)")
connection.commit()
if "relay" in PARTS:
    threading.Thread(target=relay, daemon=True).start()
while True:
    key, reference, quantity = str(uuid.uuid4()), uuid.uuid4().hex, random.randrange(2, 10**6)
    for attempt in itertools.count():
        try:
            connection = connection or connect()
            key = str(uuid.uuid4()) if "late-key" in PARTS else key
            if attempt and "logs" in PARTS:
                connection.cursor().execute("INSERT INTO audit VALUES ('retrying', %s)", [reference])
                connection.commit()
            store(connection.cursor(), key, reference, quantity)
            if connection is first_connection or "forgets-commit" not in PARTS:
                connection.commit()
            if "confirms" in PARTS:
                print("confirmed orders", key)
            break
        except driver.Error:
            connection = None
            time.sleep(0.1)
    time.sleep(0.02)
