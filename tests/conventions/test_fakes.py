"""Tests that the shared fakes behave like the real things, and refuse what they weren't told to expect."""

import json
import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from types import ModuleType
from urllib.request import ProxyHandler, build_opener

import psycopg
import pytest
from botocore.exceptions import ClientError, ParamValidationError

from aurora_lab.emulator.client import client
from support.fakes.aws_account import RdsResources
from support.fakes.clock import FakeClock, after
from support.fakes.lab_api import StubLabApi, cluster_status, instance_status
from support.fakes.script import patch_everywhere, patch_imports, restore_late_imports
from support.fakes.sql import FakePostgres, FakeSessions
from support.live.servers import connect

MEMBERS = {"Filters": [{"Name": "db-cluster-id", "Values": ["toys"]}]}


def create_cluster(rds):
    cluster = {"DBClusterIdentifier": "toys", "Engine": "aurora-postgresql"}
    rds.create_db_cluster(
        **cluster, MasterUsername="ann", MasterUserPassword="long-enough", DatabaseName="toys"
    )
    rds.create_db_instance(**cluster, DBInstanceIdentifier="toys-1", DBInstanceClass="db.r6g.large")
    rds.get_waiter("db_instance_available").wait(**MEMBERS, WaiterConfig={"Delay": 0.05, "MaxAttempts": 999})


def differing_fields(fake, real):
    return [name for name, value in fake.items() if name not in real or type(real[name]) is not type(value)]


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
    def create_and_describe(rds):
        with pytest.raises(ParamValidationError):
            rds.describe_db_clusters(Name="toys")
        with pytest.raises(rds.exceptions.DBClusterNotFoundFault):
            rds.describe_db_clusters(DBClusterIdentifier="toys")
        with pytest.raises(rds.exceptions.DBInstanceNotFoundFault):
            rds.describe_db_instances(DBInstanceIdentifier="toys-1")
        create_cluster(rds)
        (document,) = rds.describe_db_clusters(DBClusterIdentifier="toys")["DBClusters"]
        return [document, *document["DBClusterMembers"], *rds.describe_db_instances(**MEMBERS)["DBInstances"]]

    real = create_and_describe(served_region.rds)
    for fake, document in zip(create_and_describe(request.getfixturevalue("fakes").rds), real, strict=True):
        assert differing_fields(fake, document) == []


@pytest.mark.extended
def test_stub_has_the_fields_of_the_lab_apis_status(served_region):
    create_cluster(served_region.rds)
    with build_opener(ProxyHandler({})).open(
        f"{served_region.rds.meta.endpoint_url}/_lab/status"
    ) as response:
        status = json.load(response)
    assert differing_fields(StubLabApi().respond("status"), status) == []
    assert differing_fields(cluster_status("toys"), status["clusters"][0]) == []
    assert differing_fields(instance_status("toys-1", "writer"), status["clusters"][0]["instances"][0]) == []


@pytest.mark.extended
@pytest.mark.parametrize("is_protected", [False, True])
def test_account_refuses_the_deletions_that_the_control_plane_refuses(served_region, is_protected):
    account = RdsResources("us-west-2")
    account.add_cluster("toys")
    create_cluster(served_region.rds)
    codes = set()
    for rds in (account.client("rds"), served_region.rds):
        rds.modify_db_cluster(DBClusterIdentifier="toys", DeletionProtection=is_protected)
        with pytest.raises(ClientError) as raised:
            rds.delete_db_cluster(DBClusterIdentifier="toys", SkipFinalSnapshot=True)
        codes.add(raised.value.response["Error"]["Code"])
    assert len(codes) == 1


def test_unexpected_request_fails_the_test_even_if_the_code_ignores_errors(fakes):
    for send in (
        lambda: psycopg.connect().execute("select 1"),
        fakes.rds.describe_db_proxies,
        lambda: client.call_lab_api(fakes.home, "outages"),
    ):
        with pytest.raises(pytest.fail.Exception, match="told to expect"), suppress(Exception):
            send()


def test_scripted_response_may_have_only_the_fields_of_aws(scripted):
    scripted.aws.answers["describe_db_instances"] = {"DBInstances": [{"Status": "available"}]}
    with pytest.raises(pytest.fail.Exception, match=r"no field DescribeDBInstances\.DBInstances\.Status"):
        scripted.aws.client("rds").describe_db_instances()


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


@pytest.mark.parametrize(
    "code", ["import json; dump = lambda: json.dumps(1)", "from json import dumps; dump = lambda: dumps(1)"]
)
def test_patches_reach_both_forms_of_import_and_end_with_the_test(monkeypatch, code):
    early, late = ModuleType("aurora_lab.early"), ModuleType("aurora_lab.late")
    for module in (early, late):
        monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(code, vars(early))
    with monkeypatch.context() as patch:
        patch_imports(patch, early, dumps=lambda _: "fake")
        assert (early.dump(), json.dumps(1)) == ("fake", "1")
    with monkeypatch.context() as patch:
        patch_everywhere(patch, json, dumps=lambda _: "fake")
        exec(code, vars(late))
        assert early.dump() == late.dump() == "fake"
    restore_late_imports()
    assert early.dump() == late.dump() == "1"
