"""Opening a volume that an older release created: its data is kept, and its built-in functions are updated."""

from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate, system_objects_version
from aurora_lab.emulator.dataplane.types import ClusterError, RestoreSource
from support.live.cluster import DATABASE, MASTER, ClusterFactory, DataPlaneCluster, wait_until

pytestmark = pytest.mark.extended

FUNCTIONS_SQL = "SELECT proname FROM pg_proc WHERE proname LIKE 'aurora\\_%' ORDER BY 1"


class OlderTemplate(PostgreSqlTemplate):
    """An older release's template, which has another name and another password than the current one."""

    def _folder_name(self) -> str:
        return "17.0-0123456789ab"


@pytest.fixture(scope="module")
def templates(embedded_cluster_factory: ClusterFactory) -> Path:
    return embedded_cluster_factory.folder / "templates-of-two-releases"


@pytest.fixture
def old_cluster(embedded_cluster_factory: ClusterFactory, templates: Path) -> Iterator[DataPlaneCluster]:
    """A cluster that uses an older release's template, and has no volume yet."""
    factory = embedded_cluster_factory
    template = OlderTemplate(factory.runtime, templates)
    with ClusterFactory(factory.runtime, factory.folder, template, factory.tls).cluster() as cluster:
        yield cluster


def reopen_with_current_release(cluster: DataPlaneCluster) -> DataPlaneCluster:
    cluster.template = PostgreSqlTemplate(cluster.runtime, cluster.template.folder)
    cluster.plane = cluster.new_plane()
    return cluster


def test_old_volume_without_instances_starts_writer_and_reader(old_cluster: DataPlaneCluster) -> None:
    old_cluster.plane.create_volume(MASTER, DATABASE)
    cluster = reopen_with_current_release(old_cluster)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT current_user") == MASTER.username
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")


def test_old_snapshot_taken_before_first_instance_can_be_restored(old_cluster: DataPlaneCluster) -> None:
    old_cluster.plane.create_volume(MASTER, DATABASE)
    image = old_cluster.folder.with_name(f"{old_cluster.folder.name}-image")
    old_cluster.plane.export_image(image)
    cluster = reopen_with_current_release(old_cluster)
    restored = DataPlaneCluster(
        cluster.runtime, cluster.folder.with_name("restored"), cluster.template, cluster.tls
    )
    restored.password = cluster.password
    restored.plane = restored.new_plane()
    try:
        restored.plane.restore_volume(RestoreSource(image, None), MASTER, DATABASE)
        restored.plane.start_writer(restored.one)
        assert restored.query_value(restored.one, "SELECT current_user") == MASTER.username
    finally:
        restored.plane.delete()
        cluster.runtime.remove_tree(image)


def install_outdated_functions(cluster: DataPlaneCluster, *databases: str) -> None:
    """Simulate an older release: change some functions' bodies, parameters or results, drop one, and add one."""
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        admin.execute("COMMENT ON DATABASE rdsadmin IS NULL")
        admin.execute("DROP ROLE rds_reserved")
    for database in databases:
        with cluster.plane.connect(cluster.one.resource_id, dbname=database) as connection:
            connection.execute(
                """
                SET allow_system_table_mods = on;
                CREATE OR REPLACE FUNCTION pg_catalog.aurora_version() RETURNS text LANGUAGE sql AS $$ SELECT 'old' $$;
                DROP FUNCTION pg_catalog.aurora_db_instance_identifier();
                DROP FUNCTION pg_catalog.aurora_ccm_status();
                CREATE FUNCTION pg_catalog.aurora_ccm_status(OUT sent int) LANGUAGE sql AS $$ SELECT 7 $$;
                DROP FUNCTION pg_catalog.aurora_inject_crash(text);
                CREATE FUNCTION pg_catalog.aurora_inject_crash(kind text) RETURNS int LANGUAGE sql AS $$ SELECT 1 $$;
                CREATE FUNCTION pg_catalog.aurora_gone() RETURNS int LANGUAGE sql AS $$ SELECT 1 $$;
                DROP FUNCTION pg_catalog.pg_ls_waldir();
                ALTER FUNCTION pg_catalog.pg_ls_waldir_builtin() RENAME TO pg_ls_waldir;
                """
            )


def test_writer_start_updates_aurora_functions_in_every_database(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    functions = cluster.query(cluster.one, FUNCTIONS_SQL)
    cluster.query(cluster.one, "CREATE DATABASE another")
    install_outdated_functions(cluster, "another", DATABASE, "postgres", "rdsadmin")
    cluster.query(
        cluster.one, "CREATE VIEW learners AS SELECT sent, aurora_version() FROM aurora_ccm_status()"
    )
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    for database in ("another", "postgres"):
        assert cluster.query(cluster.one, FUNCTIONS_SQL, dbname=database) == functions
        with pytest.raises(psycopg.errors.FeatureNotSupported):
            cluster.query(cluster.one, "SELECT * FROM pg_ls_waldir()", dbname=database)
    cluster.query(cluster.one, "CREATE DATABASE later TEMPLATE template0")
    assert cluster.query(cluster.one, FUNCTIONS_SQL, dbname="later") == functions
    # A view keeps its old function if the signature has changed. If only the body has, it gets the new body.
    assert cluster.query(cluster.one, "SELECT sent, aurora_version <> 'old' FROM learners") == [(7, True)]
    assert len(cluster.query(cluster.one, "SELECT * FROM aurora_ccm_status()")[0]) == 7
    assert (
        cluster.query_value(cluster.one, "SELECT count(*) FROM pg_roles WHERE rolname = 'rds_reserved'") == 1
    )
    cluster.plane.start_reader(cluster.two, cluster.one)
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT aurora_db_instance_identifier()") == "two",
        "the reader has the new functions",
    )


def test_update_adds_no_aurora_functions_to_rds_instance(cluster: DataPlaneCluster) -> None:
    plane = RdsInstancePlane(
        cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
    )
    cluster.plane = plane
    plane.create_volume(MASTER, DATABASE)
    plane.start_writer(cluster.one)
    plane.drop_aurora_functions(cluster.one.resource_id)
    with plane.connect(cluster.one.resource_id) as admin:
        admin.execute("COMMENT ON DATABASE rdsadmin IS NULL")
    plane.stop(cluster.one.resource_id)
    plane.start_writer(cluster.one)
    for database in (DATABASE, "postgres"):
        assert cluster.query(cluster.one, FUNCTIONS_SQL, dbname=database) == []
        assert cluster.query(cluster.one, "SELECT * FROM pg_ls_waldir()", dbname=database)
        assert cluster.query(cluster.one, "SELECT * FROM pg_stat_wal_receiver", dbname=database) == []
    ((version,),) = cluster.query(
        cluster.one,
        "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'rdsadmin'",
    )
    assert version == system_objects_version()


def test_data_dir_of_other_major_version_fails_with_required_version(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.plane.stop(cluster.one.resource_id)
    version_file = cluster.plane.layout.data_dir(cluster.one.name) / "PG_VERSION"
    original = version_file.read_text()
    version_file.write_text("14\n")
    with pytest.raises(ClusterError, match=r"The data directory is from PostgreSQL 14, .*AURORA_LAB_PG_BIN"):
        cluster.plane.start_writer(cluster.one)
    version_file.write_text(original)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT 1") == 1


def test_cluster_with_world_readable_files_starts_and_protects_tls_key(cluster: DataPlaneCluster) -> None:
    """Some drives and archives don't preserve file permissions."""
    cluster.start(readers=1)
    for instance in (cluster.one, cluster.two):
        cluster.plane.stop(instance.resource_id)
    for path in (cluster.folder, *cluster.folder.rglob("*")):
        path.chmod(0o755 if path.is_dir() else 0o644)
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.plane.layout.key.stat().st_mode & 0o077 == 0
