"""Stores payments and credits a wallet. It is correct without arguments, and each argument changes one thing.

always-credits      a retry skips the insert, but repeats the update
autocommit          the insert and the update are separate transactions
new-key             each attempt has another key
resumes             a retry goes on at the statement that failed
keeps-connection    a retry uses the dead connection
no-refused          a refused connection isn't retried
no-user-timeout     keepalives, but no tcp_user_timeout
no-keepalives       tcp_user_timeout, but no keepalives
budget=SECONDS      the program exits if a payment takes longer
backoff             the pause before a retry doubles
equal-amounts, no-pause, threads
"""

import itertools
import os
import random
import sys
import threading
import time
import uuid

import psycopg

OPTIONS = dict(argument.partition("=")[::2] for argument in sys.argv[1:])
SETTINGS = {
    "autocommit": "autocommit" in OPTIONS,
    "connect_timeout": 2,
    "tcp_user_timeout": 0 if "no-user-timeout" in OPTIONS else 3000,
    "keepalives_idle": 7200 if "no-keepalives" in OPTIONS else 1,
    "keepalives_interval": 1,
    "keepalives_count": 3,
}
INSERT = "INSERT INTO payments VALUES (%s, %s) ON CONFLICT (id) DO NOTHING"
CREDIT = "UPDATE wallets SET balance = balance + %s WHERE id = %s"


def connect():
    return psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)


def pay(connection, wallet):
    """Store one payment, and return the connection for the next."""
    key = uuid.uuid4()
    cents = 250 if "equal-amounts" in OPTIONS else random.randrange(1, 10**9)
    deadline = time.monotonic() + float(OPTIONS.get("budget", "inf"))
    is_inserted = False
    for attempt in itertools.count():
        try:
            connection = connection or connect()
            if "new-key" in OPTIONS:
                key = uuid.uuid4()
            if not (is_inserted and "resumes" in OPTIONS):
                is_inserted = connection.execute(INSERT, [key, cents]).rowcount
            if "resumes" in OPTIONS:
                time.sleep(0.05)
            if is_inserted or "always-credits" in OPTIONS:
                connection.execute(CREDIT, [cents, wallet])
            connection.commit()
            break
        except psycopg.Error as error:
            print("error:", error)
            if time.monotonic() > deadline or (
                "no-refused" in OPTIONS and "Connection refused" in str(error)
            ):
                raise
            if connection and "keeps-connection" not in OPTIONS:
                connection.close()
                connection = None
            time.sleep(0.1 * 2**attempt if "backoff" in OPTIONS else 0.1)
    if "resumes" not in OPTIONS:
        sys.stdout.write(f"confirmed payments {key}\n")
    return connection


def work(wallet):
    connection = None
    while True:
        connection = pay(connection, wallet)
        time.sleep(0 if "no-pause" in OPTIONS else 0.03)


with connect() as setup:
    setup.execute("CREATE TABLE IF NOT EXISTS payments (id uuid PRIMARY KEY, cents int)")
    setup.execute("CREATE TABLE IF NOT EXISTS wallets (id int PRIMARY KEY, balance bigint)")
    setup.execute("INSERT INTO wallets VALUES (1, 0), (2, 0), (3, 0) ON CONFLICT DO NOTHING")
for other_wallet in (2, 3) if "threads" in OPTIONS else ():
    threading.Thread(target=work, args=[other_wallet], daemon=True).start()
work(1)
