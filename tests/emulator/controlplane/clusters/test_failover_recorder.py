"""Tests what the region records about a failover, with fake servers."""

import re
from datetime import timedelta

import pytest

from aurora_lab.course.views.failover_steps import describe_steps
from aurora_lab.emulator.controlplane.clusters import failover_recorder
from aurora_lab.emulator.controlplane.clusters.controller import get_cluster_controller
from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.state.frontend import MAX_LOGGED_CONNECTIONS
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.region import start_fake_region
from support.waiting import eventually

pytestmark = pytest.mark.extended


def read_steps(region):
    cluster = region.store.get(CLUSTER, "shop")
    return get_cluster_controller(region, cluster).failover_recorder.recent_steps(cluster)


def wait_for_step(region, kind):
    """Return the steps' sentences, once one of this kind is among them."""
    eventually(lambda: any(step["kind"] == kind for step in read_steps(region)), f"the step {kind}")
    return [step.sentence for step in describe_steps({"region": region.name, "steps": read_steps(region)})]


@pytest.fixture
def failed_over(fake_region):
    fake_region.create_cluster("shop", instances=2)
    assert read_steps(fake_region) == []
    fake_region.connection_log.record(fake_region.describe_cluster("shop")["Endpoint"], "shop-1")
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop", TargetDBInstanceIdentifier="shop-2")
    wait_for_step(fake_region, "rejoined")
    return fake_region


def test_steps_count_the_failed_storage_nodes(fake_region, monkeypatch):
    fake_region.create_cluster("shop", instances=2)
    controller = get_cluster_controller(fake_region, fake_region.store.get(CLUSTER, "shop"))
    monkeypatch.setattr(controller.plane.nodes, "faults", lambda: {"a1": "kill", "b2": "cut"})
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    wait_for_step(fake_region, "promoted")
    assert {step["cluster"]["failed_node_count"] for step in read_steps(fake_region)} == {2}


def test_requested_failover_has_no_failure_and_no_client_that_did_not_connect(failed_over):
    failed_over.connection_log.record(failed_over.describe_cluster("shop")["ReaderEndpoint"], "shop-1")
    assert [re.sub(r"\d+\.\d\d", "N", text) for text in wait_for_step(failed_over, "rejoined")] == [
        "A failover is requested while shop-1 is the writer.",
        "The request names shop-2 as the reader to promote.",
        "shop-1 is stopped, which breaks every connection to it. The cluster has no writer now.",
        "After N s without a writer, shop-2 is promoted, on the volume that it already shares.",
        "The cluster endpoint keeps its name, and now points to shop-2.",
        "The failover is complete, and the cluster is available again.",
        "The old writer shop-1 comes back as a reader.",
    ]


def test_each_step_has_the_cluster_as_it_was(failed_over):
    states = [
        (
            cluster["status"],
            *cluster["leads_to"]["writer"],
            *(f"{item['role']} {item['server']}" for item in cluster["instances"]),
        )
        for cluster in (step["cluster"] for step in read_steps(failed_over))
    ]
    assert states == [
        ("available", "shop-1", "writer running", "reader running"),
        ("failing-over", "shop-1", "writer running", "reader running"),
        ("failing-over", "shop-1", "writer down", "reader running"),
        ("failing-over", "shop-1", "reader down", "writer running"),
        ("failing-over", "shop-2", "reader down", "writer running"),
        ("available", "shop-2", "reader down", "writer running"),
        ("available", "shop-2", "reader running", "writer running"),
    ]


def test_first_connection_to_each_instance_is_a_step_and_outlasts_the_log(failed_over):
    endpoint = failed_over.describe_cluster("shop")["Endpoint"]
    for instance in ["shop-1", *["shop-2"] * MAX_LOGGED_CONNECTIONS]:
        failed_over.connection_log.record(endpoint, instance)
    stale, fresh = wait_for_step(failed_over, "connected")[7:]
    assert "a cached DNS answer sends it to shop-1" in stale
    assert fresh.endswith("and reaches shop-2.")


def test_late_connection_is_not_a_step(failed_over, monkeypatch):
    monkeypatch.setattr(failover_recorder, "RECONNECT_WINDOW", timedelta(seconds=-1))
    failed_over.connection_log.record(failed_over.describe_cluster("shop")["Endpoint"], "shop-2")
    assert len(read_steps(failed_over)) == 7


def test_old_failover_is_not_reported(failed_over, monkeypatch):
    monkeypatch.setattr(failover_recorder, "RECENT", timedelta(seconds=-1))
    assert read_steps(failed_over) == []


def test_failover_that_a_rollback_has_undone_is_not_reported(failed_over):
    epoch = read_steps(failed_over)[0]["cluster"]["epoch"]
    failed_over.update_document(CLUSTER, "shop", lambda cluster: cluster["_lab"].update(epoch=epoch))
    assert read_steps(failed_over) == []


@pytest.mark.parametrize(
    ("tier", "reason"),
    [(0, "shop-3, the reader with the lowest promotion tier."), (1, ", a reader in promotion tier 1.")],
)
def test_crash_gives_the_tier_as_the_reason_only_if_it_decides(fake_region, tier, reason):
    fake_region.create_cluster("shop", instances=2)
    fake_region.add_instance("shop", "shop-3", PromotionTier=tier)
    fake_region.wait_for_status("shop")
    plane = fake_region.cluster_plane("shop")
    plane.started_servers[plane.writer].kill()
    failure, choice, *_ = wait_for_step(fake_region, "rejoined")
    assert failure.startswith("The writer shop-1 fails")
    assert choice.endswith(reason)
    assert read_steps(fake_region)[0]["cluster"]["instances"][0]["server"] == "down"


def test_deleted_writer_does_not_come_back(fake_region):
    fake_region.create_cluster("shop", instances=2)
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    eventually(lambda: len(fake_region.describe_cluster("shop")["DBClusterMembers"]) == 1, "it is deleted")
    fake_region.add_instance("shop", "shop-1")
    fake_region.wait_for_status("shop")
    sentences = wait_for_step(fake_region, "completed")
    assert "shop-1 is being deleted" in sentences[0]
    assert sentences[1] == "Aurora chooses shop-2, the only reader."
    assert sentences[-1].startswith("The failover is complete")


def test_abandoned_failover_has_no_promotion(fake_region, monkeypatch):
    def refuse(*_, **__):
        raise ClusterError("no")

    fake_region.create_cluster("shop", instances=2)
    monkeypatch.setattr(fake_region.cluster_plane("shop"), "promote", refuse)
    fake_region.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    assert wait_for_step(fake_region, "abandoned")[-2:] == [
        "The promotion of shop-2 fails.",
        "No reader could be promoted, so shop-1 stays the writer.",
    ]
    assert "promoted" not in [step["kind"] for step in read_steps(fake_region)]


def test_failover_that_a_restarted_region_completes_is_not_told_by_halves(tmp_path):
    with start_fake_region(tmp_path) as before:
        before.create_cluster("shop", instances=2)
        before.stop_reconciling()
        before.rds("FailoverDBCluster", DBClusterIdentifier="shop")
    with start_fake_region(tmp_path, before.planes) as after:
        after.wait_for_status("shop")
        assert read_steps(after) == []


def test_step_has_what_the_map_shows_of_the_cluster_and_its_instances(failed_over):
    shared = {"status": "available", "tier": 1, "class": "db.r6g.large", "server": "running"}
    assert read_steps(failed_over)[0]["cluster"] == {
        "failed_node_count": 0,
        "id": "shop",
        "status": "available",
        "epoch": 1,
        "leads_to": {"writer": ["shop-1"], "reader": ["shop-2"]},
        "custom": [],
        "instances": [
            {"id": "shop-1", "role": "writer", "az": "us-west-2a", **shared},
            {"id": "shop-2", "role": "reader", "az": "us-west-2b", **shared},
        ],
    }


def test_replacement_of_the_only_instance_shows_the_volume_without_one(fake_region):
    fake_region.create_cluster("shop", instances=1)
    fake_region.rds("DeleteDBInstance", DBInstanceIdentifier="shop-1")
    eventually(lambda: not fake_region.describe_cluster("shop")["DBClusterMembers"], "no instance")
    assert read_steps(fake_region) == []
    instance = {"Engine": "aurora-postgresql", "DBInstanceClass": "db.r6g.large"}
    fake_region.rds("CreateDBInstance", DBClusterIdentifier="shop", DBInstanceIdentifier="shop-2", **instance)
    assert "Its data is still in the volume" in wait_for_step(fake_region, "attached")[1]
    steps = read_steps(fake_region)
    assert [[item["id"] for item in step["cluster"]["instances"]] for step in steps] == [
        ["shop-1"],
        [],
        ["shop-2"],
    ]


def test_crash_without_a_reader_is_a_restart(fake_region):
    fake_region.create_cluster("shop", instances=1)
    apply_fault(fake_region, {"kind": "instance", "name": "shop-1", "action": "kill"})
    wait_for_step(fake_region, "restarted")
    fake_region.connection_log.record(fake_region.describe_cluster("shop")["Endpoint"], "shop-1")
    steps = [(step["kind"], step["cluster"]["instances"][0]["server"]) for step in read_steps(fake_region)]
    assert steps == [("crashed", "down"), ("restarted", "running"), ("connected", "running")]
