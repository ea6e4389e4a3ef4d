"""Runs random scripts in the query editor and in the engine's own client, and compares the rows that they leave."""

import subprocess
from collections import Counter

import pytest

from aurora_lab.emulator.client.client import endpoint_socket_addresses
from aurora_lab.emulator.runtime.mysql.binaries import default_version, ensure_mysql_binaries
from support.console_client import ConsoleClient, open_app
from support.live.region import MASTER_USERNAME, PASSWORD, start_local_region
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended

SCRIPTS = 50
SETUP = "CREATE SCHEMA other; CREATE TABLE t (n int); CREATE TABLE other.t (n int);"
READ_AND_RESET = """
    SELECT 't', n FROM t UNION ALL SELECT 'other', n FROM other.t ORDER BY 1, 2;
    DELETE FROM t; DELETE FROM other.t; INSERT INTO t VALUES (1), (2); INSERT INTO other.t VALUES (3);
"""
WRITES = ["DELETE FROM t WHERE n < 4", "UPDATE t SET n = n + 10", "INSERT INTO t VALUES (length('a;b'))"]
CONTROL = ["BEGIN", "START TRANSACTION", "COMMIT", "/* undo */ rollback"]
SESSION = [
    "SELECT nope",
    "TRUNCATE t",
    "SAVEPOINT a",
    "SAVEPOINT a; DELETE FROM t; ROLLBACK TO a",
    "CREATE TEMPORARY TABLE t (n int)",
    "CREATE TEMPORARY TABLE kept AS SELECT n FROM t; INSERT INTO other.t SELECT n FROM kept",
]


class PostgreSql:
    setup = (
        "CREATE FUNCTION move() RETURNS text RETURN set_config('search_path', 'other', false);"
        "CREATE ROLE guest; GRANT guest TO CURRENT_USER;"
    )
    control = ("END", "ABORT", "COMMIT AND CHAIN")
    session = (
        "SET search_path TO other",
        "SET LOCAL search_path TO other",
        "RESET ALL",
        "DISCARD ALL",
        "SET ROLE guest",
        "SET default_transaction_read_only = on",
        "SELECT public.move()",
        "DO $$ BEGIN SET search_path TO other; END $$",
        "DO $$ BEGIN DELETE FROM t; COMMIT; END $$",
        "PREPARE p AS DELETE FROM t; EXECUTE p",
        "VACUUM t",
    )

    def __init__(self, region):
        self.cluster = region.create_cluster(EnableHttpEndpoint=True, DatabaseName="shop")
        endpoint = region.describe_cluster(self.cluster)
        self.command = [
            "psql",
            "-XqAt",
            "-h",
            endpoint["Endpoint"],
            "-U",
            MASTER_USERNAME,
            "-d",
            "shop",
            "-f",
            "-",
        ]
        self.environment = region.environment()

    def arguments(self, script, is_transaction, stops):
        options = ["-1"] * is_transaction + ["-v", "ON_ERROR_STOP=1"] * (stops or is_transaction)
        return options, script


class MySql:
    setup = """
        CREATE FUNCTION remember() RETURNS int NO SQL RETURN @n := 7;
        CREATE PROCEDURE finish() COMMIT;
    """
    control = ("SET autocommit = 0", "/*!80000 COMMIT */", "XA START 'a'")
    session = (
        "USE other",
        "SET @n = 5; INSERT INTO t VALUES (@n)",
        "DO shop.remember(); INSERT INTO t VALUES (@n)",
        "SET sql_safe_updates = 1",
        "SET sql_mode = ''; INSERT INTO t VALUES ('x')",
        "SET SESSION TRANSACTION READ ONLY",
        "LOCK TABLES t READ",
        "CALL shop.finish()",
        "PREPARE p FROM 'DELETE FROM t'; EXECUTE p",
    )

    def __init__(self, region):
        self.cluster = "shop"
        region.rds.create_db_cluster(
            DBClusterIdentifier="shop",
            Engine="aurora-mysql",
            MasterUsername=MASTER_USERNAME,
            MasterUserPassword=PASSWORD,
            DatabaseName="shop",
            EnableHttpEndpoint=True,
        )
        region.add_mysql_instances("shop")
        host, port = endpoint_socket_addresses(region.home)[region.describe_cluster("shop")["Endpoint"]]
        program = ensure_mysql_binaries(default_version()).path("mysql")
        self.command = [
            program,
            "--no-defaults",
            "-N",
            f"-h{host}",
            f"-P{port}",
            f"-u{MASTER_USERNAME}",
            "shop",
        ]
        self.environment = region.environment() | {"MYSQL_PWD": PASSWORD}

    def arguments(self, script, is_transaction, stops):
        if is_transaction:
            return [], f"SET autocommit = 0; {script} COMMIT;"
        return ["--force"] * (not stops), script


def run_client(engine, script, is_transaction=False, stops=True):
    options, text = engine.arguments(script, is_transaction, stops)
    return subprocess.run(
        [*engine.command, *options],
        input=text,
        env=engine.environment,
        text=True,
        capture_output=True,
        check=False,
    )


def read_and_reset(engine):
    result = run_client(engine, READ_AND_RESET)
    assert result.returncode == 0, result.stderr
    return result.stdout


@pytest.mark.parametrize("engine_class", [PostgreSql, MySql])
def test_script_is_refused_untouched_or_leaves_the_rows_that_the_client_does(engine_class, request) -> None:
    if engine_class is MySql:
        request.getfixturevalue("mysql_cluster_factory")  # it skips where there is no MySQL
    random = seeded_random()
    with start_local_region() as region:
        engine = engine_class(region)
        setup = run_client(engine, SETUP + engine.setup + READ_AND_RESET)
        assert setup.returncode == 0, setup.stderr
        untouched = read_and_reset(engine)
        form = ConsoleClient(open_app(region.info)).get(f"actions/query?cluster={engine.cluster}")
        editor = form.submit({"Enter database password": PASSWORD}).next_page()
        outcomes = Counter()
        for number in range(SCRIPTS):
            parts = random.choices(WRITES, k=2) + random.choices(
                [*SESSION, *engine.session], k=random.randint(1, 3)
            )
            has_control = number % 5 == 0
            parts += random.choices([*CONTROL, *engine.control], k=has_control)
            random.shuffle(parts)
            script = "".join(f"{part};\n" for part in parts)
            is_transaction, stops = number % 3 == 0, number % 2 == 0
            page = editor.run_sql(script, mode="transaction" * is_transaction, stop_on_error="on" * stops)
            rows = read_and_reset(engine)
            context = f"{script}{is_transaction=} {stops=}\n{page.text('#results')}"
            if page.status != 200:
                assert rows == untouched, context
                assert has_control or (is_transaction and engine_class is MySql), context
                continue
            result = run_client(engine, script, is_transaction, stops)
            assert rows == read_and_reset(engine), context
            if is_transaction:
                end = "rolled back" if result.returncode else "committed"
                assert f"The transaction was {end}." in page.text(), context
            outcomes[rows != untouched] += 1
        assert outcomes[True] >= 5
