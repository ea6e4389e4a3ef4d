"""Tests of the page Databases."""

import pytest

from aurora_lab.emulator.controlplane.replica_clusters import steps as replica_steps
from support.console_client import ConsoleClient, text_of
from support.fakes.region import FakeRegion
from support.fakes.script import patch_everywhere


def test_tree_has_clusters_with_their_instances_and_rds_instances(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    assert "No databases in us-west-2 yet" in console_client.get("databases").text()
    fake_lab.create_cluster("shop", 2)
    fake_lab.create_rds_instance()
    assert [row[1:5] for row in console_client.get("databases").rows("#tree")] == [
        ["pg", "Available", "Instance", "PostgreSQL"],
        ["shop", "Available", "Regional cluster", "Aurora PostgreSQL"],
        ["shop-1", "Available", "Writer instance", "Aurora PostgreSQL"],
        ["shop-2", "Available", "Reader instance", "Aurora PostgreSQL"],
    ]
    assert [row[1] for row in console_client.get("databases?q=SHOP-2").rows("#tree")] == [
        "shop",
        "shop-1",
        "shop-2",
    ]


def test_menu_depends_on_the_selected_row(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop")
    fake_lab.create_cluster("empty", 0)

    def disabled(selected: str) -> list[str]:
        page = console_client.get(f"databases?selected={selected}")
        assert page.soup.select("input[checked]")
        return list(map(text_of, page.soup.select("#actions [aria-disabled]")))

    assert disabled("cluster:shop") == ["Query Needs the RDS Data API"]
    assert disabled("instance:shop-1") == ["Failover Needs a reader"]
    assert "Add reader Needs an available instance" in disabled("cluster:empty")
    assert console_client.get("databases").text("#actions .menu-items") == "Select a database first."


@pytest.mark.extended
def test_aurora_read_replica_and_its_source_have_their_roles_and_all_tabs(
    console_client: ConsoleClient, fake_lab: FakeRegion, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Fake servers don't replicate.
    patch_everywhere(monkeypatch, replica_steps, reconcile_replica_cluster=lambda *_: False)
    source = fake_lab.create_rds_instance()["DBInstanceArn"]
    fake_lab.rds(
        "CreateDBCluster",
        DBClusterIdentifier="new",
        Engine="aurora-postgresql",
        ReplicationSourceIdentifier=source,
    )
    fake_lab.add_instance("new", "new-1")
    roles = {row[1]: row[3] for row in console_client.get("databases").rows("#tree")}
    assert roles == {"pg": "Primary", "new": "Replica cluster", "new-1": "Reader instance"}
    links = {str(link["href"]) for link in console_client.get("clusters/new").soup.select("a[href*='tab=']")}
    assert links
    for link in links:
        assert "new" in console_client.get(f"clusters/new?{link.partition('?')[2]}").text("h1")
