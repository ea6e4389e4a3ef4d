# drill: --only crash
"""Works off a queue of jobs. After a claim that got no answer, it claims another job, and the first never runs."""

import os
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
ENQUEUE = "INSERT INTO jobs VALUES (%s, %s, 'queued') ON CONFLICT DO NOTHING"
CLAIM = """
    UPDATE jobs SET state = 'running', claim = %(claim)s
    WHERE id = (SELECT id FROM jobs WHERE state = 'queued' LIMIT 1 FOR UPDATE SKIP LOCKED)
    RETURNING id
"""


class Database:
    connection = None

    def execute(self, sql, values=None):
        while True:
            try:
                self.connection = self.connection or psycopg.connect(os.environ["DATABASE_URL"], **SETTINGS)
                return self.connection.execute(sql, values)
            except psycopg.Error:
                self.connection = None
                time.sleep(0.1)


database = Database()
database.execute("CREATE TABLE IF NOT EXISTS jobs (id uuid PRIMARY KEY, task text, state text, claim uuid)")

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = uuid.uuid4()
        database.execute(ENQUEUE, [key, f"resize {key}.png"])
        print(key, file=ledger)
        print("confirmed jobs", key)
        if job := database.execute(CLAIM, {"claim": uuid.uuid4()}).fetchone():
            database.execute("UPDATE jobs SET state = 'done' WHERE id = %s", job)
        time.sleep(0.05)
