"""Performance Insights: DB load by statement and by wait event."""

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

pytestmark = pytest.mark.extended


@pytest.mark.parametrize(
    ("sql", "digest"),
    [
        ("select * from t where n = 42", "select * from t where n = ?"),
        ("insert into t2 values ('a''b', 1.5, $1)", "insert into t2 values (?, ?, $1)"),
        ("select $$x$$ -- 1\n", "select ? -- 1\n"),
        ("", ""),
    ],
)
def test_normalize_sql_replaces_literals_with_placeholders(sql: str, digest: str) -> None:
    assert normalize_sql(sql) == digest


def test_db_load_aggregates_active_sessions_by_dimension() -> None:
    def session(wait: str, number: int) -> Any:
        return session_dimensions(
            (wait, "Lock", f"select {number}", "me", "127.0.0.1", "shop", "app", "client backend")
        )

    busy, waiting = session("CPU", 1), session("transactionid", 2)
    samples = [
        SessionSample(0, (busy, waiting)),
        SessionSample(1, (waiting,)),
        SessionSample(2, ()),
        SessionSample(3, (busy,)),
    ]
    assert compute_db_load(samples, ()) == {(): 1.0}
    assert compute_db_load(samples, ("db.wait_event.name",)) == {("CPU",): 0.5, ("transactionid",): 0.5}
    assert compute_db_load(samples, ("db.sql_tokenized.statement",)) == {("select ?",): 1.0}
    assert compute_db_load(filter_sessions(samples, {"db.wait_event.name": "CPU"}), ()) == {(): 0.5}
    assert [compute_db_load(samples, (), statistic)[()] for statistic in ("min", "max", "sum")] == [0, 2, 4]
    assert compute_db_load(samples, ("db.wait_event.name",), "max") == {("CPU",): 1, ("transactionid",): 1}


def test_lock_wait_appears_in_db_load_by_statement_and_wait_event(region: LocalRegion) -> None:
    pi = region.boto_client("pi")
    cluster = region.create_cluster()
    name, host = region.writer_id(cluster), region.describe_cluster(cluster)["Endpoint"]
    params: dict[str, Any] = {
        "ServiceType": "RDS",
        "Identifier": region.describe_instances(cluster)[name]["DbiResourceId"],
        "StartTime": datetime.now(UTC) - timedelta(minutes=1),
        "EndTime": datetime.now(UTC) + timedelta(minutes=1),
    }
    queries = [{"Metric": "db.load.avg", "GroupBy": {"Group": "db.wait_event"}}]
    with pytest.raises(ClientError, match="--enable-performance-insights"):
        pi.get_resource_metrics(**params, MetricQueries=queries)
    region.rds.modify_db_instance(
        DBInstanceIdentifier=name, EnablePerformanceInsights=True, ApplyImmediately=True
    )

    with region.connect(host) as holder, region.connect(host) as waiter:
        holder.execute("create table seats (n int); insert into seats values (1)")
        holder.execute("begin; update seats set n = 2")
        update = threading.Thread(target=lambda: waiter.execute("update seats set n = %s", [3]))
        update.start()

        def load_dimensions() -> list[dict[str, Any]]:
            response = pi.describe_dimension_keys(
                **params,
                Metric="db.load.avg",
                GroupBy={"Group": "db.sql_tokenized"},
                PartitionBy={"Group": "db.wait_event"},
            )
            return [
                {"statement": key["Dimensions"]["db.sql_tokenized.statement"], **partition["Dimensions"]}
                for key in response["Keys"]
                for partition, share in zip(response["PartitionKeys"], key["Partitions"], strict=True)
                if share
            ]

        expected = {
            "statement": "update seats set n = $1",
            "db.wait_event.name": "transactionid",
            "db.wait_event.type": "Lock",
        }
        eventually(lambda: expected in load_dimensions(), "the DB load includes the lock wait")
        holder.execute("commit")
        update.join(10)
    total, *by_wait = pi.get_resource_metrics(**params, MetricQueries=queries, PeriodInSeconds=1)[
        "MetricList"
    ]
    assert "Dimensions" not in total["Key"]
    assert len(total["DataPoints"]) in (120, 121)
    values = [point["Value"] for point in total["DataPoints"] if "Value" in point]
    assert max(values) >= 1.0
    assert {"db.wait_event.name": "transactionid", "db.wait_event.type": "Lock"} in [
        item["Key"]["Dimensions"] for item in by_wait
    ]
    with pytest.raises(ClientError, match=r"no dimension db\.colour"):
        pi.get_resource_metrics(**params, MetricQueries=[{**queries[0], "Filter": {"db.colour": "red"}}])
    long_range = {**params, "StartTime": datetime(2020, 1, 1, tzinfo=UTC)}
    with pytest.raises(ClientError, match="longer PeriodInSeconds"):
        pi.get_resource_metrics(**long_range, MetricQueries=queries, PeriodInSeconds=1)
