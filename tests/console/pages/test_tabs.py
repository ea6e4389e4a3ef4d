"""Tests of the tabs of a database's page."""

from __future__ import annotations

import pytest

from aurora_lab.console.pages.tabs import TABS
from support.console_client import ConsoleClient
from support.fakes.rds_instances import FakeRdsRegion


@pytest.mark.slow(ci=True)
def test_every_tab_opens_for_every_kind_of_database(
    console_client: ConsoleClient, fake_lab: FakeRdsRegion
) -> None:
    fake_lab.create_cluster("shop")
    fake_lab.create_rds_instance()
    console_client.act("create-database?method=express")
    for path in (
        "clusters/shop",
        "instances/shop-1",
        "instances/pg",
        "clusters/database-1",
        "instances/database-1-instance-1",
    ):
        for name, tab in TABS.items():
            assert console_client.get(f"{path}?tab={name}").text(".tabs [aria-current]") == tab.label


def test_cluster_shows_its_endpoints_a_psql_line_and_its_events(
    console_client: ConsoleClient, fake_lab: FakeRdsRegion
) -> None:
    fake_lab.create_cluster("shop", DatabaseName="orders")
    cluster, page = fake_lab.describe_cluster("shop"), console_client.get("clusters/shop")
    assert [(row[0], row[2]) for row in page.rows("#endpoints")] == [
        (cluster["Endpoint"], "Writer"),
        (cluster["ReaderEndpoint"], "Reader"),
    ]
    login = f"-p {cluster['Port']} -U {cluster['MasterUsername']} -d orders"
    assert page.text("#connect-command") == f"psql -h {cluster['Endpoint']} {login}"
    assert page.follow("Logs & events").rows("#events")[-1][1] == "DB cluster created."
    assert page.follow("Configuration").facts()["Resource ID"] == cluster["DbClusterResourceId"]
