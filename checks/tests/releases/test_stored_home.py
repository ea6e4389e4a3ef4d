"""The home of a region that an older release made opens whole: see `fill_home.py` for what is in it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path

import botocore.configloader
import psycopg
import pytest

from aurora_lab.emulator.client.launchers import AWS_CLI_PLUGIN, configure_shell_clients
from aurora_lab.emulator.controlplane.home import DUMMY_KEY
from aurora_lab.emulator.runtime.binaries import BIN_VARIABLE
from aurora_lab.emulator.runtime.versions import ensure_binaries
from support.commands import run_command
from support.live.region import LocalRegion, eventually
from support.releases.commits import RELEASES, home_marks, open_release_home

pytestmark = home_marks()


LATER = "18"
"""What a later release may run by default."""
WITH_LATER = [
    pytest.param((release, LATER), marks=pytest.mark.ci("homes with a later PostgreSQL"))
    for release in RELEASES
]


@pytest.fixture(scope="module", params=[*RELEASES, *WITH_LATER], ids=str)
def region(request: pytest.FixtureRequest) -> Iterator[LocalRegion]:
    """Today's region on the home that a release has left, also with another PostgreSQL by default."""
    release, default = request.param if isinstance(request.param, tuple) else (request.param, None)
    with pytest.MonkeyPatch.context() as patch:
        if default is not None:
            patch.setenv(BIN_VARIABLE, str(_by_itself(default)))
        with open_release_home(release) as found:
            endpoint = found.describe_cluster("full")["Endpoint"]
            eventually(lambda: not found.connection_error(endpoint), "its cluster has started, too", 60.0)
            yield found


def _by_itself(version: str) -> Path:
    """The programs of a version, as a user would name them. Skipped where they lack libraries of the system's."""
    found = ensure_binaries(version)
    command, bare = [found.path("postgres"), "--version"], {"PATH": "/usr/bin:/bin"}
    said = run_command(command, env=bare, timeout=20)
    if said.returncode:
        pytest.skip(f"PostgreSQL {version} does not run by itself here: {said.stderr.strip()}")
    return found.folder


def test_a_cluster_goes_on_with_its_data_and_settings(region: LocalRegion) -> None:
    region.wait_available("full")
    cluster = region.describe_cluster("full")
    assert region.query(cluster["Endpoint"], "SELECT count(*) FROM item", dbname="shop") == [(900,)]
    assert cluster["DBClusterParameterGroup"] == "own"
    assert region.query(cluster["Endpoint"], "SHOW log_min_duration_statement") == [("500ms",)]
    assert cluster["DeletionProtection"]
    assert cluster["TagList"] == [{"Key": "team", "Value": "Zoë"}]
    (reports,) = cluster["CustomEndpoints"]
    ask = "SELECT aurora_db_instance_identifier(), count(*) FROM item"

    def answers() -> bool:
        """A reader of a region that has just started joins its endpoints when it answers."""
        with contextlib.suppress(psycopg.OperationalError):
            return region.query(reports, ask, dbname="shop") == [("full-2", 900)]
        return False

    eventually(answers, "the custom endpoint leads to its reader")


def test_a_cluster_gets_the_functions_that_came_later(region: LocalRegion) -> None:
    region.wait_available("full")
    endpoint = region.describe_cluster("full")["Endpoint"]
    there = "SELECT 1 FROM pg_proc WHERE proname = 'aurora_show_volume_status'"
    eventually(lambda: region.query(endpoint, there, dbname="shop"), "its writer has been brought up to date")
    asked = "SELECT nodes FROM aurora_show_volume_status(), aurora_stat_database() WHERE datname = 'shop'"
    assert region.query(endpoint, asked, dbname="shop") == [(6,)]
    region.query(endpoint, "SELECT aurora_inject_disk_failure(100, 0, false, 1)", dbname="shop")
    assert "A query has injected a failure into storage node a1: 100 % for 1 s." in region.event_messages(
        "full"
    )


def test_aws_clients_read_the_settings_that_it_has_left(region: LocalRegion) -> None:
    configure_shell_clients(region.home, region.info, {})
    settings = botocore.configloader.load_config(region.home.environment(region.info)["AWS_CONFIG_FILE"])
    assert settings["plugins"] == {"aurora_lab": AWS_CLI_PLUGIN}
    assert settings["profiles"]["default"]["aws_access_key_id"] == DUMMY_KEY


def test_a_snapshot_is_restored_as_it_was(region: LocalRegion) -> None:
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="restored", SnapshotIdentifier="before", Engine="aurora-postgresql"
    )
    region.add_instance("restored", "restored-1")
    host = region.describe_cluster("restored")["Endpoint"]
    assert region.query(host, "SELECT count(*) FROM item", dbname="shop") == [(1000,)]


def test_a_cluster_without_an_instance_takes_its_first_one(region: LocalRegion) -> None:
    region.add_instance("empty", "empty-1")
    assert region.query(region.describe_cluster("empty")["Endpoint"], "SELECT current_user") == [("teacher",)]


def test_an_rds_instance_goes_on(region: LocalRegion) -> None:
    def answers() -> bool:
        (single,) = region.rds.describe_db_instances(DBInstanceIdentifier="single")["DBInstances"]
        return not region.connection_error(single["Endpoint"]["Address"])

    eventually(answers, "the RDS instance answers")


def test_its_clusters_keep_their_version_until_somebody_upgrades_them(region: LocalRegion) -> None:
    (default,) = region.rds.describe_db_engine_versions(Engine="aurora-postgresql", DefaultOnly=True)[
        "DBEngineVersions"
    ]
    full = region.describe_cluster("full")
    assert full["EngineVersion"].startswith("17.")
    assert region.query(full["Endpoint"], "SHOW server_version") == [(full["EngineVersion"],)]
    name = f"upgraded-{default['MajorEngineVersion']}"
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=name, SnapshotIdentifier="before", Engine="aurora-postgresql"
    )
    region.add_instance(name, f"{name}-1")
    region.rds.modify_db_cluster(
        DBClusterIdentifier=name, EngineVersion="18", AllowMajorVersionUpgrade=True, ApplyImmediately=True
    )
    region.wait_available(name, 180.0)
    events = region.rds.describe_events(SourceIdentifier=name, SourceType="db-cluster", Duration=60)["Events"]
    assert region.describe_cluster(name)["EngineVersion"].startswith("18."), [
        event["Message"] for event in events
    ]
    host = region.describe_cluster(name)["Endpoint"]
    asked = "SELECT count(*), current_setting('server_version_num')::int / 10000 FROM item"
    assert region.query(host, asked, dbname="shop") == [(1000, 18)]
