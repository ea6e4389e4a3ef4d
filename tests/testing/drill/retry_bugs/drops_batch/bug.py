# drill: --only failover
"""Stores batches of readings through asyncpg's pool. After three attempts, it logs the error and drops the batch."""

import asyncio
import contextlib
import os
import random
import uuid
from pathlib import Path

import asyncpg

ERRORS = (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError)
INSERT = "INSERT INTO readings VALUES ($1, $2) ON CONFLICT DO NOTHING"


async def store(pool, batch):
    for _ in range(3):
        try:
            async with pool.acquire(timeout=3) as connection:
                try:
                    await connection.executemany(INSERT, batch, timeout=3)
                except ERRORS:
                    with contextlib.suppress(asyncpg.InterfaceError):  # the pool has taken it back already
                        connection.terminate()
                    raise
        except ERRORS as error:
            print("Couldn't store a batch:", repr(error))
            await asyncio.sleep(0.1)
        else:
            for key, _ in batch:
                print("confirmed readings", key)
            return


async def main(ledger):
    pool = await asyncpg.create_pool(os.environ["DATABASE_URL"], min_size=1, max_size=2, timeout=2)
    await pool.execute("CREATE TABLE IF NOT EXISTS readings (id uuid PRIMARY KEY, value float8)")
    while True:
        batch = [(uuid.uuid4(), random.random()) for _ in range(5)]
        print(*(key for key, _ in batch), file=ledger)
        await store(pool, batch)
        await asyncio.sleep(0.05)


with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    asyncio.run(main(ledger))
