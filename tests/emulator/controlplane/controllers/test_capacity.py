"""Tests that a serverless instance's capacity follows its queries, however busy the machine is."""

import time

import pytest

from aurora_lab.emulator.controlplane.controllers import capacity
from aurora_lab.emulator.controlplane.controllers.metrics_collector import CpuUsage
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, INSTANCE
from aurora_lab.emulator.dataplane.types import Measurement
from support.fakes.clock import FakeClock

SERVERLESS = "db.serverless"


def start_scaling(region, monkeypatch, writer_class, tier=1):
    """Return a function that lets a second pass with some queries on the writer, and returns both capacities."""
    region.create_cluster("shop", 0, ServerlessV2ScalingConfiguration={"MinCapacity": 0.5, "MaxCapacity": 16})
    region.add_instance("shop", "shop-1", DBInstanceClass=writer_class)
    region.add_instance("shop", "shop-2", DBInstanceClass=SERVERLESS, PromotionTier=tier)
    region.wait_for_status("shop")
    region.stop_controllers()
    region.clock.scale = 10
    clock = FakeClock(monkeypatch, capacity)
    clock.epoch = time.time()
    cluster, instances = region.store.get(CLUSTER, "shop"), region.store.all(INSTANCE)
    scaler = capacity.ServerlessScaler(region, cluster["DbClusterResourceId"])

    def tick(queries, vcpus_per_query=1.0):
        clock.sleep(1)
        measurement = Measurement(False, 0, None, queries, 0, cpu_bound_queries=queries)
        scaler.record_usage(
            instances[0]["DbiResourceId"], measurement, CpuUsage(queries * vcpus_per_query, 1.0)
        )
        scaler.adjust_capacities(region.cluster_plane("shop"), cluster, instances, instances[0])
        return [scaler.current_acus(item["DbiResourceId"]) for item in instances]

    return tick


@pytest.mark.parametrize("vcpus_per_query", [1.0, 0.05], ids=["idle machine", "busy machine"])
def test_capacity_rises_in_one_step_and_falls_gradually_after_the_queries_end(
    fake_region, monkeypatch, vcpus_per_query
):
    tick = start_scaling(fake_region, monkeypatch, SERVERLESS)
    history = [tick(queries, vcpus_per_query)[0] for queries in (0, 2, 2, 0, 0, 0)]
    assert history == [0.5, 11.5, 11.5, 11.5, 10.5, 9.5]


@pytest.mark.extended
@pytest.mark.parametrize(("writer_class", "writer_acus"), [(SERVERLESS, 11.5), ("db.r6g.large", 8)])
@pytest.mark.parametrize(("tier", "follows"), [(0, True), (1, True), (2, False)])
def test_only_readers_in_the_first_two_tiers_scale_with_the_writer(
    fake_region, monkeypatch, *, writer_class, writer_acus, tier, follows
):
    tick = start_scaling(fake_region, monkeypatch, writer_class, tier)
    history = [tick(queries)[1] for queries in (0, 2, 2)]
    assert history[-1] == (writer_acus if follows else 0.5)
