"""asyncpg, AWS's connector for Aurora DSQL, and the prepared statements that such drivers use."""

import sys

import pytest

from support.commands import run_command
from support.live.dsql import DsqlCluster
from support.live.region import MASTER_USERNAME, PASSWORD, LocalRegion

pytestmark = pytest.mark.extended

ASYNCPG_PROGRAM = """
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

DSQL_CONNECTOR_PROGRAM = """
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


def run_program(region: LocalRegion, program: str, *arguments: str) -> str:
    """Run a Python program with the environment of a learner's shell, and return its output."""
    result = run_command([sys.executable, "-c", program, *arguments], env=region.environment())
    assert result.returncode == 0, result.stderr
    return result.stdout


@pytest.mark.slow
def test_asyncpg_connects_by_endpoint_name_and_runs_queries(region: LocalRegion) -> None:
    host = region.describe_cluster(region.create_cluster(1))["Endpoint"]
    assert run_program(region, ASYNCPG_PROGRAM, host, MASTER_USERNAME, PASSWORD) == "sencha 17\n"


@pytest.mark.slow
def test_aurora_dsql_connector_commits_transaction_through_pool(region: LocalRegion) -> None:
    assert run_program(region, DSQL_CONNECTOR_PROGRAM, DsqlCluster(region).host) == "ann\n"


@pytest.mark.parametrize(("rolled_back", "balance"), [(False, 7), (True, 100)])
def test_dsql_statement_prepared_after_transaction_reads_committed_table(
    region: LocalRegion, rolled_back: bool, balance: int
) -> None:
    cluster = DsqlCluster(region)
    cluster.query(
        "CREATE TABLE account (id int PRIMARY KEY, balance int)", "INSERT INTO account VALUES (1, 100)"
    )
    with cluster.connect(autocommit=True) as connection:
        with connection.transaction(force_rollback=rolled_back):
            connection.execute("UPDATE public.account SET balance = 7 WHERE id = %s", [1])
        cursor = connection.execute("SELECT balance FROM public.account WHERE id = %s", [1])
        assert cursor.fetchone() == (balance,)
