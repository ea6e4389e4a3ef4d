"""The limits of requests that publish and read metrics, from both sides."""

from datetime import timedelta

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.cloudwatch.metric_actions import MetricActions
from support.fakes.alarms import START

METRIC = {"Namespace": "Shop", "MetricName": "Waiting"}
SECOND = timedelta(seconds=1)


def data(count=1, **fields):
    return {"MetricData": [{"MetricName": "Waiting", **fields}] * count}


def statistics(**fields):
    return data(StatisticValues={"SampleCount": 1, "Minimum": 1, "Maximum": 1, "Sum": 1, **fields})


def queries(count=1, metric=METRIC):
    stat = {"Metric": metric, "Period": 60, "Stat": "Sum"}
    return {"MetricDataQueries": [{"Id": f"m{number}", "MetricStat": stat} for number in range(count)]}


@pytest.mark.parametrize(
    ("accepted", "refused", "error"),
    [
        (data(Value=1), data(0), "MissingParameter: .*MetricData"),
        (data(1000, Value=1), data(1001, Value=1), "InvalidParameterValue: .*greater than 1000"),
        (
            data(Values=[1] * 150),
            data(Values=[1] * 151),
            r"InvalidParameterValue: MetricData\.member\.1\.Values",
        ),
        (
            data(Value=-(2.0**360)),
            data(Value=-(2.0**361)),
            r"InvalidParameterValue: .*member\.1 must be from",
        ),
        (
            statistics(SampleCount=0.5),
            statistics(SampleCount=0),
            "InvalidParameterValue: .*SampleCount above 0",
        ),
        (statistics(), statistics(Minimum=2), "InvalidParameterValue: .*Minimum of at most"),
        *(
            (
                data(Value=1, Timestamp=START + limit),
                data(Value=1, Timestamp=START + limit + step),
                ".*Timestamp",
            )
            for limit, step in ((timedelta(hours=2), SECOND), (timedelta(weeks=-2), -SECOND))
        ),
    ],
)
def test_data_is_published_up_to_each_limit(alarms, accepted, refused, error):
    api = MetricActions(alarms.region)
    with pytest.raises(AwsError, match=f"^{error}"):
        api.put_metric_data(Namespace="Shop", **refused)
    assert api.list_metrics() == {"Metrics": []}
    api.put_metric_data(Namespace="Shop", **accepted)


@pytest.mark.parametrize(
    ("accepted", "refused", "error"),
    [
        ({"EndTime": START + SECOND}, {"EndTime": START}, "ValidationError: .*EndTime"),
        ({"MaxDatapoints": 1}, {"MaxDatapoints": 0}, "ValidationError: .*MaxDatapoints"),
        ({"NextToken": "9" * 9}, {"NextToken": "9" * 10}, "InvalidNextToken"),
        (queries(1), queries(0), "ValidationError: .*from 1 to 500"),
        (queries(500), queries(501), "ValidationError: .*from 1 to 500"),
        (
            {},
            queries(1, {"Namespace": "Shop"}),
            r"ValidationError: .*member\.1\.MetricStat\.Metric\.MetricName",
        ),
        ({}, queries(1, {"MetricName": "Waiting"}), r"ValidationError: .*Metric\.Namespace is required"),
    ],
)
def test_data_is_read_up_to_each_limit(alarms, accepted, refused, error):
    api = MetricActions(alarms.region)
    request = {"StartTime": START, "EndTime": START + 60 * SECOND, **queries()}
    assert api.get_metric_data(**request | accepted)["MetricDataResults"][0]["StatusCode"] == "Complete"
    with pytest.raises(AwsError, match=f"^{error}"):
        api.get_metric_data(**request | refused)


def test_statistics_must_be_named(alarms):
    with pytest.raises(AwsError, match=r"^InvalidParameterCombination: Must specify either Statistics"):
        MetricActions(alarms.region).get_metric_statistics(
            **METRIC, StartTime=START, EndTime=START + SECOND, Period=60
        )
