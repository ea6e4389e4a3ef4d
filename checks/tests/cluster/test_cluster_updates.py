"""A cluster that an older release made, opened with today's: nothing of it is lost, and it has today's functions."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.connections import WRONG_PASSWORD_ERROR
from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate, system_objects_version
from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError, RestoreSource
from aurora_lab.emulator.dataplane.volume import reset_bootstrap_record
from support.live.cluster import DATABASE, MASTER, ClusterFactory, DataPlaneCluster, wait_until

FUNCTIONS = "SELECT proname FROM pg_proc WHERE proname LIKE 'aurora\\_%' ORDER BY 1"


class OlderTemplate(PostgreSqlTemplate):
    """That of an older release: it has another name than today's, and another password."""

    def _folder_name(self) -> str:
        return "17.0-0123456789ab"


@pytest.fixture(scope="module")
def templates(embedded_cluster_factory: ClusterFactory) -> Path:
    return embedded_cluster_factory.folder / "templates-of-two-releases"


@pytest.fixture
def older(embedded_cluster_factory: ClusterFactory, templates: Path) -> Iterator[DataPlaneCluster]:
    """A cluster of an older release, of which nothing exists yet: `updated` opens it with today's."""
    ground = embedded_cluster_factory
    template = OlderTemplate(ground.runtime, templates)
    with ClusterFactory(ground.runtime, ground.folder, template, ground.tls).cluster() as made:
        yield made


def updated(cluster: DataPlaneCluster) -> DataPlaneCluster:
    cluster.template = PostgreSqlTemplate(cluster.runtime, cluster.template.folder)
    cluster.plane = cluster.new_plane()
    return cluster


def test_a_cluster_without_an_instance_takes_its_first_one(older: DataPlaneCluster) -> None:
    older.plane.create_volume(MASTER, DATABASE)
    cluster = updated(older)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT current_user") == MASTER.username
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.query_value(cluster.two, "SELECT pg_is_in_recovery()")


def test_one_that_an_update_has_left_half_way_is_finished(older: DataPlaneCluster) -> None:
    older.plane.create_volume(MASTER, DATABASE)
    layout = older.plane.layout
    birth = layout.bootstrap_record()
    assert birth is not None
    layout.set_bootstrap_record(replace(birth, master=None, database=None, replication_password=None))
    cluster = updated(older)
    with pytest.raises(NotReachableError, match=WRONG_PASSWORD_ERROR):
        cluster.plane.start_writer(cluster.one)
    reset_bootstrap_record(cluster.plane.servers, MASTER, DATABASE)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT current_user") == MASTER.username
    cluster.plane.start_reader(cluster.two, cluster.one)


def test_a_snapshot_from_before_the_first_instance_is_restored(older: DataPlaneCluster) -> None:
    older.plane.create_volume(MASTER, DATABASE)
    image = older.folder.with_name(f"{older.folder.name}-image")
    older.plane.export_image(image)
    cluster = updated(older)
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


def as_an_older_release_made_it(cluster: DataPlaneCluster, *databases: str) -> None:
    """Functions that have another text, other parameters or another result today, that are new, and that are gone."""
    with cluster.plane.connect(cluster.one.resource_id) as administrator:
        administrator.execute("COMMENT ON DATABASE rdsadmin IS NULL")
        administrator.execute("DROP ROLE rds_reserved")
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
                """
            )


def test_a_cluster_gets_the_functions_of_today(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    functions = cluster.query(cluster.one, FUNCTIONS)
    cluster.query(cluster.one, "CREATE DATABASE another")
    as_an_older_release_made_it(cluster, "another", DATABASE, "postgres", "rdsadmin")
    cluster.query(
        cluster.one, "CREATE VIEW learners AS SELECT sent, aurora_version() FROM aurora_ccm_status()"
    )
    cluster.plane.stop(cluster.one.resource_id)
    cluster.plane.start_writer(cluster.one)
    for database in ("another", "postgres"):
        assert cluster.query(cluster.one, FUNCTIONS, dbname=database) == functions
    cluster.query(cluster.one, "CREATE DATABASE later TEMPLATE template0")
    assert cluster.query(cluster.one, FUNCTIONS, dbname="later") == functions
    # A view keeps the function that it was made on where that is no more; where it has another text, it gets that.
    assert cluster.query(cluster.one, "SELECT sent, aurora_version <> 'old' FROM learners") == [(7, True)]
    assert len(cluster.query(cluster.one, "SELECT * FROM aurora_ccm_status()")[0]) == 7
    assert (
        cluster.query_value(cluster.one, "SELECT count(*) FROM pg_roles WHERE rolname = 'rds_reserved'") == 1
    )
    cluster.plane.start_reader(cluster.two, cluster.one)
    wait_until(
        lambda: cluster.query_value(cluster.two, "SELECT aurora_db_instance_identifier()") == "two",
        "the reader has them too",
    )


def test_an_rds_instance_gets_none_of_aurora_s_functions(cluster: DataPlaneCluster) -> None:
    plane = RdsInstancePlane(
        cluster.runtime, cluster.folder, cluster.template, *cluster.tls, cluster.password
    )
    cluster.plane = plane
    plane.create_volume(MASTER, DATABASE)
    plane.start_writer(cluster.one)
    plane.drop_aurora_functions(cluster.one.resource_id)
    with plane.connect(cluster.one.resource_id) as administrator:
        administrator.execute("COMMENT ON DATABASE rdsadmin IS NULL")
    plane.stop(cluster.one.resource_id)
    plane.start_writer(cluster.one)
    for database in (DATABASE, "postgres"):
        assert cluster.query(cluster.one, FUNCTIONS, dbname=database) == []
    ((said,),) = cluster.query(
        cluster.one,
        "SELECT shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'rdsadmin'",
    )
    assert said == system_objects_version()


def test_data_of_another_postgresql_say_which_one_they_need(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.plane.stop(cluster.one.resource_id)
    version = cluster.plane.layout.data_dir(cluster.one.name) / "PG_VERSION"
    made = version.read_text()
    version.write_text("14\n")
    with pytest.raises(ClusterError, match=r"The data directory is from PostgreSQL 14, .*AURORA_LAB_PG_BIN"):
        cluster.plane.start_writer(cluster.one)
    version.write_text(made)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT 1") == 1


def test_a_copy_that_others_may_read_is_started(cluster: DataPlaneCluster) -> None:
    """Some drives and archives keep no rights."""
    cluster.start(readers=1)
    for instance in (cluster.one, cluster.two):
        cluster.plane.stop(instance.resource_id)
    for path in (cluster.folder, *cluster.folder.rglob("*")):
        path.chmod(0o755 if path.is_dir() else 0o644)
    cluster.plane.start_writer(cluster.one)
    cluster.plane.start_reader(cluster.two, cluster.one)
    assert cluster.plane.layout.key.stat().st_mode & 0o077 == 0
