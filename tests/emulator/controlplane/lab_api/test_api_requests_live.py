"""Tests the lab API of a real region: validation, authorization, replica lag and AZ faults."""

from dataclasses import replace

import pytest

from aurora_lab.common.home import Home, derive_undo_key
from aurora_lab.course.region_view import RegionView
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.client import RegionError
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = [pytest.mark.extended, pytest.mark.user]


def test_invalid_clock_scale_is_rejected(region: LocalRegion) -> None:
    for scale in (0, -1, 1001, "fast", None):
        with pytest.raises(RegionError, match="scale"):
            client.call_lab_api(region.home, "scale", {"scale": scale})
    assert client.call_lab_api(region.home, "scale", {"scale": 10})["scale"] == 10


def test_invalid_replica_lag_is_rejected(region: LocalRegion) -> None:
    for lag in (-1, 60_001, 1.5, "long", True, None):
        with pytest.raises(RegionError, match="whole number of milliseconds"):
            client.call_lab_api(region.home, "replica-lag", {"milliseconds": lag})


@pytest.mark.slow
def test_replica_lag_setting_survives_region_restart() -> None:
    with start_local_region() as region:
        name = region.create_cluster(instances=2)
        reader, query = region.describe_cluster(name)["ReaderEndpoint"], "SHOW recovery_min_apply_delay"
        eventually(lambda: region.query(reader, query) == [("20ms",)], "the reader has the default lag")
        client.call_lab_api(region.home, "replica-lag", {"milliseconds": 700})
        eventually(lambda: region.query(reader, query) == [("700ms",)], "the reader applies the new lag")
        client.stop_region(region.home)
        region.start()
        region.wait_available(name)
        assert client.region_status(region.home)["replica_lag_ms"] == 700
        eventually(lambda: region.query(reader, query) == [("700ms",)], "the lag survives the restart")


def test_call_with_wrong_token_is_rejected(region: LocalRegion) -> None:
    home = Home(region.home.folder)
    info = region.info
    stranger = type(info)(**{**{name: getattr(info, name) for name in info.__slots__}, "token": "guess"})
    home.info = lambda: stranger  # type: ignore[method-assign]
    with pytest.raises(RegionError, match="token"):
        client.call_lab_api(home, "stop", {})
    assert client.find_running_region(region.home) is not None


def test_fault_key_permits_fault_injection_only(region: LocalRegion) -> None:
    home = Home(region.home.folder)
    guest = replace(region.info, token="")
    home.info = lambda: guest  # type: ignore[method-assign]
    fault = {"kind": "az", "name": "us-west-2c"}
    try:
        assert client.call_lab_api(home, "fault", {**fault, "action": "kill"}) == {**fault, "action": "kill"}
    finally:
        assert client.call_lab_api(home, "fault", {**fault, "action": "undo"}) == {**fault, "action": "undo"}
    for name in ("stop", "scale", "sql", "savepoints"):
        with pytest.raises(RegionError, match="token"):
            client.call_lab_api(home, name, {})
    home.info = lambda: replace(guest, fault_key=derive_undo_key(region.info.token))  # type: ignore[method-assign]
    assert client.call_lab_api(home, "savepoints", {"action": "progress", "lesson": "90"}) == {"bytes": 0}
    for name in ("stop", "scale", "sql"):
        with pytest.raises(RegionError, match="token"):
            client.call_lab_api(home, name, {})
    home.info = lambda: replace(guest, fault_key="guess")  # type: ignore[method-assign]
    with pytest.raises(RegionError, match="token"):
        client.call_lab_api(home, "fault", {**fault, "action": "kill"})


@pytest.mark.slow
def test_az_faults_succeed_while_clusters_are_being_deleted(region: LocalRegion) -> None:
    rds = region.rds
    folders = region.home.data / "clusters"
    # A DSQL cluster that other tests share may still exist, so expect its folder to remain.
    others = set(folders.glob("dsql-*"))
    names = [region.create_cluster(instances=0) for _ in range(3)]
    for name in names:
        region.add_instance(name, f"{name}-1", wait=False)
    for name in names:
        region.wait_available(name)
        rds.delete_db_instance(DBInstanceIdentifier=f"{name}-1")
        rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)
    fault = {"kind": "az", "name": "us-west-2b"}

    def inject_faults_and_check_deleted() -> bool:
        """Every call must succeed, however far the deletions have got."""
        for action in ("kill", "undo", "pause", "undo"):
            client.call_lab_api(region.home, "fault", {**fault, "action": action})
        return not rds.describe_db_clusters()["DBClusters"]

    eventually(inject_faults_and_check_deleted, "the clusters are deleted")
    eventually(lambda: set(folders.iterdir()) == others, "the clusters' folders are deleted")


def test_master_password_is_compared_without_an_instance(region: LocalRegion) -> None:
    view, name = RegionView.from_home(region.home), region.create_cluster(0)
    assert not view.has_master_password(name, "changed-1234")
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name, MasterUserPassword="changed-1234", ApplyImmediately=True
    )
    assert view.has_master_password(name, "changed-1234")
    with pytest.raises(RegionError, match="There is no cluster 'nobody'"):
        client.call_lab_api(region.home, "master-password", {"cluster": "nobody"})
