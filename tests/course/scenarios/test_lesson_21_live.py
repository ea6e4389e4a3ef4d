"""Tests lesson 21's toy shop, without Terraform."""

import re

import pytest

from aurora_lab.course.scenarios.lesson_21 import AUTO_SCALED_PREFIX, NEXT_MINOR_VERSION, ToyShopScenario
from support.live.experiments import make_experiment_cluster
from support.live.region import LocalRegion, eventually

pytestmark = pytest.mark.slow


def test_toy_shop_keeps_its_orders_through_the_upgrade_that_the_lesson_starts(
    region: LocalRegion, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    cluster = make_experiment_cluster(region, monkeypatch, region.scale)
    shop = ToyShopScenario(cluster)

    def count_orders() -> int:
        return len(cluster.query("select id from orders") or ())

    def report() -> str:
        capsys.readouterr()
        shop.report()
        return capsys.readouterr().out

    cluster.create(EngineVersion="17.10")
    try:
        cluster.add_instance()
        shop.start_selling()
        shop.start_minor_upgrade()
        assert cluster.describe()["EngineVersion"] == NEXT_MINOR_VERSION
        before = count_orders()
        eventually(lambda: count_orders() > before + 1, "the shop sells again")
        assert re.match(r"\d+ orders confirmed, 0 lost", report())

        cluster.query("delete from orders where id = 2")
        assert " 1 lost" in report()

        for _ in range(2):  # a learner may run the cell again
            shop.create_auto_scaled_reader()
        (reader,) = cluster.readers()
        assert reader.startswith(AUTO_SCALED_PREFIX)

        cluster.delete_instances(*cluster.instances())
        assert "has no instance" in report()
    finally:
        shop.stop_selling()
        cluster.delete()
    assert "closed" in report()
