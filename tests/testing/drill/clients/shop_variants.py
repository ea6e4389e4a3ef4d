"""Stores orders, each of which must count one cup or use one credit. The argument selects how.

batch     wrong: failed orders are flushed with the next one, and all are counted
delete    wrong: each attempt uses a credit
late      wrong: a failed order is delivered again after 8 seconds, and counted again
undo      correct: a retry first takes back its earlier count
queue     correct: a separate transaction counts the queued orders now and then
"""

import itertools
import os
import sys
import time
import uuid

import psycopg

VARIANT = sys.argv[1]
URL = os.environ["DATABASE_URL"]
DRAIN = (
    "WITH done AS (DELETE FROM queue RETURNING 1) UPDATE sales SET cups = cups + (SELECT count(*) FROM done)"
)


def store(keys):
    for key in keys:
        if VARIANT == "undo":
            connection.execute("UPDATE sales SET cups = cups - 1 FROM orders WHERE id = %s", [key])
        is_new = connection.execute("INSERT INTO orders VALUES (%s) ON CONFLICT DO NOTHING", [key]).rowcount
        if VARIANT == "delete":
            connection.execute("DELETE FROM credits WHERE id = (SELECT min(id) FROM credits)")
        elif VARIANT != "queue":
            connection.execute("UPDATE sales SET cups = cups + 1")
        elif is_new:
            connection.execute("INSERT INTO queue VALUES (%s)", [key])
    connection.commit()


connection = psycopg.connect(URL)
connection.execute("""CREATE TABLE orders (id uuid PRIMARY KEY); CREATE TABLE queue (id uuid PRIMARY KEY);
    CREATE TABLE sales AS SELECT 0 AS cups; CREATE TABLE credits AS SELECT generate_series(1, 9000) AS id""")
due_at = {}
for number in itertools.count():
    time.sleep(0.05)
    keys = [key for key, at in due_at.items() if at <= time.time()]
    if VARIANT == "batch" or not keys:
        keys.append(uuid.uuid4())
    try:
        connection = connection or psycopg.connect(URL, connect_timeout=2)
        store(keys)
        if VARIANT == "queue" and number % 10 == 0:
            connection.execute(DRAIN)
            connection.commit()
    except psycopg.Error:
        connection = None
        due_at |= dict.fromkeys(keys, time.time() + (8 if VARIANT == "late" else 0))
        continue
    for key in keys:
        due_at.pop(key, None)
        print("confirmed orders", key)
