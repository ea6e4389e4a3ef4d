"""Tests the load plot, its colors and its table of statements."""

import pytest

from aurora_lab.course.scenarios.load_plot import STYLES_BY_WAIT_EVENT, choose_styles, show_database_load
from support.fakes.clock import after


def test_wait_event_has_the_same_style_alone_and_among_others() -> None:
    labels = ["Lock: extend", "IO: DataFileExtend", "Client: ClientRead", *STYLES_BY_WAIT_EVENT]
    styles = dict(zip(labels, choose_styles(labels), strict=True))
    assert [[styles[label]] for label in STYLES_BY_WAIT_EVENT] == [
        choose_styles([label]) for label in STYLES_BY_WAIT_EVENT
    ]
    colors, hatches = zip(*styles.values(), strict=True)
    assert len(set(colors)) == len(set(hatches)) == len(labels)


def series(wait_type, name, offsets, values):
    points = [
        {"Timestamp": after(at), **({} if value is None else {"Value": value})}
        for at, value in zip(offsets, values, strict=True)
    ]
    return {
        "Key": {"Dimensions": {"db.wait_event.type": wait_type, "db.wait_event.name": name}},
        "DataPoints": points,
    }


@pytest.fixture
def insights(fakes):
    fakes.instances["shop-2"].update(PerformanceInsightsEnabled=True, DbiResourceId="db-2")
    insights = fakes.aws
    insights.answers["get_resource_metrics"] = {"MetricList": [{}]}
    insights.answers["describe_dimension_keys"] = {"PartitionKeys": [], "Keys": []}
    return insights


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("shop-9", "There is no instance shop-9."),
        ("shop-1", "Performance Insights is off for shop-1. Turn it on, and try again in a few seconds:"),
        ("", "shop-2 had no load in the last 90 seconds."),
    ],
)
@pytest.mark.usefixtures("insights")
def test_instance_without_load_data_says_why(fakes, name, message):
    show_database_load(name, 1.5)
    assert fakes.printed()[0] == message


def test_default_is_the_first_instance_if_none_is_monitored(fakes):
    show_database_load("", 2)
    assert "is off for shop-1" in fakes.printed()[0]
    fakes.instances.clear()
    show_database_load("", 2)
    assert fakes.printed() == ["There are no instances."]


@pytest.mark.parametrize(
    ("plot", "offsets", "waits"),
    [
        (
            "load_in_seconds",
            [-5, -4, -3, -2, -1],
            [
                ("Lock", "transactionid", [None, 3, 1, 3, 0]),
                ("CPU", "CPU", [0, 1, 1, 0.5, None]),
                ("IO", "XactSync", [0, 0, 1, 0, 0]),
            ],
        ),
        (
            "load_in_minutes",
            [-360, -240, -120, -60],
            [
                ("Lock", "relation", [0.1, 0, 0, 0]),
                ("Lock", "tuple", [0, 0, 0, 0.5]),
                ("IO", "WALWrite", [0, 0.1, 0, 0]),
                ("Client", "ClientRead", [0, 0, 0.1, 0]),
            ],
        ),
        ("load_at_the_start", [-300, -3, -2, -1, 0], [("CPU", "CPU", [2, 1, 1, 1, 1])]),
    ],
)
def test_waits_are_stacked_on_the_cpu_from_the_first_load(insights, assert_plot, plot, offsets, waits):
    insights.answers["get_resource_metrics"]["MetricList"] += [
        series(wait_type, name, offsets, values) for wait_type, name, values in waits
    ]
    show_database_load("shop-2", 10)
    assert_plot(plot)


@pytest.mark.usefixtures("assert_plot")
def test_top_statements_are_printed_with_their_largest_wait(fakes, insights):
    insights.answers["get_resource_metrics"]["MetricList"].append(series("CPU", "CPU", [-1], [0]))
    insights.answers["describe_dimension_keys"] = {
        "PartitionKeys": [{"Dimensions": {"db.wait_event.name": name}} for name in ("CPU", "relation")],
        "Keys": [
            {"Total": 2.5, "Partitions": [0.5, 2], "Dimensions": {"db.sql_tokenized.statement": "lock\n  t"}},
            {"Total": 1, "Partitions": [1, 0], "Dimensions": {"db.sql_tokenized.statement": "x" * 99}},
        ],
    }
    show_database_load("", 2)
    assert fakes.printed() == [
        "load  top wait event    statement",
        "2.50  relation          lock t",
        f"1.00  CPU               {'x' * 90}",
    ]
