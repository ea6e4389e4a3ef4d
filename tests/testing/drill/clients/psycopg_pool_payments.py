"""Books payments with psycopg's pool."""

import os
import time
import uuid

import psycopg
from psycopg_pool import ConnectionPool, PoolTimeout

pool = ConnectionPool(
    os.environ["DATABASE_URL"],
    open=True,
    timeout=3,
    kwargs={
        "connect_timeout": 3,
        "tcp_user_timeout": 3000,
        "keepalives_idle": 1,
        "keepalives_interval": 1,
        "keepalives_count": 3,
    },
)


def book(payment, account, cents):
    with pool.connection() as connection:
        try:
            connection.execute(
                "INSERT INTO payments (id, account, cents) VALUES (%s, %s, %s) ON CONFLICT DO NOTHING",
                (payment, account, cents),
            )
        except psycopg.Error:
            connection.close()
            raise


with pool.connection() as connection:
    connection.execute("CREATE TABLE IF NOT EXISTS payments (id uuid PRIMARY KEY, account text, cents int)")

while True:
    account = f"account {time.time_ns()}"
    payment = uuid.uuid4()
    while True:
        try:
            book(payment, account, 950)
            break
        except (psycopg.Error, PoolTimeout) as error:
            print(f"{type(error).__name__}: {error}")
            time.sleep(0.2)
    print(f"confirmed payments {payment}")
    time.sleep(0.04)
