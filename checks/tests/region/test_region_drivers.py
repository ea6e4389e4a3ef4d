"""Drivers that a program for AWS brings along: asyncpg, and AWS's own connector for Aurora DSQL."""

from __future__ import annotations

import sys

import pytest

from support.commands import run_command
from support.live.dsql import DsqlCluster
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion

ASYNCPG = """
import asyncio, sys
from aurora_lab import lab
import asyncpg

async def main(host, user, password):
    connection = await asyncpg.connect(host=host, user=user, password=password, database="postgres")
    await connection.execute("CREATE TABLE tea (id int PRIMARY KEY, name text)")
    async with connection.transaction():
        await connection.executemany("INSERT INTO tea VALUES ($1, $2)", [(1, "oolong"), (2, "sencha")])
        async for row in connection.cursor("SELECT name FROM tea WHERE id > $1", 1):
            print(row["name"], connection.get_server_version().major)
    await connection.close()

asyncio.run(main(*sys.argv[1:]))
"""

DSQL = """
import asyncio, sys
from aurora_lab import lab
import aurora_dsql_asyncpg

async def main(host):
    pool = await aurora_dsql_asyncpg.create_pool(host=host, user="admin", min_size=2, max_size=4, retry=True)
    await pool.execute("CREATE TABLE public.seat (id int PRIMARY KEY, name text)")

    async def sell(connection):
        await connection.execute("INSERT INTO public.seat VALUES ($1, $2)", 1, "ann")

    await pool.run_transaction(sell)
    print(await pool.fetchval("SELECT name FROM public.seat WHERE id = $1", 1))
    await pool.close()

asyncio.run(main(sys.argv[1]))
"""


def run(region: LocalRegion, program: str, *arguments: str) -> str:
    """What a program says that gets no more than a learner's shell has."""
    done = run_command([sys.executable, "-c", program, *arguments], env=region.environment())
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.ci("other drivers")
def test_asyncpg_finds_an_endpoint_and_trusts_it(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1))["Endpoint"]
    assert run(region, ASYNCPG, host, MASTER_USERNAME, PASSWORD) == "sencha 17\n"


@pytest.mark.ci("other drivers")
def test_the_connector_for_aurora_dsql(region: LocalRegion) -> None:
    assert run(region, DSQL, DsqlCluster(region).host) == "ann\n"


@pytest.mark.parametrize(("undone", "balance"), [(False, 7), (True, 100)])
def test_a_statement_prepared_after_a_block_means_everybodys_table(
    region: LocalRegion, undone: bool, balance: int
) -> None:
    cluster = DsqlCluster(region)
    cluster.query(
        "CREATE TABLE account (id int PRIMARY KEY, balance int)", "INSERT INTO account VALUES (1, 100)"
    )
    with cluster.connect(autocommit=True) as connection:
        with connection.transaction(force_rollback=undone):
            connection.execute("UPDATE public.account SET balance = 7 WHERE id = %s", [1])
        asked = connection.execute("SELECT balance FROM public.account WHERE id = %s", [1])
        assert asked.fetchone() == (balance,)
