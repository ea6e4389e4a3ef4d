"""Stores sensor readings with asyncpg's pool."""

import asyncio
import os
import time
import uuid

import asyncpg


async def store_reading(pool: asyncpg.Pool, reading: uuid.UUID, sensor: str) -> None:
    while True:
        try:
            await pool.execute(
                "INSERT INTO readings (id, sensor) VALUES ($1, $2) ON CONFLICT DO NOTHING", reading, sensor
            )
            return
        except (OSError, asyncpg.PostgresError, asyncpg.InterfaceError, asyncpg.InternalClientError) as error:
            print(f"{type(error).__name__}: {error}")
            await pool.expire_connections()
            await asyncio.sleep(0.2)


async def main() -> None:
    async with asyncpg.create_pool(os.environ["DATABASE_URL"], timeout=3, command_timeout=2) as pool:
        await pool.execute("CREATE TABLE IF NOT EXISTS readings (id uuid PRIMARY KEY, sensor text)")
        while True:
            reading = uuid.uuid4()
            await store_reading(pool, reading, f"sensor {time.time_ns()}")
            print(f"confirmed readings {reading}")
            await asyncio.sleep(0.04)


asyncio.run(main())
