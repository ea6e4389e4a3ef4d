"""Sells products that begin with the same stock, through SQLAlchemy and asyncpg."""

import asyncio
import itertools
import os
import uuid

import asyncpg
from sqlalchemy import text
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.ext.asyncio import create_async_engine

ERRORS = (OSError, SQLAlchemyError, asyncpg.PostgresError, asyncpg.InterfaceError)
SETUP = (
    "CREATE TABLE products (id int PRIMARY KEY, stock int)",
    "INSERT INTO products SELECT generate_series(0, 7), 100000",
    "CREATE TABLE sales (id uuid PRIMARY KEY, product int)",
)
SELL = text("INSERT INTO sales VALUES (:key, :product) ON CONFLICT DO NOTHING")
TAKE = text("UPDATE products SET stock = stock - 1 WHERE id = :product")


async def main():
    engine = create_async_engine(os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+asyncpg:"))
    async with engine.begin() as connection:
        raw = (await connection.get_raw_connection()).driver_connection
        assert raw._transport.get_extra_info("peercert"), "the server's certificate wasn't verified"
        for statement in SETUP:
            await connection.execute(text(statement))
    for product in itertools.cycle(range(8)):
        sale = {"key": uuid.uuid4(), "product": product}
        while True:
            try:
                async with engine.begin() as connection:
                    if (await connection.execute(SELL, sale)).rowcount:
                        await connection.execute(TAKE, sale)
                break
            except ERRORS:
                await engine.dispose()
                await asyncio.sleep(0.1)
        print("confirmed sales", sale["key"])
        await asyncio.sleep(0.02)


asyncio.run(main())
