"""Tests of today's region on the homes of earlier releases. `fill_home.py` shows their contents."""

import contextlib
from collections.abc import Iterator
from pathlib import Path

import botocore.configloader
import psycopg
import pytest

from aurora_lab.common.home import DUMMY_KEY
from aurora_lab.emulator.client.launchers import AWS_CLI_PLUGIN, configure_shell_clients
from aurora_lab.emulator.runtime.binaries import BIN_VARIABLE
from aurora_lab.emulator.runtime.versions import ensure_binaries
from support.commands import run_command
from support.live.region import LocalRegion, eventually
from support.releases.commits import OLDEST_RELEASE, open_release_home, releases_with

pytestmark = [pytest.mark.extended, pytest.mark.user, pytest.mark.timeout(1800)]


NEWER_MAJOR = "18"
"""A PostgreSQL version that a later release may use by default."""
WITH_NEWER_MAJOR = pytest.param((OLDEST_RELEASE, NEWER_MAJOR), marks=pytest.mark.slow)


@pytest.fixture(scope="module", params=[*releases_with(), WITH_NEWER_MAJOR], ids=str)
def region(request: pytest.FixtureRequest) -> Iterator[LocalRegion]:
    """Today's region on a release's home, optionally with another default PostgreSQL."""
    release, default = request.param if isinstance(request.param, tuple) else (request.param, None)
    with pytest.MonkeyPatch.context() as patch:
        if default is not None:
            patch.setenv(BIN_VARIABLE, str(_standalone_bin_folder(default)))
        with open_release_home(release) as opened:
            endpoint = opened.describe_cluster("full")["Endpoint"]
            eventually(
                lambda: not opened.connection_error(endpoint), "the cluster `full` accepts connections", 60.0
            )
            yield opened


def _standalone_bin_folder(version: str) -> Path:
    """Return the folder of a version's programs. Skip the test if they lack system libraries."""
    binaries = ensure_binaries(version)
    command, environment = [binaries.path("postgres"), "--version"], {"PATH": "/usr/bin:/bin"}
    result = run_command(command, env=environment, timeout=20)
    if result.returncode:
        pytest.skip(f"PostgreSQL {version} does not run by itself here: {result.stderr.strip()}")
    return binaries.folder


def test_old_cluster_keeps_data_settings_and_custom_endpoint(region: LocalRegion) -> None:
    region.wait_available("full")
    cluster = region.describe_cluster("full")
    assert region.query(cluster["Endpoint"], "SELECT count(*) FROM item", dbname="shop") == [(900,)]
    assert cluster["DBClusterParameterGroup"] == "own"
    assert region.query(cluster["Endpoint"], "SHOW log_min_duration_statement") == [("500ms",)]
    assert cluster["DeletionProtection"]
    assert cluster["TagList"] == [{"Key": "team", "Value": "Zoë"}]
    (reports,) = cluster["CustomEndpoints"]
    sql = "SELECT aurora_db_instance_identifier(), count(*) FROM item"

    def reader_responds() -> bool:
        """After a start, a reader joins its endpoints only once it accepts connections."""
        with contextlib.suppress(psycopg.OperationalError):
            return region.query(reports, sql, dbname="shop") == [("full-2", 900)]
        return False

    eventually(reader_responds, "the custom endpoint resolves to its reader")


def test_old_cluster_gets_aurora_functions_added_since_its_release(region: LocalRegion) -> None:
    region.wait_available("full")
    endpoint = region.describe_cluster("full")["Endpoint"]
    function_exists = "SELECT 1 FROM pg_proc WHERE proname = 'aurora_show_volume_status'"
    eventually(
        lambda: region.query(endpoint, function_exists, dbname="shop"),
        "the writer has the new Aurora function",
    )
    sql = "SELECT nodes FROM aurora_show_volume_status(), aurora_stat_database() WHERE datname = 'shop'"
    assert region.query(endpoint, sql, dbname="shop") == [(6,)]
    eventually(
        lambda: region.query(
            endpoint, "SELECT 1 FROM pg_proc WHERE proname = 'lab_refuse_on_aurora'", dbname="shop"
        ),
        "the writer has Aurora's refusals",
    )
    with pytest.raises(psycopg.errors.FeatureNotSupported):
        region.query(endpoint, "SELECT * FROM pg_stat_wal_receiver", dbname="shop")
    region.query(endpoint, "SELECT aurora_inject_disk_failure(100, 0, false, 1)", dbname="shop")
    assert "A query has injected a failure into storage node a1: 100 % for 1 s." in region.event_messages(
        "full"
    )


def test_aws_config_of_old_home_has_current_plugin_and_dummy_key(region: LocalRegion) -> None:
    configure_shell_clients(region.home, region.info, {})
    settings = botocore.configloader.load_config(region.home.environment(region.info)["AWS_CONFIG_FILE"])
    assert settings["plugins"] == {"aurora_lab": AWS_CLI_PLUGIN}
    assert settings["profiles"]["default"]["aws_access_key_id"] == DUMMY_KEY


def test_old_snapshot_is_restored_with_all_rows(region: LocalRegion) -> None:
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier="restored", SnapshotIdentifier="before", Engine="aurora-postgresql"
    )
    region.add_instance("restored", "restored-1")
    host = region.describe_cluster("restored")["Endpoint"]
    assert region.query(host, "SELECT count(*) FROM item", dbname="shop") == [(1000,)]


def test_old_cluster_without_instances_accepts_first_instance(region: LocalRegion) -> None:
    region.add_instance("empty", "empty-1")
    assert region.query(region.describe_cluster("empty")["Endpoint"], "SELECT current_user") == [("teacher",)]


def test_old_rds_instance_accepts_connections(region: LocalRegion) -> None:
    def accepts_connections() -> bool:
        (single,) = region.rds.describe_db_instances(DBInstanceIdentifier="single")["DBInstances"]
        return not region.connection_error(single["Endpoint"]["Address"])

    eventually(accepts_connections, "the RDS instance answers")


@pytest.mark.slow
def test_old_cluster_keeps_version_17_and_its_snapshot_can_be_upgraded_to_18(region: LocalRegion) -> None:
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
    sql = "SELECT count(*), current_setting('server_version_num')::int / 10000 FROM item"
    assert region.query(host, sql, dbname="shop") == [(1000, 18)]
