"""Tests lesson 21's shop, its report, and the changes that it makes outside Terraform."""

import os
from pathlib import Path
from types import SimpleNamespace

import psycopg
import pytest

from aurora_lab.course.iac import terraform_plans
from aurora_lab.course.scenarios import lesson_21
from aurora_lab.course.scenarios.lesson_21 import OrderClient, TerraformUnavailableError, ToyShopScenario
from aurora_lab.course.scenarios.reader_limits import AUTO_SCALED_PREFIX
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.script import in_turn

pytestmark = pytest.mark.extended

GONE = psycopg.OperationalError("gone")


@pytest.fixture
def shop(fakes, monkeypatch, tmp_path):
    """Its client has no thread. `sell` runs it."""
    fakes.db.expect("orders")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TF_CLI_ARGS", "")
    fakes.patch(lesson_21, "_clients", {})
    fakes.patch(OrderClient, "start", lambda _: None)
    fakes.patch(OrderClient, "join", lambda _: None)
    fakes.db.answers["max(id)"] = [(1000,)]
    return ToyShopScenario(fakes.cluster)


def sell(fakes, *errors):
    client = lesson_21._clients["shop"]
    fakes.db.answers["values (%s)"] = in_turn(*errors)
    client.stopped = fakes.clock.event(set_at=fakes.clock.now + 0.25 * len(errors) + 0.1)
    client.run()


def test_report_has_the_lost_orders_and_the_longest_downtime_since_the_last_one(fakes, shop):
    fakes.db.answers["count(*)"] = lambda confirmed: [(confirmed - 1,)]
    shop.start_selling()
    fakes.printed()
    sell(fakes, None, GONE, GONE, None, GONE, None)
    shop.report()
    shop.report()
    sell(fakes, *[GONE] * 4)
    shop.report()
    assert fakes.printed() == [
        line
        for downtime in ("0.5 s", "none", "1.0 s")
        for line in ("1,003 orders confirmed, 1 lost.", f"Downtime since the last report: {downtime}.")
    ]
    assert fakes.db.values("values (%s)")[:6] == [(1001,), (1002,), (1002,), (1002,), (1003,), (1003,)]


def test_report_says_if_the_shop_is_closed_or_has_no_instance(fakes, shop):
    shop.report()
    shop.start_selling()
    fakes.instances.clear()
    shop.report()
    assert [line.partition(".")[0] for line in fakes.printed()] == [
        "The shop is closed",
        "The shop is open",
        "The shop is down, because the cluster has no instance",
    ]


@pytest.mark.parametrize("was_selling", [True, False])
def test_rollback_stops_the_client_and_starts_one_only_if_there_was_one(shop, was_selling):
    if was_selling:
        shop.start_selling()
    clients = shop._describe_clients()
    shop.start_selling()
    old = lesson_21._clients["shop"]
    shop._before_rollback()
    shop._after_rollback(clients)
    assert (old.stopped.is_set(), shop._describe_clients()) == (True, was_selling)


@pytest.mark.parametrize(("mirror", "lines"), [(None, 2), (Path("mirror"), 1)])
def test_first_plan_sets_terraform_up_and_counts_the_orders(fakes, shop, tmp_path, *, mirror, lines):
    folders = []
    terraform = SimpleNamespace(
        version="Terraform 1.9",
        mirror=mirror,
        environment=lambda folder, environ: folders.append(folder) or dict(environ),
    )
    fakes.patch_imports(lesson_21, is_being_graded=lambda _home: False)
    fakes.patch_imports(lesson_21, ensure_terraform=lambda allow_registry: allow_registry and terraform)
    fakes.patch_everywhere(terraform_plans, create_plan=lambda folder: {"is_folder": folder.is_dir()})
    assert shop.create_plan() == {"is_folder": True, "orders": 0}
    printed = fakes.printed()
    assert (printed[0], len(printed)) == (
        "Terraform 1.9 is ready. The terraform command is connected to the lab.",
        lines,
    )
    shop.start_selling()
    assert shop.create_plan()["orders"] == 1000
    assert [folder.resolve() for folder in folders] == [(tmp_path / "home" / "terraform").resolve()]
    assert os.environ["TF_CLI_ARGS"] == "-no-color"


def test_missing_terraform_is_reported_with_its_cause(fakes, shop):
    def fail(**_):
        raise RuntimeUnavailableError("No network.")

    fakes.patch_imports(lesson_21, is_being_graded=lambda _home: False, ensure_terraform=fail)
    with pytest.raises(TerraformUnavailableError, match=r"^No network\.$"):
        shop.set_up()


def test_minor_upgrade_is_requested_once_and_awaited(fakes, shop):
    fakes.aws.expect("modify_db_cluster")
    fakes.clock.at(6, lambda: fakes.clusters["shop"].update(EngineVersion="17.11"))
    shop.start_minor_upgrade()
    shop.start_minor_upgrade()
    assert fakes.changes == [
        (
            "modify_db_cluster",
            {"DBClusterIdentifier": "shop", "EngineVersion": "17.11", "ApplyImmediately": True},
        )
    ]
    assert fakes.printed() == ["Waiting: The upgrade is running.", *["shop now runs version 17.11."] * 2]


def test_auto_scaling_adds_one_reader_and_is_turned_off_again(fakes, shop):
    fakes.aws.expect("register_scalable_target", "deregister_scalable_target")
    name = f"{AUTO_SCALED_PREFIX}1"
    fakes.clock.at(2, lambda: fakes.add_instance(name))
    shop.create_auto_scaled_reader()
    shop.create_auto_scaled_reader()
    target = {
        "ServiceNamespace": "rds",
        "ResourceId": "cluster:shop",
        "ScalableDimension": "rds:cluster:ReadReplicaCount",
    }
    assert fakes.changes == [
        ("register_scalable_target", target | {"MinCapacity": 2, "MaxCapacity": 2}),
        ("deregister_scalable_target", target),
    ]
    assert fakes.printed() == [f"Auto scaling has added the reader {name}."] * 2
