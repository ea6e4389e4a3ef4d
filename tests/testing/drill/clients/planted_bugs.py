"""Runs transactions of given statements, for PostgreSQL or MySQL, and may have one bug in its retries.

    planted_bugs.py KIND [KIND ...] [bug=N] [option ...]

A kind is a list of the keys of STATEMENTS, such as `lock,order,read,credit`. The kinds take turns. The bug is in the
last one, and shows only if its statement N (from 0) fails. COMMIT is the last statement, and `bug=stored` is for a
COMMIT that fails although it is stored. The options are autocommit, savepoints, pipeline, prepared and threads.
"""

import contextlib
import itertools
import os
import random
import sys
import threading
import time
import uuid

STATEMENTS = {
    "lock": "SELECT id FROM accounts WHERE id = 1 FOR UPDATE",
    "read": "SELECT count(*) FROM accounts",
    "order": "INSERT INTO orders VALUES (%(key)s, %(cents)s)",
    "refund": "INSERT INTO orders VALUES (%(key)s, 0 - %(cents)s)",
    "credit": "UPDATE accounts SET balance = balance + %(cents)s WHERE id = %(account)s",
    "line": "INSERT INTO items VALUES (%(key)s, %(account)s)",
    "spend": "DELETE FROM tokens WHERE id = %(token)s",
}
READS = ("lock", "read")
OPTIONS = dict(argument.partition("=")[::2] for argument in sys.argv[1:])
KINDS = [name.split(",") for name in OPTIONS if name.split(",")[0] in STATEMENTS]
TOKENS = itertools.count()
IS_MYSQL = os.environ["DATABASE_URL"].startswith("mysql")
if IS_MYSQL:
    import pymysql as driver
else:
    import psycopg as driver


def connect():
    settings = {"autocommit": "autocommit" in OPTIONS, "connect_timeout": 2}
    if not IS_MYSQL:
        threshold = 0 if "prepared" in OPTIONS else None
        return driver.connect(os.environ["DATABASE_URL"], prepare_threshold=threshold, **settings)
    login = {name: os.environ[f"DB_{name.upper()}"] for name in ("host", "user", "password")}
    return driver.connect(
        **login, port=int(os.environ["DB_PORT"]), database=os.environ["DB_NAME"], **settings
    )


def is_stored(connection, key):
    cursor = connection.cursor()
    cursor.execute("SELECT 1 FROM orders WHERE id = %s", [key])
    return bool(cursor.fetchall())


def store(connection, kind, bug):
    """Store one transaction, and return the connection for the next."""
    values = {"key": uuid.uuid4().hex, "cents": random.randrange(2, 10**6), "token": next(TOKENS)}
    start = 0
    failed = None
    while True:
        step = None
        try:
            connection = connection or connect()
            if failed is not None:
                writes = [index for index, name in enumerate(kind) if name not in READS]
                if is_stored(connection, values["key"]):
                    if bug != "stored":
                        break
                    values |= {"key": uuid.uuid4().hex, "token": next(TOKENS)}
                elif bug == str(failed):
                    # It goes on after the failed statement, or with it if that leaves out an earlier write.
                    start = failed if writes[0] < failed < len(kind) else failed + 1
            with connection.pipeline() if "pipeline" in OPTIONS else contextlib.nullcontext():
                for step in range(start, len(kind)):
                    if "savepoints" in OPTIONS:
                        connection.cursor().execute("SAVEPOINT attempt")
                        connection.cursor().execute("INSERT INTO items VALUES ('undone', 0)")
                        connection.cursor().execute("ROLLBACK TO SAVEPOINT attempt")
                    connection.cursor().execute(STATEMENTS[kind[step]], {**values, "account": step + 1})
                step = len(kind)
                connection.commit()
            break
        except driver.Error as error:
            print("error at", step, type(error).__name__, flush=True)
            failed = failed if step is None else step
            connection = None
            time.sleep(0 if bug else 0.1)  # an immediate retry is the hardest to place after the fault
    connection.commit()
    sys.stdout.write(f"confirmed orders {values['key']}\n")
    sys.stdout.flush()
    return connection


def work():
    connection = None
    for kind in itertools.cycle(KINDS):
        connection = store(connection, kind, OPTIONS.get("bug") if kind is KINDS[-1] else None)
        time.sleep(0.04)


with contextlib.closing(connect()) as setup:
    for statement in (
        "CREATE TABLE orders (id varchar(32) PRIMARY KEY, cents int)",
        "CREATE TABLE items (order_id varchar(32), number int)",
        "CREATE TABLE accounts (id int PRIMARY KEY, balance bigint)",
        "CREATE TABLE tokens (id int PRIMARY KEY)",
        "INSERT INTO accounts VALUES (1, 0), (2, 0), (3, 0), (4, 0)",
        f"INSERT INTO tokens VALUES {', '.join(f'({number})' for number in range(2000))}",
    ):
        setup.cursor().execute(statement)
    setup.commit()
for _ in range(2 * ("threads" in OPTIONS)):
    threading.Thread(target=work, daemon=True).start()
work()
