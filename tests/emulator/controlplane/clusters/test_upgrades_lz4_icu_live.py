"""LZ4 compression and ICU collations across restores and engine upgrades."""

import pytest

from support.live.region import LocalRegion, delete_cluster, unique_name
from support.live.upgrades import NEWEST_VERSION, UPGRADE_SECONDS, start_upgrade

COMPRESSION_SQL = "SELECT DISTINCT pg_column_compression(x), length(x) FROM long"

pytestmark = pytest.mark.slow


def test_lz4_data_is_readable_after_restore_and_major_upgrade(region: LocalRegion) -> None:
    group = region.create_parameter_group(default_toast_compression="lz4")
    name = region.create_cluster(1, DBClusterParameterGroupName=group)
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, "CREATE TABLE long AS SELECT repeat('x', 100000) AS x")
    assert region.query(host, COMPRESSION_SQL) == [("lz4", 100000)]
    copy = unique_name("r")
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy, SnapshotIdentifier=region.create_snapshot(name), Engine="aurora-postgresql"
    )
    assert region.query(region.finish_restore(copy), COMPRESSION_SQL) == [("lz4", 100000)]
    default = f"default.aurora-postgresql{NEWEST_VERSION.partition('.')[0]}"
    start_upgrade(
        region, name, NEWEST_VERSION, AllowMajorVersionUpgrade=True, DBClusterParameterGroupName=default
    )
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == NEWEST_VERSION
    assert region.query(host, COMPRESSION_SQL) == [("lz4", 100000)]
    for cluster in (name, copy):
        delete_cluster(region, cluster)


def test_cluster_with_icu_column_upgrades_only_to_version_with_icu(region: LocalRegion) -> None:
    name = region.create_cluster(1, EngineVersion="17.10")
    host = region.describe_cluster(name)["Endpoint"]
    region.query(host, 'CREATE TABLE person (name text COLLATE "und-x-icu" PRIMARY KEY)')
    start_upgrade(region, name, "17.11")
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe_cluster(name)["EngineVersion"] == "17.10"
    assert any(
        "person.name" in message and "17.11 has no ICU" in message for message in region.event_messages(name)
    )
    start_upgrade(region, name, NEWEST_VERSION, AllowMajorVersionUpgrade=True)
    region.wait_available(name, UPGRADE_SECONDS)
    region.query(host, "INSERT INTO person VALUES ('Ann')")
    assert region.query(host, "SELECT name, current_setting('server_version') FROM person") == [
        ("Ann", NEWEST_VERSION)
    ]
