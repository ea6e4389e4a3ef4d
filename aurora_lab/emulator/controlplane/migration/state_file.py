"""Converts a Region's state file from version 1, in one transaction and after a backup.

Only the region's process does this, while it holds the home's lock. So a kill at any point leaves version 1, and the
next start begins again.
"""

from contextlib import closing
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.emulator.controlplane.savepoints.storage import LessonStorage
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.startup_notices import add_startup_notice
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Kind, Store
from aurora_lab.emulator.controlplane.strict_mode import STRICT_MODE_ADVICE, overrides_sql_mode
from aurora_lab.emulator.dataplane.layout import ClusterLayout
from aurora_lab.emulator.runtime.mysql.versions import STRICT_VERSION

SCRIPT = Path(__file__).with_name("version_2.sql").read_text(encoding="utf-8")
BACKUP_FILE = "region.v1.sqlite3"


def migrate_state(region: RegionState) -> None:
    """Raise OSError or sqlite3.Error, and leave version 1."""
    store, home = region.store, region.home
    write_atomically(home.folder / BACKUP_FILE, store.serialize(), mode=0o600, fsync=True)
    for folder in home.data.glob("savepoints/[0-9][0-9]"):
        _drop_outdated_savepoints(LessonStorage(home.data, folder.name))
    with store.transaction():
        store.run_script(SCRIPT)
        for cluster in store.all(CLUSTER):
            # The write adds the settings that the cluster's entry in the billing ledger lacks.
            store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
            _report_lost_strict_mode(region, cluster)


def _drop_outdated_savepoints(lesson: LessonStorage) -> None:
    """A rollback would bring back their documents. Savepoints are a cache, so they aren't converted."""
    for identifier in lesson.list_ids():
        savepoint, copy = lesson.read(identifier), lesson.read_copy(identifier)
        resources = (savepoint and savepoint.resources) or (copy and copy.resources) or []
        with closing(Store(Path(":memory:"))) as scratch:
            for item in resources:
                scratch.put(Kind(item.kind), item.key, item.document)
            scratch.run_script(SCRIPT)
            if any(scratch.get(Kind(item.kind), item.key) != item.document for item in resources):
                lesson.keep_only(())


def _report_lost_strict_mode(region: RegionState, cluster: Cluster) -> None:
    """361d4cf6 ran every version of Aurora MySQL in strict mode.

    The next release added the table `rds_configuration`, and marked each volume that had it or whose user was told.
    """
    name = cluster["DBClusterIdentifier"]
    layout = ClusterLayout(
        region.runtime, region.home.data / "clusters" / cluster["DbClusterResourceId"].lower()
    )
    if (
        cluster["Engine"] == "aurora-mysql"
        and cluster["EngineVersion"] != STRICT_VERSION
        and not (layout.volume / "lenient").exists()
        and (bootstrap := layout.bootstrap_record())
        and not (bootstrap.template / "mysql/rds_configuration.ibd").exists()
        and not overrides_sql_mode(region, cluster)
    ):
        message = (
            f"The DB cluster {name}, and any that is restored from its backups, no longer uses strict SQL mode: "
            f"{STRICT_MODE_ADVICE}"
        )
        add_startup_notice(region.home, message)
        region.add_event("db-cluster", name, ["notification"], message)
