"""Runs every cell of the table of kinds and operations on real servers, while a client writes."""

import sys
from contextlib import closing
from datetime import timedelta

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.engines.registry import ENGINES
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE_RECOVERABLE
from aurora_lab.harness.torture.history import History
from aurora_lab.harness.torture.run import TARGET_CLASSES
from aurora_lab.testing.cluster import SIGN_IN_METHODS
from aurora_lab.testing.write_probe import WriteProbe
from support.commands import run_command
from support.live.database_kinds import CLIENT_ERRORS, DATABASE_CLASSES
from support.live.operations import KINDS, OPERATIONS
from support.live.region import PASSWORD, eventually, start_local_region, unique_name

pytestmark = pytest.mark.extended

READ_SQL = "SELECT n FROM ledger"
DRILLED_PROGRAM = """
import os, time, uuid, boto3, psycopg, pymysql
host, port, user, database = (os.environ[f"DB_{name}"] for name in ("HOST", "PORT", "USER", "NAME"))
rds = boto3.client("rds")
while True:
    password = os.environ.get("DB_PASSWORD") or rds.generate_db_auth_token(host, int(port), user)
    login = dict(host=host, port=int(port), user=user, password=password, autocommit=True, connect_timeout=3)
    try:
        if "MYSQL_HOST" in os.environ:
            connection = pymysql.connect(**login, database=database, ssl={"check_hostname": False})
        else:
            connection = psycopg.connect(**login, dbname=database)
        with connection:
            while True:
                key = uuid.uuid4().hex
                connection.cursor().execute("INSERT INTO orders VALUES (%s)", [key])
                print("confirmed orders", key)
                time.sleep(0.02)
    except (psycopg.Error, pymysql.Error):
        time.sleep(0.1)
"""


class DrillError(Exception):
    """The drill has exited with an error."""


class Operations:
    """One method for each operation. It raises the refusal, or asserts that no acknowledged row is lost."""

    def __init__(self, database):
        self.database, self.history = database, History()
        database.retry_query(database.write_host, "CREATE TABLE ledger (n int PRIMARY KEY)")
        self.client = WriteProbe(self._write, interval=0.005, errors=CLIENT_ERRORS)

    def _write(self):
        with closing(self.database.connect(self.database.write_host)) as connection:
            while True:
                number, newest = self.history.begin_write()
                connection.cursor().execute(f"INSERT INTO ledger VALUES ({number})")
                self.history.acknowledge(number, "", "", newest)
                yield

    def _assert_rows(self, host, since, until=None, **login):
        rows = self.database.retry_query(host, READ_SQL, **login)
        assert self.history.find_restore_violations(rows, since, until or self.history.current_point()) == []

    def assert_in_service(self, host="", **login):
        """Assert that the database is available, takes writes, and has all that it has ever acknowledged."""
        database, host = self.database, host or self.database.host
        database.wait_for()
        count = len(self.history.acknowledged)
        eventually(lambda: len(self.history.acknowledged) > count + 5, "writes are acknowledged")
        point = self.history.current_point()
        last = list(self.history.acknowledged)[point.acknowledged - 1]
        eventually(
            lambda: database.retry_query(host, f"{READ_SQL} WHERE n = {last}", **login), "the rows arrive"
        )
        self._assert_rows(host, point, **login)

    def password(self):
        self.database.query(self.database.host, "SELECT 1", password=PASSWORD)

    def secret(self):
        with self.database.managed_password() as password:
            self._assert_rows(self.database.host, self.history.current_point(), password=password)

    def token(self):
        login = self.database.token_login()
        self.assert_in_service()  # Wait until a replica has the new user.
        self.database.query(self.database.host, "SELECT 1", **login)

    def proxy(self):
        self.assert_in_service(self.database.create_proxy())

    def failover(self):
        self.database.fail_over()

    def reboot(self):
        self.database.reboot()

    def stop(self):
        self.database.stop()
        self.database.wait_for("stopped")
        self.database.start()

    def snapshot(self):
        name, since = unique_name("s"), self.history.current_point()
        self.assert_in_service()  # A replica's snapshot has only what has arrived.
        self.database.take_snapshot(name)
        self._assert_rows(self.database.restore_snapshot(name), since)
        self.database.delete_copy(name)

    def point_in_time(self):
        name, point = unique_name("p"), self.history.current_point()
        self.assert_in_service()
        since = self.history.point_at(point.at - timedelta(milliseconds=1))  # The API drops the microseconds.
        self._assert_rows(self.database.restore_to(name, point.at), since, point)
        self.database.delete_copy(name)

    def key(self):
        database = self.database
        database.disable_key()
        database.wait_for(KEY_INACCESSIBLE_RECOVERABLE)
        with pytest.raises(CLIENT_ERRORS):
            database.query(database.host, "SELECT 1")
        database.region.boto_client("kms").enable_key(KeyId=database.key)
        database.start()

    def kill(self):
        self.database.region.kill()
        self.database.region.start()

    def drill(self):
        database = self.database
        database.query(database.write_host, "CREATE TABLE orders (id varchar(32) PRIMARY KEY)")
        options = [
            "--home",
            database.region.home.folder,
            "--cluster",
            database.name,
            "--only",
            "crash",
            "--strikes",
            "1",
        ]
        result = run_command(
            [
                sys.executable,
                "-m",
                "aurora_lab.cli",
                "drill",
                "--no-strict",
                *options,
                "--",
                sys.executable,
                "-c",
                DRILLED_PROGRAM,
            ],
            env=database.region.environment() | database.drill_environment(),
            timeout=None,
        )
        if result.returncode:
            raise DrillError(" ".join((result.stdout + result.stderr).split()))

    def delete(self):
        name = unique_name("f")
        self.database.delete(name)
        self.client.close()
        self._assert_rows(self.database.restore_snapshot(name), self.history.current_point())


@pytest.mark.parametrize("name", KINDS)
def test_every_cell_is_decided(name):
    assert sorted([*KINDS[name].works.split(), *KINDS[name].refused]) == sorted(OPERATIONS)


def test_table_has_every_engine_and_sign_in_method():
    assert {kind.engine for kind in KINDS.values()} == ENGINES.keys() | TARGET_CLASSES.keys()
    assert set(SIGN_IN_METHODS) <= OPERATIONS.keys() <= vars(Operations).keys()
    assert KINDS.keys() == DATABASE_CLASSES.keys()


def find_wrong_outcome(operations, name, refusal):
    """Run a cell, and return how it differs from the table, or ""."""
    if refusal and not refusal.message:
        return ""
    try:
        getattr(operations, name)()
    except (ClientError, DrillError, psycopg.OperationalError) as error:
        return "" if refusal and refusal.message in str(error) else f"refused: {error}"
    return "not refused" if refusal else ""


@pytest.mark.timeout(900)
@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_each_operation_loses_no_row_or_is_refused(kind):
    wrong = {}
    with start_local_region() as region:
        database = DATABASE_CLASSES[kind](region)
        database.create()
        operations = Operations(database)
        with closing(operations.client):
            for name in OPERATIONS:
                operations.assert_in_service()
                wrong[name] = find_wrong_outcome(operations, name, KINDS[kind].refused.get(name))
                print(name, wrong[name] or "ok")
    assert {name: outcome for name, outcome in wrong.items() if outcome} == {}
