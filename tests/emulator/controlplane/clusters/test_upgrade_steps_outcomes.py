"""How an upgrade ends, and which events it emits, with a fake in place of the engine's own part."""

import re
from types import SimpleNamespace

import pytest

from aurora_lab.emulator.controlplane.clusters import upgrade_steps
from aurora_lab.emulator.controlplane.engines.versions import InstalledVersion
from aurora_lab.emulator.dataplane.types import ClusterError
from support.fakes.health_checks import speed_up_health_checks
from support.fakes.planes import FakePlane
from support.fakes.runtime import FakeRuntime
from support.waiting import eventually

STARTED = "Database cluster upgrade is in progress."
CANNOT_UPGRADE = "Database cluster is in a state that cannot be upgraded."


class FakeUpgrade(upgrade_steps.EngineUpgrade):
    def has_upgraded_volume(self):
        return False

    def find_blockers(self, _cluster, _writer):
        return []

    def prepare_data_directory(self):
        directory = self.controller.plane.layout.folder / "next" / "data"
        directory.mkdir(parents=True)
        return directory

    def upgrade_volume(self, cluster, resource_id, _prepared_directory):
        self.stop_writer(cluster, resource_id)

    def adopt_upgraded_volume(self):
        """Do nothing, because a fake volume has no version."""


@pytest.fixture
def region(fake_region, tmp_path, monkeypatch):
    """It has the cluster `shop`, with two instances."""

    class UpgradablePlane(FakePlane):
        layout = SimpleNamespace(
            folder=tmp_path, upgraded=tmp_path / "upgraded", state_dir=lambda _name: tmp_path
        )

        def __init__(self):
            super().__init__()
            self.servers.runtime = FakeRuntime()
            self.servers.runtime.write = lambda file, text: file.write_text(text)

    template = fake_region.engines.default.template
    speed_up_health_checks(monkeypatch)
    monkeypatch.setattr(upgrade_steps, "EngineUpgrade", FakeUpgrade)
    fake_region.engines.get_or_install = lambda version: InstalledVersion(FakeRuntime(version), template)
    fake_region.cluster_plane_class = UpgradablePlane
    fake_region.create_cluster("shop", instances=2)
    return fake_region


def upgrade(region):
    """Upgrade `shop` to 18.6. Return its instances' versions and parameter groups, and its events since."""
    request = {"EngineVersion": "18.6", "AllowMajorVersionUpgrade": True, "ApplyImmediately": True}
    assert (
        region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **request)["DBCluster"]["Status"]
        == "upgrading"
    )
    eventually(lambda: len(upgrade_events(region)) >= 3, "the upgrade has ended")
    region.wait_for_status("shop")
    instances = region.rds("DescribeDBInstances")["DBInstances"]
    versions = {
        (item["EngineVersion"], item["DBParameterGroups"][0]["DBParameterGroupName"]) for item in instances
    }
    cluster = region.describe_cluster("shop")
    assert versions == {(cluster["EngineVersion"], cluster["DBClusterParameterGroup"])}
    return versions.pop(), upgrade_events(region)


def upgrade_events(region):
    return [
        text
        for text in region.event_messages("shop", "db-cluster")
        if re.search("upgrade|major version", text)
    ]


def precheck_log(folder):
    (file,) = folder.rglob("pg_upgrade_precheck.log.*")
    return file.read_text()


def test_major_upgrade_takes_a_snapshot_and_moves_to_the_new_default_groups(region, tmp_path):
    version, (started, shrunk, finished) = upgrade(region)
    assert version == ("18.6", "default.aurora-postgresql18")
    assert (started, finished) == (STARTED, "Database cluster engine major version has been upgraded.")
    assert "now 1970-01-01T00:00:00.001Z, because the backup starts over" in shrunk
    assert precheck_log(tmp_path) == "The cluster can be upgraded.\n"
    (snapshot,) = region.rds("DescribeDBClusterSnapshots", SnapshotType="manual")["DBClusterSnapshots"]
    assert re.fullmatch(
        r"preupgrade-shop-17-10-to-18-6-\d{4}(-\d\d){4}", snapshot["DBClusterSnapshotIdentifier"]
    )
    assert (snapshot["EngineVersion"], snapshot["Status"]) == ("17.10", "available")


@pytest.mark.parametrize(
    ("change", "version"), [({"ApplyImmediately": True}, "18.6"), ({"EngineVersion": "17.10"}, "17.10")]
)
def test_deferred_upgrade_is_gone_once_applied_or_canceled(region, change, version):
    def modify(**request):
        return region.rds("ModifyDBCluster", DBClusterIdentifier="shop", **request)["DBCluster"]

    modify(EngineVersion="18.6", AllowMajorVersionUpgrade=True)
    modify(**change)
    region.wait_for_status("shop")
    cluster = modify(ApplyImmediately=True)
    assert (cluster["Status"], cluster["EngineVersion"]) == ("available", version)


def test_failed_precheck_lists_its_reasons_and_stops_no_server(region, tmp_path, monkeypatch):
    monkeypatch.setattr(FakeUpgrade, "find_blockers", lambda *_: ["a is wrong", "b is wrong"])
    writer = region.server("shop-1")
    assert upgrade(region) == (
        ("17.10", "default.aurora-postgresql17"),
        [STARTED, CANNOT_UPGRADE, "The cluster was not upgraded, because a is wrong; b is wrong."],
    )
    assert precheck_log(tmp_path) == "a is wrong\nb is wrong\n"
    assert writer.is_running()


@pytest.mark.parametrize("is_writer_stopped", [True, False])
def test_failed_conversion_is_retried_only_while_the_writer_runs(region, monkeypatch, is_writer_stopped):
    def fail(self, cluster, resource_id, _directory):
        if is_writer_stopped:
            self.stop_writer(cluster, resource_id)
        raise ClusterError("the catalog is damaged")

    monkeypatch.setattr(FakeUpgrade, "upgrade_volume", fail)
    monkeypatch.setattr(upgrade_steps, "UPGRADE_RETRY_LIMIT_SECONDS", 3600 if is_writer_stopped else 0.01)
    version, events = upgrade(region)
    assert version == ("17.10", "default.aurora-postgresql17")
    assert events == [
        STARTED,
        CANNOT_UPGRADE,
        "The cluster was not upgraded, because the catalog is damaged.",
    ]
    assert region.server("shop-1") is not None
