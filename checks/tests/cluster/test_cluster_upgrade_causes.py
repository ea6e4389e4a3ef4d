"""When `pg_upgrade` stops: the cause that is named is the first one, and one that would never end is ended."""

from __future__ import annotations

import threading
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import upgrading
from aurora_lab.emulator.dataplane.upgrade_errors import OUTPUT_DIR, explain_upgrade_failure
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import ensure_binaries
from support.live.cluster import DataPlaneCluster, wait_until

CONNECTING = (
    'pg_restore: connecting to new database "{database}"\npg_restore: creating {made}\npg_restore: error: '
)
VIEW = 'could not execute query: ERROR:  column "wal_write" does not exist\nCommand was: CREATE VIEW …'


@pytest.mark.parametrize(
    "followed",
    [
        "could not execute query: server closed the connection unexpectedly\n\tThis probably means …",
        'connection to server on socket "/tmp/.s.PGSQL.1" failed: FATAL:  terminating connection due to administrator '
        "command",
        'connection to server on socket "/tmp/.s.PGSQL.1" failed: FATAL:  the database system is shutting down',
    ],
)
def test_a_database_that_lost_its_server_is_not_the_cause(tmp_path: Path, followed: str) -> None:
    logs = tmp_path / OUTPUT_DIR / "now" / "log"
    logs.mkdir(parents=True)
    (logs / "pg_upgrade_dump_1.log").write_text(
        CONNECTING.format(database="rdsadmin", made="ACL x") + followed
    )
    assert "rdsadmin" in explain_upgrade_failure(tmp_path), "better than nothing"
    (logs / "pg_upgrade_dump_2.log").write_text(
        CONNECTING.format(database="shop", made='VIEW "written"') + VIEW
    )
    assert explain_upgrade_failure(tmp_path).startswith(
        "the new version does not take the VIEW written in the database shop: column"
    )


def test_a_server_that_hangs_meanwhile_does_not_close_the_cluster(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    newer, servers = EmbeddedRuntime(ensure_binaries("18")), cluster.plane.servers
    prepared = upgrading.create_target_data_dir(servers, newer)
    cluster.plane.stop(cluster.one.resource_id)
    data = servers.layout.data_dir(cluster.one.name)

    def hang() -> None:
        processes.freeze(
            wait_until(lambda: processes.find_postmaster(data), "pg_upgrade has started the old server")
        )

    hanging = threading.Thread(target=hang)
    hanging.start()
    with pytest.raises(upgrading.UpgradeError):
        upgrading.run_pg_upgrade(servers, newer, prepared, cluster.one.name, cluster.folder / "said")
    hanging.join()
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM kept") == 100
