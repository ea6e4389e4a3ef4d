"""Undoes a drill's faults in the user's own region if the drill is killed, and so can't undo them itself.

The watchdog is a child process that reads a pipe from the drill. The drill stops it before closing that pipe, so it
sees the end of its input only if the drill has died.
"""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from aurora_lab.common.home import Home
from aurora_lab.emulator.client import client
from aurora_lab.testing.cluster import CLUSTER_CLASSES, Login, ProgramCluster
from aurora_lab.testing.drill.incidents import REPLICA_LAG_MS
from aurora_lab.testing.drill.recorder_factory import create_recorder
from aurora_lab.testing.drill.triggers import NODES_TO_PAUSE


@contextmanager
def restore_if_killed(cluster: ProgramCluster) -> Iterator[None]:
    lag = client.region_status(cluster.home)["replica_lag_ms"]
    arguments = [str(cluster.home.folder), cluster.engine, cluster.name, cluster.login.database, str(lag)]
    with subprocess.Popen(
        [sys.executable, "-P", "-m", __name__, *arguments],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    ) as watchdog:
        try:
            yield
        finally:
            watchdog.kill()


def restore(cluster: ProgramCluster, original_lag: int) -> None:
    """Undo each fault that an incident may have left, and remove the recorder."""
    if client.region_status(cluster.home)["replica_lag_ms"] == REPLICA_LAG_MS:
        client.call_lab_api(cluster.home, "replica-lag", {"milliseconds": original_lag})
    instances = cluster.status()["instances"]
    faults = [
        *(("az", zone) for zone in sorted({instance["az"] for instance in instances})),
        *(("storage-node", node) for node in NODES_TO_PAUSE),
        *(("instance", instance["id"]) for instance in instances),
        ("dns", cluster.name),
        ("downtime", cluster.name),
    ]
    for kind, name in faults:
        with suppress(client.RegionError):  # Aurora MySQL has no storage nodes
            cluster.inject_fault(kind, name, "undo")
    # Don't wait for a writer that is down: by then, the recorder may be the next drill's, which removes ours anyway.
    create_recorder(cluster).stop()


def main() -> None:
    folder, engine, name, database, lag = sys.argv[1:]
    sys.stdin.read()
    restore(CLUSTER_CLASSES[engine](Home(Path(folder)), name, Login("", "", database)), int(lag))


if __name__ == "__main__":
    main()
