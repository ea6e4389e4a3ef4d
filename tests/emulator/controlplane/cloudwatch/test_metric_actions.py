"""Publishing, listing and reading metrics, as CloudWatch's API reference describes them."""

from datetime import UTC, datetime, timedelta

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client.metering import CloudWatchMetrics
from aurora_lab.emulator.controlplane.cloudwatch.provider import CloudWatchProvider
from aurora_lab.emulator.controlplane.state import metrics
from aurora_lab.emulator.controlplane.state.metrics import NAMESPACE, Metric, MetricStore
from aurora_lab.emulator.controlplane.store import created_by

METRIC = {"Namespace": "Shop", "MetricName": "Load"}
STATISTICS = ["SampleCount", "Sum", "Minimum", "Maximum", "Average"]
START = datetime.now(UTC).replace(second=0, microsecond=0) - timedelta(minutes=10)
TIMES = {"StartTime": START, "EndTime": START + timedelta(minutes=5)}


@pytest.fixture(autouse=True)
def ten_minutes_after_start(time_machine):
    """What CloudWatch returns depends on a sample's age, and a test can run an hour after its file was imported."""
    time_machine.move_to(START + timedelta(minutes=10))


def at(seconds):
    return START + timedelta(seconds=seconds)


def dimensions(**values):
    return [{"Name": name, "Value": value} for name, value in values.items()]


def put(cloudwatch, *data, namespace="Shop"):
    cloudwatch.put_metric_data(
        Namespace=namespace,
        MetricData=[{"MetricName": "Load", "Timestamp": START, **datum} for datum in data],
    )


def query(name="a", period=60, stat="Sum", **metric):
    return {"Id": name, "MetricStat": {"Metric": {**METRIC, **metric}, "Period": period, "Stat": stat}}


def read_sums(cloudwatch, period=60, start=START, **metric):
    """Return each period's sum by its seconds after START. Both actions that read a metric must agree."""
    times = {**TIMES, "StartTime": start}
    points = cloudwatch.get_metric_statistics(
        **{**METRIC, **metric}, **times, Period=period, Statistics=["Sum"]
    )
    sums = {point["Timestamp"]: point["Sum"] for point in points["Datapoints"]}
    (result,) = cloudwatch.get_metric_data(MetricDataQueries=[query("a", period, **metric)], **times)[
        "MetricDataResults"
    ]
    assert dict(zip(result["Timestamps"], result["Values"], strict=True)) == sums
    return {(when - START).total_seconds(): value for when, value in sums.items()}


def error_code(call, **params):
    with pytest.raises(ClientError) as caught:
        call(**params)
    return caught.value.response["Error"]["Code"]


def test_each_namespace_and_combination_of_dimensions_is_a_separate_metric(cloudwatch):
    both = dimensions(Till="1", Floor="2")
    put(cloudwatch, {"Value": 1}, {"Value": 10, "Dimensions": both[:1]}, {"Value": 100, "Dimensions": both})
    put(cloudwatch, {"Value": 1000, "Dimensions": both}, namespace="Other")
    assert read_sums(cloudwatch) == {0: 1}
    assert read_sums(cloudwatch, Dimensions=both[:1]) == {0: 10}
    assert read_sums(cloudwatch, Dimensions=both[::-1]) == {0: 100}
    assert read_sums(cloudwatch, Dimensions=both[1:]) == {}


def test_periods_begin_at_the_rounded_start_time_and_the_end_is_exclusive(cloudwatch):
    put(cloudwatch, *({"Value": 1, "Timestamp": at(second)} for second in (-1, 5, 59, 60, 130, 299, 300)))
    assert read_sums(cloudwatch, start=at(34)) == {0: 2, 60: 1, 120: 1, 240: 1}
    assert read_sums(cloudwatch, 120, at(70)) == {60: 2, 180: 1}


def test_only_high_resolution_data_has_periods_below_a_minute(cloudwatch):
    put(
        cloudwatch,
        {"Value": 1, "Timestamp": at(25)},
        {"Value": 2, "Timestamp": at(25), "StorageResolution": 1},
    )
    assert read_sums(cloudwatch, 10) == {0: 1, 20: 2}
    assert read_sums(cloudwatch, 10, at(29)) == {20: 2}


def test_values_counts_and_statistic_sets_are_aggregated_by_unit(cloudwatch):
    summary = {"SampleCount": 2, "Sum": 20, "Minimum": 9, "Maximum": 11}
    counted = {"Values": [1, 3], "Counts": [1e9, 0.5]}
    put(cloudwatch, counted, {"StatisticValues": summary}, {"Value": -4}, {"Value": 7, "Unit": "Bytes"})
    request = {**METRIC, **TIMES, "Period": 60, "Statistics": STATISTICS}
    points = {point["Unit"]: point for point in cloudwatch.get_metric_statistics(**request)["Datapoints"]}
    count, total = 1e9 + 3.5, 1e9 + 17.5
    assert [points["None"][name] for name in STATISTICS] == [count, total, -4, 11, total / count]
    assert cloudwatch.get_metric_statistics(**request, Unit="Bytes")["Datapoints"] == [points["Bytes"]]
    assert points["Bytes"]["Sum"] == 7


def test_compressed_request_is_read(cloudwatch):
    long = dimensions(Name="x" * 200)
    put(cloudwatch, *[{"Value": 1, "Dimensions": long}] * 100)
    assert read_sums(cloudwatch, Dimensions=long) == {0: 100}


def test_invalid_datum_stores_nothing_of_its_request(cloudwatch):
    for datum, code in (
        ({}, "InvalidParameterCombination"),
        ({"Value": 1, "Values": [1]}, "InvalidParameterCombination"),
        ({"Values": [1, 2], "Counts": [1]}, "InvalidParameterValue"),
        ({"Values": [1] * 151}, "InvalidParameterValue"),
        ({"Value": 1e200}, "InvalidParameterValue"),
        ({"Value": 1, "Timestamp": START - timedelta(days=15)}, "InvalidParameterValue"),
        ({"Value": 1, "Timestamp": START + timedelta(hours=12)}, "InvalidParameterValue"),
        ({"Value": 1, "StorageResolution": 5}, "InvalidParameterValue"),
        ({"Value": 1, "Dimensions": dimensions(A="1") + dimensions(A="2")}, "InvalidParameterValue"),
        ({"Value": 1, "Unit": "Pizzas"}, "ValidationError"),
    ):
        assert error_code(lambda datum=datum: put(cloudwatch, {"Value": 1}, datum)) == code, datum
    assert cloudwatch.list_metrics()["Metrics"] == []


def test_list_metrics_lists_each_metric_once_and_filters(cloudwatch):
    old = {"Value": 1, "MetricName": "Old", "Timestamp": START - timedelta(hours=5)}
    both = dimensions(Floor="2", Till="1")
    put(cloudwatch, *[{"Value": 1}, {"Value": 1, "Dimensions": both}] * 2, old)

    def listed(**params):
        return [
            (item["MetricName"], item["Dimensions"]) for item in cloudwatch.list_metrics(**params)["Metrics"]
        ]

    assert listed(Namespace="Shop") == [("Load", []), ("Load", both), ("Old", [])]
    assert listed(RecentlyActive="PT3H") == listed(MetricName="Load") == [("Load", []), ("Load", both)]
    assert listed(Dimensions=[{"Name": "Till"}]) == listed(Dimensions=both[:1]) == [("Load", both)]
    assert listed(Dimensions=dimensions(Till="2")) == listed(Namespace="Other") == []
    put(cloudwatch, *({"Value": 1, "MetricName": f"m{number}"} for number in range(500)))
    assert [len(page["Metrics"]) for page in cloudwatch.get_paginator("list_metrics").paginate()] == [500, 3]


def test_get_metric_data_orders_labels_hides_and_paginates(cloudwatch):
    put(cloudwatch, *({"Value": number, "Timestamp": at(60 * number)} for number in range(3)))
    queries = [
        query("a"),
        {**query("b", stat="SampleCount"), "ReturnData": False},
        {"Id": "c", "Expression": "b"},
    ]
    results = cloudwatch.get_metric_data(MetricDataQueries=queries, **TIMES)["MetricDataResults"]
    assert [(item["Label"], item["Values"]) for item in results] == [("Load", [2, 1, 0]), ("c", [1, 1, 1])]
    pages = cloudwatch.get_paginator("get_metric_data").paginate(
        MetricDataQueries=queries, **TIMES, ScanBy="TimestampAscending", MaxDatapoints=4
    )
    assert [
        [(item["Values"], item["StatusCode"]) for item in page["MetricDataResults"]] for page in pages
    ] == [
        [([0, 1, 2], "Complete"), ([1], "PartialData")],
        [([], "Complete"), ([1, 1], "Complete")],
    ]


def test_invalid_and_unsupported_reads_are_refused(cloudwatch):
    for queries, code in (
        ([query(period=45)], "ValidationError"),
        ([query(stat="Median")], "ValidationError"),
        ([query("A")], "ValidationError"),
        ([query(), query()], "ValidationError"),
        ([{"Id": "a"}], "ValidationError"),
        ([query(stat="p99")], "NotImplemented"),
        ([query(stat="TM(10%:90%)")], "NotImplemented"),
        ([query(), {"Id": "b", "Expression": "a * 2"}], "NotImplemented"),
        ([{"Id": "b", "Expression": 'SELECT AVG(Load) FROM "Shop"'}], "NotImplemented"),
        ([{**query(), "Label": "${MAX}"}], "NotImplemented"),
        ([{**query(), "AccountId": "111111111111"}], "NotImplemented"),
        (
            [query(Namespace=NAMESPACE, Dimensions=dimensions(ProxyName="p", TargetRole="x"))],
            "NotImplemented",
        ),
    ):
        assert error_code(cloudwatch.get_metric_data, MetricDataQueries=queries, **TIMES) == code, queries
    request = {**METRIC, **TIMES, "Period": 60, "Statistics": ["Sum"]}
    two_days = {"StartTime": START - timedelta(days=2)}
    for changes, code in (
        ({"Period": 90}, "InvalidParameterValue"),
        ({"EndTime": START}, "InvalidParameterValue"),
        (two_days, "InvalidParameterCombination"),
        ({"Statistics": ["Avg"]}, "ValidationError"),
        ({"ExtendedStatistics": ["p90"]}, "NotImplemented"),
    ):
        assert error_code(cloudwatch.get_metric_statistics, **{**request, **changes}) == code, changes
    for period in (1, 300):
        assert (
            cloudwatch.get_metric_statistics(**{**request, **two_days, "Period": period})["Datapoints"] == []
        )


def test_store_drops_the_oldest_samples_and_then_their_metrics(monkeypatch):
    monkeypatch.setattr(metrics, "MAX_SAMPLES", 2)
    store = MetricStore()
    for value, name in enumerate("abb"):
        store.record("Load", value, "Count", {"Till": name}, {})
    assert [sample.value for sample in store.recent_samples("Load")] == [1, 2]
    assert store.active_metrics(START) == [
        Metric(NAMESPACE, "Load", ()),
        Metric(NAMESPACE, "Load", (("Till", "b"),)),
    ]


@pytest.mark.parametrize(
    ("age", "too_fine", "finest"),
    [(timedelta(hours=3), 30, 60), (timedelta(days=15), 120, 300), (timedelta(days=63), 1800, 3600)],
)
def test_old_start_has_data_only_for_a_coarse_period(cloudwatch, age, too_fine, finest):
    put(cloudwatch, {"Value": 1, "StorageResolution": 1})

    def sums(period, start):
        response = cloudwatch.get_metric_data(
            MetricDataQueries=[query(period=period)], StartTime=start, EndTime=TIMES["EndTime"]
        )
        return response["MetricDataResults"][0]["Values"]

    assert sums(too_fine, START - age + timedelta(minutes=30)) == [1]
    assert sums(too_fine, START - age) == []
    assert sums(finest, START - age) == [1]


def test_bill_and_lessons_still_read_old_samples_by_the_second(served_region, cloudwatch):
    cluster = {"MetricName": "VolumeBytesUsed", "Dimensions": dimensions(DBClusterIdentifier="old")}
    start = START - timedelta(hours=5)
    put(cloudwatch, {**cluster, "Value": 7, "Timestamp": start}, namespace=NAMESPACE)
    assert read_sums(cloudwatch, 1, start, Namespace=NAMESPACE, **cluster) == {}
    series = CloudWatchMetrics(cloudwatch).fetch_series(
        "VolumeBytesUsed", "DBClusterIdentifier", "old", start, START
    )
    assert series == [(start, 7)]
    with created_by("06"):
        response = CloudWatchProvider(served_region.region).get_metric_statistics(
            Namespace=NAMESPACE, **cluster, StartTime=start, EndTime=START, Period=1, Statistics=["Sum"]
        )
    assert [point["Sum"] for point in response["Datapoints"]] == [7]
