# drill: --only old-names --strikes 2
"""Stores orders through SQLAlchemy. `pool_pre_ping` keeps a connection to a writer that has become a reader."""

import os
import time
import uuid
from pathlib import Path

import sqlalchemy

SETTINGS = {"connect_timeout": 2, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}
URL = sqlalchemy.make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg")
INSERT = sqlalchemy.text("INSERT INTO orders VALUES (:key, :item) ON CONFLICT DO NOTHING")

engine = sqlalchemy.create_engine(URL, pool_pre_ping=True, connect_args=SETTINGS)
with engine.begin() as connection:
    connection.exec_driver_sql("CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, item text)")

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        key = uuid.uuid4()
        print(key, file=ledger)
        while True:
            try:
                with engine.begin() as connection:
                    connection.execute(INSERT, {"key": key, "item": f"tea {key}"})
                break
            except sqlalchemy.exc.DBAPIError:
                time.sleep(0.1)
        print("confirmed orders", key)
        time.sleep(0.05)
