"""Performance Insights: the load of real sessions, by what they run and what they wait for."""

from __future__ import annotations

import threading
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.insights.db_load import (
    SessionSample,
    compute_db_load,
    filter_sessions,
    normalize_sql,
    session_dimensions,
)
from support.live.region import LocalRegion, eventually


@pytest.mark.parametrize(
    ("sql", "digest"),
    [
        ("select * from t where n = 42", "select * from t where n = ?"),
        ("insert into t2 values ('a''b', 1.5, $1)", "insert into t2 values (?, ?, $1)"),
        ("select $$x$$ -- 1\n", "select ? -- 1\n"),
        ("", ""),
    ],
)
def test_a_statement_without_its_literals(sql: str, digest: str) -> None:
    assert normalize_sql(sql) == digest


def test_the_load_is_an_average() -> None:
    def session(wait: str, number: int) -> Any:
        return session_dimensions(
            (wait, "Lock", f"select {number}", "me", "127.0.0.1", "shop", "app", "client backend")
        )

    busy, waits = session("CPU", 1), session("transactionid", 2)
    samples = [
        SessionSample(0, (busy, waits)),
        SessionSample(1, (waits,)),
        SessionSample(2, ()),
        SessionSample(3, (busy,)),
    ]
    assert compute_db_load(samples, ()) == {(): 1.0}
    assert compute_db_load(samples, ("db.wait_event.name",)) == {("CPU",): 0.5, ("transactionid",): 0.5}
    assert compute_db_load(samples, ("db.sql_tokenized.statement",)) == {("select ?",): 1.0}
    assert compute_db_load(filter_sessions(samples, {"db.wait_event.name": "CPU"}), ()) == {(): 0.5}
    assert [compute_db_load(samples, (), how)[()] for how in ("min", "max", "sum")] == [0, 2, 4]
    assert compute_db_load(samples, ("db.wait_event.name",), "max") == {("CPU",): 1, ("transactionid",): 1}


def test_a_lock_is_what_the_load_consists_of(region: LocalRegion) -> None:
    pi = region.boto_client("pi")
    cluster = region.create_cluster()
    name, host = region.writer_id(cluster), region.describe_cluster(cluster)["Endpoint"]
    about: dict[str, Any] = {
        "ServiceType": "RDS",
        "Identifier": region.describe_instances(cluster)[name]["DbiResourceId"],
        "StartTime": datetime.now(UTC) - timedelta(minutes=1),
        "EndTime": datetime.now(UTC) + timedelta(minutes=1),
    }
    queries = [{"Metric": "db.load.avg", "GroupBy": {"Group": "db.wait_event"}}]
    with pytest.raises(ClientError, match="--enable-performance-insights"):
        pi.get_resource_metrics(**about, MetricQueries=queries)
    region.rds.modify_db_instance(
        DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
    )

    with region.connect(host) as holder, region.connect(host) as waiter:
        holder.execute("create table seats (n int); insert into seats values (1)")
        holder.execute("begin; update seats set n = 2")
        update = threading.Thread(target=lambda: waiter.execute("update seats set n = %s", [3]))
        update.start()

        def found() -> list[dict[str, Any]]:
            answer = pi.describe_dimension_keys(
                **about,
                Metric="db.load.avg",
                GroupBy={"Group": "db.sql_tokenized"},
                PartitionBy={"Group": "db.wait_event"},
            )
            return [
                {"statement": key["Dimensions"]["db.sql_tokenized.statement"], **part["Dimensions"]}
                for key in answer["Keys"]
                for part, share in zip(answer["PartitionKeys"], key["Partitions"], strict=True)
                if share
            ]

        wanted = {
            "statement": "update seats set n = $1",
            "db.wait_event.name": "transactionid",
            "db.wait_event.type": "Lock",
        }
        eventually(lambda: wanted in found(), "the session that waits is seen")
        holder.execute("commit")
        update.join(10)
    total, *by_wait = pi.get_resource_metrics(**about, MetricQueries=queries, PeriodInSeconds=1)["MetricList"]
    assert "Dimensions" not in total["Key"]
    assert len(total["DataPoints"]) in (120, 121)
    values = [point["Value"] for point in total["DataPoints"] if "Value" in point]
    assert max(values) >= 1.0
    assert {"db.wait_event.name": "transactionid", "db.wait_event.type": "Lock"} in [
        item["Key"]["Dimensions"] for item in by_wait
    ]
    with pytest.raises(ClientError, match=r"no dimension db\.colour"):
        pi.get_resource_metrics(**about, MetricQueries=[{**queries[0], "Filter": {"db.colour": "red"}}])
    for_years = {**about, "StartTime": datetime(2020, 1, 1, tzinfo=UTC)}
    with pytest.raises(ClientError, match="longer PeriodInSeconds"):
        pi.get_resource_metrics(**for_years, MetricQueries=queries, PeriodInSeconds=1)
