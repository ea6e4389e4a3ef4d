"""Tests when `aurora-lab torture` requests a major upgrade, and how it counts the outcomes."""

import psycopg
import pytest

from aurora_lab.harness.torture import upgrades
from aurora_lab.harness.torture.target import TortureTarget
from aurora_lab.harness.torture.upgrades import UpgradeInjector
from support.fakes.sql import FakePostgres

pytestmark = pytest.mark.extended


def offer_versions(scripted, *versions):
    targets = [
        {"EngineVersion": each, "IsMajorVersionUpgrade": not each.startswith("17")} for each in versions
    ]
    scripted.aws.answers["describe_db_engine_versions"] = {
        "DBEngineVersions": [{"ValidUpgradeTarget": targets}]
    }


@pytest.fixture
def target(scripted, create_target, monkeypatch):
    monkeypatch.setattr(upgrades, "REQUEST_TIMEOUT_SECONDS", None)
    target = create_target(TortureTarget)
    target.db = FakePostgres({"CREATE": None, "DROP": None})
    target.connect = lambda host: target.db.connect(host=host)
    scripted.lab.answers["status"] = {"clusters": [{"id": "tortured", "endpoint": "tortured.test"}]}
    scripted.aws.answers["describe_db_clusters"] = {
        "DBClusters": [{"Engine": target.engine, "EngineVersion": "17.10"}]
    }
    offer_versions(scripted, "17.11", "18.1", "19.1")
    return target


def try_upgrades(target, seed, attempts):
    """Return the first word of each statement that prepared an upgrade."""
    target.db.statements.clear()
    injector = UpgradeInjector(target, seed)
    for _ in range(attempts):
        injector.maybe_start_upgrade()
    return [statement.sql.split()[0] for statement in target.db.statements]


def test_some_faults_get_an_upgrade_to_the_next_major_version_and_most_of_those_are_blocked(target, scripted):
    scripted.aws.expect("modify_db_cluster")
    statements = try_upgrades(target, 1, 500)
    assert 0 < statements.count("DROP") < statements.count("CREATE") < 250
    assert [params["EngineVersion"] for _, params in scripted.changes] == ["18.1"] * len(statements)
    assert statements == try_upgrades(target, 1, 500) != try_upgrades(target, 2, 500)


def test_newest_major_version_is_not_upgraded(target, scripted):
    injector = UpgradeInjector(target, 1)
    assert not injector.is_at_newest_version()
    offer_versions(scripted, "17.11")
    assert injector.is_at_newest_version()
    assert (try_upgrades(target, 1, 50), scripted.changes) == ([], [])


@pytest.mark.parametrize("error", [ConnectionRefusedError(), psycopg.OperationalError()])
def test_upgrade_is_left_out_while_the_cluster_is_down(target, scripted, error):
    scripted.lab.answers["status"] = error
    scripted.aws.answers["describe_db_clusters"] = ConnectionRefusedError()
    assert (try_upgrades(target, 1, 50), scripted.changes) == ([], [])
    assert not UpgradeInjector(target, 1).is_at_newest_version()


def test_outcomes_are_counted_from_all_pages_of_the_clusters_events(target, scripted):
    failed = {"Message": "The cluster was not upgraded."}
    pages = {
        "": {"Events": [failed, {"Message": "Completed failover."}], "Marker": "more"},
        "more": {"Events": [failed, {"Message": "Its major version has been upgraded."}]},
    }
    scripted.aws.answers["describe_events"] = lambda Marker="", **_: pages[Marker]
    assert UpgradeInjector(target, 1).count_finished_upgrades() == {"failed upgrade": 2, "upgrade": 1}
