# drill: --only failover --strikes 2
"""Stores a tenant's orders through asyncpg. A new connection lacks the `search_path`, and so uses the wrong table."""

import asyncio
import os
import uuid
from pathlib import Path

import asyncpg

ERRORS = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
SCHEMA = """
    CREATE TABLE IF NOT EXISTS public.orders (id uuid PRIMARY KEY, item text);
    CREATE SCHEMA IF NOT EXISTS tenant;
    CREATE TABLE IF NOT EXISTS tenant.orders (LIKE public.orders INCLUDING ALL);
"""
INSERT = "INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING"


async def connect():
    return await asyncpg.connect(os.environ["DATABASE_URL"], timeout=2)


async def main(ledger):
    connection = await connect()
    await connection.execute(SCHEMA)
    await connection.execute("SET search_path = tenant")
    while True:
        key = uuid.uuid4()
        print(key, file=ledger)
        while True:
            try:
                if connection.is_closed():
                    connection = await connect()
                await connection.execute(INSERT, key, f"tea {key}", timeout=3)
                break
            except ERRORS:
                connection.terminate()
                await asyncio.sleep(0.1)
        print("confirmed orders", key)
        await asyncio.sleep(0.05)


with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    asyncio.run(main(ledger))
