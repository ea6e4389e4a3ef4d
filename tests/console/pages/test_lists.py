"""Tests that long lists are cut with a note, and can be filtered."""

from datetime import UTC, datetime

import pytest

from aurora_lab.console.pages.lists import MAX_PARAMETERS
from aurora_lab.console.pages.panels import MAX_EVENTS, events_panel
from aurora_lab.emulator.client import client
from support.console.account import EARLIEST, LATEST
from support.console_client import ConsoleClient
from support.fakes.region import FakeRegion
from support.fakes.script import patch_everywhere

DEFAULT_GROUP = "parameter-groups/cluster/default.aurora-postgresql17"


def test_default_group_is_cut_and_has_nothing_to_edit(console_client: ConsoleClient) -> None:
    page = console_client.get(DEFAULT_GROUP)
    assert len(page.rows("#parameters")) == MAX_PARAMETERS
    assert "Use the filter" in page.text(".panel-note")
    assert not page.soup.select(".row-buttons a")
    assert "work_mem" in [
        row[0] for row in console_client.get(f"{DEFAULT_GROUP}?q=work_mem").rows("#parameters")
    ]


def test_events_are_filtered_by_source(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop", 2)
    assert {row[1] for row in console_client.get("events?q=shop-1").rows("#events")} == {"shop-1"}


def test_newest_events_come_first_and_older_rows_keep_their_ids() -> None:
    events = [
        {"Date": datetime(2026, 1, 1, tzinfo=UTC), "Message": number} for number in range(MAX_EVENTS + 1)
    ]
    panel = events_panel("Events", events, with_source=False)
    assert (panel.rows[0][1], len(panel.rows), panel.note) == (
        MAX_EVENTS,
        MAX_EVENTS,
        "These are the newest 200 events.",
    )
    before, after = (events_panel("", events[:count], with_source=False).keyed_rows() for count in (2, 3))
    assert after[1:] == before


LISTS = ["snapshots", "automated-backups", "proxies", "subnet-groups", "parameter-groups", "events"]


@pytest.fixture
def console(canned_console, monkeypatch):
    account = canned_console.account
    shop, pg = account.add_cluster(), account.add_instance()
    account.add_snapshot("friday", shop)
    account.add_snapshot("nightly", shop, "automated")
    account.add_snapshot("monday", pg)
    account.add_backup("shop", "cluster-SHOP", "active")
    account.add_backup("gone", "cluster-GONE")
    default = {"DBParameterGroupName": "default.postgres17", "DBParameterGroupFamily": "postgres17"}
    account.listings["describe_db_parameter_groups"][:] = [default | {"Description": "The default"}]
    del account.listings["describe_db_cluster_parameter_groups"][1:]
    parameters = [
        {"ParameterName": "ssl", "ApplyType": "static", "IsModifiable": False, "ParameterValue": "on"},
        {"ParameterName": "work_mem", "ApplyType": "dynamic", "IsModifiable": True, "Source": "user"},
        {"ParameterName": "jit", "ApplyType": "dynamic", "IsModifiable": True, "Source": "engine-default"},
    ]
    account.listings |= {
        "describe_db_instance_automated_backups": [{"DBInstanceIdentifier": "pg", "Status": "retained"}],
        "describe_db_proxies": [{"DBProxyName": "pool", "Status": "creating", "Endpoint": "pool.test"}],
        "describe_db_cluster_parameters": parameters,
        "describe_db_parameters": parameters,
    }
    events = [
        {"SourceIdentifier": "shop", "at": EARLIEST.isoformat(), "Message": "Created."},
        {"SourceIdentifier": "pg", "at": LATEST.isoformat(), "Message": "Stopped."},
    ]

    def read_events(*_, text, **__):
        return [event for event in events if text in event["Message"].lower()]

    patch_everywhere(monkeypatch, client, read_lab_api=read_events)
    return canned_console


@pytest.mark.parametrize(
    "url",
    [
        *LISTS,
        "parameter-groups/cluster/tuned-cluster",
        "parameter-groups/instance/default.postgres17",
        "snapshots?q=SHOP",
        "snapshots?q=day",
        "events?q=stopped",
    ],
)
def test_rows(console, assert_expected, url: str) -> None:
    assert_expected(console.panels(url))


@pytest.mark.parametrize("url", LISTS)
def test_filter_without_a_match_leaves_no_row(console, url: str) -> None:
    page = console.get(f"{url}?q=unknown")
    assert (page.rows("table"), page.text(".empty")) == ([], "Nothing matches the filter.")
