# drill: --only failover --strikes 2
"""Caches a price, which NOTIFY invalidates. A new connection doesn't LISTEN, so orders get a stale price."""

import asyncio
import itertools
import os
import uuid
from pathlib import Path

import asyncpg

ERRORS = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
SCHEMA = """
    CREATE TABLE IF NOT EXISTS prices AS SELECT 'tea' AS item, 0 AS cents;
    CREATE TABLE IF NOT EXISTS orders (id uuid PRIMARY KEY, item text, cents int);
"""
SET_PRICE = "WITH changed AS (UPDATE prices SET cents = $1) SELECT pg_notify('prices', '')"
INSERT = "INSERT INTO orders VALUES ($1, $2, $3) ON CONFLICT DO NOTHING"
cache = {}


async def connect():
    return await asyncpg.connect(os.environ["DATABASE_URL"], timeout=2, command_timeout=3)


async def sell(connection, key, cents):
    await connection.execute(SET_PRICE, cents)
    await asyncio.sleep(0.05)
    if "tea" not in cache:
        cache["tea"] = await connection.fetchval("SELECT cents FROM prices")
    await connection.execute(INSERT, key, f"tea {key}", cache["tea"])


async def main(ledger):
    connection = await connect()
    await connection.execute(SCHEMA)
    await connection.add_listener("prices", lambda *_: cache.clear())
    for cents in itertools.count(100):
        key = uuid.uuid4()
        while True:
            try:
                if connection.is_closed():
                    connection = await connect()
                await sell(connection, key, cents)
                break
            except ERRORS:
                connection.terminate()
                await asyncio.sleep(0.1)
        print(key, cents, file=ledger)
        print("confirmed orders", key)


with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    asyncio.run(main(ledger))
