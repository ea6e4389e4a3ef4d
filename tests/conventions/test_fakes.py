"""Tests that the shared fakes behave like the real things, and refuse what they weren't told to expect."""

import time
from contextlib import suppress
from datetime import UTC, datetime
from types import ModuleType

import psycopg
import pytest
from botocore.exceptions import ParamValidationError

from support.fakes.clock import FakeClock, after
from support.fakes.sql import FakePostgres, FakeSessions
from support.live.servers import connect


@pytest.mark.extended
def test_scripted_connection_behaves_like_a_real_one(embedded_shared_server):
    script = FakePostgres()
    script.answers = {"generate_series(1, %s": [{"n": 1}, {"n": 2}], "where false": [], "reset all": None}
    for connection in (script.connect(), connect(embedded_shared_server.server)):
        with connection:
            rows = connection.execute("select generate_series ( 1,%s) as n", [2])
            assert (rows.description[0].name, rows.rowcount) == ("n", 2)
            assert (rows.fetchone(), rows.fetchall(), rows.fetchone()) == ((1,), [(2,)], None)
            with connection.cursor() as cursor:
                assert cursor.execute("select 1 where false").description
            assert connection.execute("reset all").description is None
            for sql, values in (("select %s", [1, 2]), ("select '100%'", [])):
                with pytest.raises(psycopg.ProgrammingError):
                    connection.execute(sql, values)
        with pytest.raises(psycopg.OperationalError, match="the connection is closed"):
            connection.execute("reset all")


@pytest.mark.extended
def test_scenarios_rds_answers_like_the_control_plane(served_region, request):
    cluster = {"DBClusterIdentifier": "toys", "Engine": "aurora-postgresql"}

    def create_and_describe(rds):
        with pytest.raises(ParamValidationError):
            rds.describe_db_clusters(Name="toys")
        with pytest.raises(rds.exceptions.DBClusterNotFoundFault):
            rds.describe_db_clusters(DBClusterIdentifier="toys")
        rds.create_db_cluster(**cluster, MasterUsername="ann", MasterUserPassword="long-enough")
        rds.create_db_instance(**cluster, DBInstanceIdentifier="toys-1", DBInstanceClass="db.r6g.large")
        members = {"Filters": [{"Name": "db-cluster-id", "Values": ["toys"]}]}
        rds.get_waiter("db_instance_available").wait(
            **members, WaiterConfig={"Delay": 0.05, "MaxAttempts": 999}
        )
        (document,) = rds.describe_db_clusters(DBClusterIdentifier="toys")["DBClusters"]
        return [document, *document["DBClusterMembers"], *rds.describe_db_instances(**members)["DBInstances"]]

    real = create_and_describe(served_region.rds)
    for fake, document in zip(create_and_describe(request.getfixturevalue("fakes").rds), real, strict=True):
        assert [name for name, value in fake.items() if type(document.get(name)) is not type(value)] == []


def test_unexpected_request_fails_the_test_even_if_the_code_ignores_errors(fakes):
    for send in (lambda: psycopg.connect().execute("select 1"), fakes.rds.describe_db_proxies):
        with pytest.raises(pytest.fail.Exception, match="told to expect"), suppress(Exception):
            send()


@pytest.mark.parametrize(
    ("sql", "values"),
    [
        ("selct id from orders", ()),
        ("select id from orders where", ()),
        ("select id from orders where id in (%s", (1,)),
        ("alter table orders alter id set statistics %s", (1,)),
        ("do $$ begin delete from orders; end if; end $$", ()),
    ],
)
def test_invalid_sql_fails_the_test_although_it_has_an_expected_fragment(sql, values):
    for connection in (FakePostgres({"orders": []}).connect(), FakeSessions({"orders": []}).open("writer")):
        connection.execute("select id %% 2 -- odd or even\nfrom orders where id = %(id)s", {"id": 1})
        with pytest.raises(pytest.fail.Exception, match="syntax error"), suppress(Exception):
            connection.execute(sql, values)


def test_clock_serves_both_forms_of_import_and_sets_the_date(monkeypatch):
    qualified, direct = ModuleType("qualified"), ModuleType("direct")
    qualified.time, direct.time, direct.sleep = time, time.time, time.sleep
    with FakeClock(monkeypatch, qualified, direct).travel():
        qualified.time.sleep(2)
        direct.sleep(3)
        assert qualified.time.time() == direct.time() == datetime.now(UTC).timestamp() == after(5).timestamp()
