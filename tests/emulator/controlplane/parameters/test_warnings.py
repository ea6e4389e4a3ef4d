"""Tests the events about parameter values that AWS would punish, or that the lab caps."""

import pytest

from aurora_lab.emulator.controlplane.parameters import effects, warnings
from support.fakes.documents import store_cluster, store_instance
from support.fakes.script import patch_imports

NO_START = "incompatible-parameters"
RISK = "risks running out of memory"


@pytest.fixture
def report(idle_region, monkeypatch):
    """A function that returns the messages about some values, for a db.r6g.large."""

    def messages(values, applied=None, previous=None, **fields):
        patch_imports(monkeypatch, warnings, effects, user_parameter_values=lambda *_: values)
        defaults = {"DBInstanceClass": "db.r6g.large", "Engine": "aurora-postgresql"}
        instance = store_instance(idle_region) | defaults | fields
        warnings.report_parameters(idle_region, store_cluster(idle_region), instance, applied or {}, previous)
        return [event["Message"] for event in idle_region.store.events()]

    return messages


@pytest.mark.parametrize(
    ("values", "fields", "expected"),
    [
        ({"shared_buffers": "{DBInstanceClassMemory/4}"}, {}, "at least 32,768.0 GiB"),
        ({"shared_buffers": "{DBInstanceClassMemory/4}"}, {"Engine": "postgres"}, NO_START),
        ({"innodb_buffer_pool_size": str(20 << 30)}, {"Engine": "aurora-mysql"}, NO_START),
        ({"max_connections": "262143"}, {}, NO_START),
        ({"max_locks_per_transaction": "1000000"}, {}, NO_START),
        ({"max_connections": "5000"}, {}, "about 1802 connections"),
        ({"work_mem": "4194304"}, {}, "may use 4.0 GiB"),
        ({"maintenance_work_mem": "16777216"}, {}, RISK),
    ],
)
def test_harmful_value_gets_an_event(report, values, fields, expected):
    (message,) = report(values, **fields)
    assert expected in message


def test_ordinary_values_get_no_event(report):
    values = {
        "shared_buffers": "{DBInstanceClassMemory/32768}",
        "max_connections": "1000",
        "work_mem": "65536",
    }
    assert report(values | {"timezone": "UTC", "maintenance_work_mem": "2097152"}) == []


def test_capped_value_is_reported_only_when_it_takes_effect(report):
    applied = {"shared_buffers": "65536"}
    assert report({"shared_buffers": "500000"}, applied, previous=applied) == []
    assert report({"shared_buffers": "500000"}, applied) == [
        "The lab caps shared_buffers at 65536. Its group asks for 500000."
    ]
