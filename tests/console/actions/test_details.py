"""Tests of custom endpoints, auto scaling, maintenance and tags."""

import pytest

from support.console_client import ConsoleClient
from support.fakes.region import FakeRegion
from support.fakes.served_region import ServedRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended


def test_custom_endpoint_has_the_type_any(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop", 2)
    page = console_client.act(
        "create-endpoint?cluster=shop", {"Endpoint name": "reports", "shop-2": True}
    ).next_page()
    (endpoint,) = fake_lab.rds("DescribeDBClusterEndpoints", DBClusterEndpointIdentifier="reports")[
        "DBClusterEndpoints"
    ]
    assert (endpoint["CustomEndpointType"], endpoint["StaticMembers"]) == ("ANY", ["shop-2"])
    eventually(
        lambda: console_client.get(page.url).rows("#endpoints")[2][1] == "Available", "it is available"
    )
    page.follow("Delete reports").submit()
    eventually(lambda: len(console_client.get(page.url).rows("#endpoints")) == 2, "it is gone")


def test_scaling_policy_is_added_edited_and_deleted_with_its_target(
    console_client: ConsoleClient, console_region: ServedRegion
) -> None:
    console_region.region.create_cluster("shop", 2)
    page = console_client.act("auto-scaling?cluster=shop", {"Maximum capacity": 3}).next_page()
    page = page.follow("Edit shop-readers").submit({"Target value": 42.5}).next_page()
    assert page.rows("#auto-scaling")[0][:4] == [
        "shop-readers",
        "Average CPU utilization of Aurora Replicas",
        "42.5",
        "1 to 3",
    ]
    page.follow("Delete shop-readers").submit()
    scaling = console_region.boto_client("application-autoscaling")
    assert scaling.describe_scalable_targets(ServiceNamespace="rds")["ScalableTargets"] == []


def test_tags_are_changed_added_and_removed(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop", Tags=[{"Key": key, "Value": "1"} for key in ("keep", "change", "remove")])
    form = console_client.get("actions/manage-tags?cluster=shop")
    labels = {form.control(f"Key {number}")["value"]: number for number in (1, 2, 3)}
    page = form.submit(
        {f"Value {labels['change']}": "2", f"Key {labels['remove']}": "", "Key 4": "new", "Value 4": "3"}
    )
    assert sorted(page.next_page().rows("#tags")) == [["change", "2"], ["keep", "1"], ["new", "3"]]


def test_tags_form_leaves_alone_what_changed_since_it_was_loaded(
    console_client: ConsoleClient, fake_lab: FakeRegion
) -> None:
    fake_lab.create_cluster("shop", Tags=[{"Key": key, "Value": "1"} for key in ("a", "b", "c")])
    first, second = (console_client.get("actions/manage-tags?cluster=shop") for _ in range(2))
    second.submit({"Key 1": "", "Value 2": "2", "Key 4": "d", "Value 4": "2"})
    page = first.submit({"Value 3": "3"}).next_page()
    assert sorted(page.rows("#tags")) == [["b", "2"], ["c", "3"], ["d", "2"]]


def test_token_is_for_the_chosen_user(console_client: ConsoleClient, fake_lab: FakeRegion) -> None:
    fake_lab.create_cluster("shop", EnableIAMDatabaseAuthentication=True)
    result = console_client.get("clusters/shop").follow("Get token").submit({"Database user": "ann"})
    assert "DBUser=ann" in result.text("[data-credential=token]")
