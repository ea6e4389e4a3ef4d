"""Tests the general methods of `lab.cluster(NAME)` on a real region."""

from datetime import UTC, datetime

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.course.scenarios import cluster, waiting
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.scenarios.waiting import StillWaitingError
from support.live.global_database import HOME_REGION, OTHER_REGION, GlobalDatabase
from support.live.region import LocalRegion, eventually


@pytest.fixture
def shop(embedded_region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> LabCluster:
    """A cluster without instances, with the environment of a lesson's kernel."""
    for name, value in embedded_region.environment().items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PGUSER", "teacher")
    monkeypatch.setenv("PGDATABASE", "postgres")
    return LabCluster(embedded_region.create_cluster(instances=0), embedded_region.info.region, lambda: 0.1)


@pytest.mark.extended
def test_lab_cluster_adds_instances_queries_across_failover_and_deletes(shop: LabCluster) -> None:
    first, second = f"{shop.name}-1", f"{shop.name}-2"
    assert shop.writer() == "nobody"
    shop.add_instance()
    shop.add_instance(second, "us-west-2b", size="db.r6g.large", tier=3)
    shop.wait_until_available()
    assert sorted(shop.instances()) == [first, second]
    instance = shop.instances()[second]
    assert (instance["AvailabilityZone"], instance["DBInstanceClass"], instance["PromotionTier"]) == (
        "us-west-2b",
        "db.r6g.large",
        3,
    )
    assert shop.writer() == first
    assert shop.query("CREATE TABLE item (id int)") is None
    assert shop.query("SELECT %s::int", 7) == [(7,)]
    with pytest.raises(psycopg.errors.UndefinedTable):
        shop.query("TABLE nothing")
    shop.rds.failover_db_cluster(DBClusterIdentifier=shop.name)
    assert shop.query("INSERT INTO item VALUES (1) RETURNING id") == [(1,)]
    shop.wait_until_available()
    assert shop.writer() == second
    shop.delete_instances(first)
    assert list(shop.instances()) == [second]
    shop.delete()
    shop.delete()  # idempotent
    with pytest.raises(ClientError, match="DBClusterNotFound"):
        shop.describe()


@pytest.mark.slow
def test_delete_waits_for_upgrade_and_can_be_repeated_after_timeout(
    shop: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    shop.add_instance()
    fake_statuses = iter(["upgrading"] * 3)
    real_status = shop._status
    monkeypatch.setattr(shop, "_status", lambda: next(fake_statuses, "") or real_status())
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.0)
    with monkeypatch.context() as patch:
        patch.setattr(cluster, "CREATE_SECONDS", 0.0)
        with pytest.raises(StillWaitingError, match=r"is being upgraded.* repeat this call"):
            shop.delete()
    assert len(shop.instances()) == 1
    shop.delete()
    assert f"Waiting: {shop.name} is being upgraded." in capsys.readouterr().out
    assert real_status() == ""


@pytest.mark.slow
def test_wait_for_status_prints_progress_and_hints_at_stopped_cluster(
    shop: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    shop.add_instance()
    shop.rds.stop_db_cluster(DBClusterIdentifier=shop.name)
    assert shop.wait_for_status("stopped") == "stopped"
    output = capsys.readouterr().out
    assert "Waiting until it's stopped ..." in output
    assert output.endswith(f"{shop.name} is stopped.\n")
    monkeypatch.setattr(cluster, "STATUS_SECONDS", 0.3)
    assert shop.wait_for_status("available") == "stopped"
    assert f"{shop.name} is stopped, and will stay that way until you start it" in capsys.readouterr().out


@pytest.mark.slow
def test_wait_for_metric_returns_new_value_and_all_since_given_time(shop: LabCluster) -> None:
    shop.add_instance()
    began = datetime.now(UTC)
    (before,) = shop.wait_for_metric("VolumeBytesUsed")[-1:]
    shop.query("CREATE TABLE sack AS SELECT repeat('x', 1000) FROM generate_series(1, 20000)")
    eventually(
        lambda: shop.wait_for_metric("VolumeBytesUsed")[-1] > before + 15e6,
        "VolumeBytesUsed includes the new table",
    )
    assert len(shop.wait_for_metric("VolumeBytesUsed", since=began)) >= 3


@pytest.mark.slow
@pytest.mark.parametrize("first", [HOME_REGION, OTHER_REGION], ids=["primary first", "secondary first"])
def test_deleting_last_cluster_deletes_global_database(embedded_region: LocalRegion, first: str) -> None:
    database = GlobalDatabase(embedded_region)
    database.add_secondary()
    clusters = {
        region: LabCluster(database.name, region, lambda: 0.1) for region in (HOME_REGION, OTHER_REGION)
    }
    for each in clusters.values():
        each.rds = database.rds(str(each.region))
        each.wait_until_available()
    clusters[first].delete()
    (remaining,) = [each for region, each in clusters.items() if region != first]
    remaining.wait_until_available()
    assert remaining.writer() != "nobody"
    remaining.delete()
    global_clusters = database.rds(HOME_REGION).describe_global_clusters()["GlobalClusters"]
    assert database.name not in [item["GlobalClusterIdentifier"] for item in global_clusters]
