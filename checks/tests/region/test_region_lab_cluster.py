"""`lab.cluster(NAME)`, which lessons use in place of tools of their own."""

from __future__ import annotations

from datetime import UTC, datetime

import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.course import waiting
from aurora_lab.course.scenarios import cluster
from aurora_lab.course.scenarios.cluster import LabCluster
from aurora_lab.course.waiting import StillWaitingError
from support import marks
from support.live.global_database import HOME_REGION, OTHER_REGION, GlobalDatabase
from support.live.region import LocalRegion, eventually


@pytest.fixture
def shop(embedded_region: LocalRegion, monkeypatch: pytest.MonkeyPatch) -> LabCluster:
    """A cluster without an instance yet, as a lesson's kernel sees it."""
    for name, value in embedded_region.environment().items():
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("PGUSER", "teacher")
    monkeypatch.setenv("PGDATABASE", "postgres")
    return LabCluster(embedded_region.create_cluster(instances=0), embedded_region.info.region, lambda: 0.1)


def test_from_its_first_instance_to_its_end(shop: LabCluster) -> None:
    first, second = f"{shop.name}-1", f"{shop.name}-2"
    assert shop.writer() == "nobody"
    shop.add()
    shop.add(second, "us-west-2b", size="db.r6g.large", tier=3)
    shop.settle()
    assert sorted(shop.instances()) == [first, second]
    made = shop.instances()[second]
    assert (made["AvailabilityZone"], made["DBInstanceClass"], made["PromotionTier"]) == (
        "us-west-2b",
        "db.r6g.large",
        3,
    )
    assert shop.writer() == first
    assert shop.ask("CREATE TABLE item (id int)") is None
    assert shop.ask("SELECT %s::int", 7) == [(7,)]
    with pytest.raises(psycopg.errors.UndefinedTable):
        shop.ask("TABLE nothing")
    shop.rds.failover_db_cluster(DBClusterIdentifier=shop.name)
    assert shop.ask("INSERT INTO item VALUES (1) RETURNING id") == [(1,)]
    shop.settle()
    assert shop.writer() == second
    shop.remove(first)
    assert list(shop.instances()) == [second]
    shop.delete()
    shop.delete()  # it is gone, and that is well
    with pytest.raises(ClientError, match="DBClusterNotFound"):
        shop.about()


@marks.experiments
def test_an_upgrade_is_waited_for_before_the_cluster_is_deleted(
    shop: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A cluster that's upgraded for so long gives the notebook back, and can be deleted later."""
    shop.add()
    status = iter(["upgrading"] * 3)
    asked = shop._status
    monkeypatch.setattr(shop, "_status", lambda: next(status, "") or asked())
    monkeypatch.setattr(waiting, "REPORT_AFTER_SECONDS", 0.0)
    with monkeypatch.context() as patch:
        patch.setattr(cluster, "CREATE_SECONDS", 0.0)
        with pytest.raises(StillWaitingError, match=r"is being upgraded.* run this again"):
            shop.delete()
    assert len(shop.instances()) == 1
    shop.delete()
    assert f"Waiting: {shop.name} is being upgraded." in capsys.readouterr().out
    assert asked() == ""


@marks.experiments
def test_it_says_what_it_waits_for(
    shop: LabCluster, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    shop.add()
    shop.rds.stop_db_cluster(DBClusterIdentifier=shop.name)
    assert shop.becomes("stopped") == "stopped"
    told = capsys.readouterr().out
    assert "Waiting until it's stopped ..." in told
    assert told.endswith(f"{shop.name} is stopped.\n")
    monkeypatch.setattr(cluster, "STATUS_SECONDS", 0.3)
    assert shop.becomes("available") == "stopped"
    assert f"{shop.name} is stopped, and stays so until you start it" in capsys.readouterr().out


@pytest.mark.ci("long scenes")
def test_the_next_value_of_a_metric_comes_with_those_since_a_moment(shop: LabCluster) -> None:
    shop.add()
    began = datetime.now(UTC)
    (before,) = shop.metric("VolumeBytesUsed")[-1:]
    shop.ask("CREATE TABLE sack AS SELECT repeat('x', 1000) FROM generate_series(1, 20000)")
    eventually(lambda: shop.metric("VolumeBytesUsed")[-1] > before + 15e6, "the table is seen")
    assert len(shop.metric("VolumeBytesUsed", since=began)) >= 3


@pytest.mark.ci("long scenes")
@pytest.mark.parametrize("first", [HOME_REGION, OTHER_REGION], ids=["writer first", "copy first"])
def test_a_global_database_goes_with_its_last_cluster(embedded_region: LocalRegion, first: str) -> None:
    two = GlobalDatabase(embedded_region)
    two.add_secondary()
    there = {region: LabCluster(two.name, region, lambda: 0.1) for region in (HOME_REGION, OTHER_REGION)}
    for each in there.values():
        each.rds = two.rds(str(each._region))
        each.settle()
    there[first].delete()
    (left,) = [each for region, each in there.items() if region != first]
    left.settle()
    assert left.writer() != "nobody"
    left.delete()
    found = two.rds(HOME_REGION).describe_global_clusters()["GlobalClusters"]
    assert two.name not in [item["GlobalClusterIdentifier"] for item in found]
