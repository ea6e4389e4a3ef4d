"""LZ4 and ICU's collations, through the API: what a cluster has of them, it keeps in copies and upgrades."""

from __future__ import annotations

from support import further
from support.local_region import LocalRegion, delete_cluster, unique
from support.local_upgrades import NEWEST, UPGRADE_SECONDS, upgrade

COMPRESSED = "SELECT DISTINCT pg_column_compression(x), length(x) FROM long"

pytestmark = further.slow(
    "aurora_lab/emulator/controlplane/clusters/upgrades.py", "aurora_lab/emulator/dataplane/upgrading.py"
)


@further.upgrades
def test_lz4_stays_readable_in_a_restored_and_in_an_upgraded_cluster(region: LocalRegion) -> None:
    group = region.parameter_group(default_toast_compression="lz4")
    name = region.cluster(1, DBClusterParameterGroupName=group)
    host = region.describe(name)["Endpoint"]
    region.ask(host, "CREATE TABLE long AS SELECT repeat('x', 100000) AS x")
    assert region.ask(host, COMPRESSED) == [("lz4", 100000)]
    copy = unique("r")
    region.rds.restore_db_cluster_from_snapshot(
        DBClusterIdentifier=copy, SnapshotIdentifier=region.snapshot(name), Engine="aurora-postgresql"
    )
    assert region.ask(region.with_instance(copy), COMPRESSED) == [("lz4", 100000)]
    default = f"default.aurora-postgresql{NEWEST.partition('.')[0]}"
    upgrade(region, name, NEWEST, AllowMajorVersionUpgrade=True, DBClusterParameterGroupName=default)
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe(name)["EngineVersion"] == NEWEST
    assert region.ask(host, COMPRESSED) == [("lz4", 100000)]
    for each in (name, copy):
        delete_cluster(region, each)


def test_a_cluster_stays_with_the_version_that_can_sort_its_names(region: LocalRegion) -> None:
    name = region.cluster(1, EngineVersion="17.10")
    host = region.describe(name)["Endpoint"]
    region.ask(host, 'CREATE TABLE person (name text COLLATE "und-x-icu" PRIMARY KEY)')
    upgrade(region, name, "17.11")
    region.wait_available(name, UPGRADE_SECONDS)
    assert region.describe(name)["EngineVersion"] == "17.10"
    assert any("person.name" in message and "17.11 has none" in message for message in region.messages(name))
    upgrade(region, name, NEWEST, AllowMajorVersionUpgrade=True)
    region.wait_available(name, UPGRADE_SECONDS)
    region.ask(host, "INSERT INTO person VALUES ('Ann')")
    assert region.ask(host, "SELECT name, current_setting('server_version') FROM person") == [("Ann", NEWEST)]
