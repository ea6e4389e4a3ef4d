"""Tests that restores and clones also create a writer. Only real servers have backups."""

from datetime import UTC, timedelta, timezone

import pytest

from support.console_client import ConsoleClient, open_app
from support.live.region import LocalRegion
from support.waiting import eventually

pytestmark = pytest.mark.extended


@pytest.fixture
def console(region: LocalRegion) -> ConsoleClient:
    return ConsoleClient(open_app(region.info))


def assert_restored(region: LocalRegion, cluster: str, writer: str) -> None:
    region.wait_available(cluster)
    assert region.writer_id(cluster) == writer
    assert region.query(region.describe_cluster(cluster)["Endpoint"], "SELECT * FROM notes") == [("kept",)]


@pytest.fixture
def source(region: LocalRegion) -> str:
    name = region.create_cluster()
    with region.connect(region.describe_cluster(name)["Endpoint"]) as connection:
        connection.execute("CREATE TABLE notes AS SELECT 'kept'")
    return name


def test_clone_and_snapshot_restore_name_the_cluster_after_the_instance(
    console: ConsoleClient, region: LocalRegion, source: str
) -> None:
    console.act(f"create-clone?cluster={source}", {"DB instance identifier": "twin"})
    assert_restored(region, "twin-cluster", "twin")

    snapshots = console.act(f"take-snapshot?cluster={source}", {"Snapshot name": "console-test"}).next_page()
    region.rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier="console-test")
    snapshots.follow("Restore snapshot console-test").submit({"DB instance identifier": "back"})
    assert_restored(region, "back-cluster", "back")
    snapshots.follow("Delete console-test").submit()
    eventually(lambda: "console-test" not in console.get("snapshots").text(), "the snapshot is gone")


def test_restore_time_is_entered_in_the_browsers_zone_and_sent_in_utc(
    console: ConsoleClient, region: LocalRegion, source: str
) -> None:
    ((now,),) = region.query(
        region.describe_cluster(source)["Endpoint"], "SELECT date_trunc('second', now())"
    )
    time = now.astimezone(UTC) + timedelta(seconds=1)
    eventually(
        lambda: region.describe_cluster(source)["LatestRestorableTime"] >= time, "the time is restorable"
    )
    page = console.get(f"actions/restore-to-point-in-time?cluster={source}").fill(
        {"Custom date and time": True}
    )
    page.soup.select("input[type=hidden][name=time]")[0]["value"] = "+09:00"
    local = f"{time.astimezone(timezone(timedelta(hours=9))):%Y-%m-%dT%H:%M:%S}"
    result = page.submit({"Date and time": local, "DB cluster identifier": "earlier"})
    assert f"--restore-to-time {time.isoformat()}" in result.code()
    assert_restored(region, "earlier", "earlier-instance-1")
