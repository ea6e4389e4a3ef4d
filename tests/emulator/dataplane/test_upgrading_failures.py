"""A `pg_upgrade` that hangs fails, and leaves the cluster usable."""

import threading

import pytest

from aurora_lab.emulator.dataplane import upgrading
from aurora_lab.emulator.runtime import processes
from aurora_lab.emulator.runtime.embedded import EmbeddedRuntime
from aurora_lab.emulator.runtime.versions import ensure_binaries
from support.live.cluster import DataPlaneCluster, wait_until


@pytest.mark.extended
def test_upgrade_fails_and_keeps_data_when_old_server_hangs(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 100) AS n")
    newer, servers = EmbeddedRuntime(ensure_binaries("18")), cluster.plane.servers
    prepared = upgrading.create_target_data_dir(servers, newer)
    cluster.plane.stop(cluster.one.resource_id)
    data = servers.layout.data_dir(cluster.one.name)

    def freeze_old_server() -> None:
        processes.freeze(
            wait_until(lambda: processes.find_postmaster(data), "pg_upgrade has started the old server")
        )

    thread = threading.Thread(target=freeze_old_server)
    thread.start()
    with pytest.raises(upgrading.UpgradeError):
        upgrading.run_pg_upgrade(servers, newer, prepared, cluster.one.name, cluster.folder / "said")
    thread.join()
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM kept") == 100
