"""A cluster's volume exists before the first instance, and outlives the last."""

import pytest

from aurora_lab.emulator.dataplane.types import ClusterError, MasterUser
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, on_each_runtime

pytestmark = [pytest.mark.extended, pytest.mark.user]


@on_each_runtime
def test_create_volume_starts_no_server_and_is_idempotent(cluster: DataPlaneCluster) -> None:
    plane = cluster.plane
    assert not plane.has_volume()
    plane.create_volume(MASTER, DATABASE)
    assert plane.has_volume()
    assert plane.layout.instance_names() == []
    assert cluster.runtime.find_orphans(cluster.folder, ()) == []
    inode = plane.layout.seed.stat().st_ino
    plane.create_volume(MASTER, DATABASE)
    assert plane.layout.seed.stat().st_ino == inode


def test_master_user_owns_initial_database_postgres_and_template1(cluster: DataPlaneCluster) -> None:
    cluster.start()
    owners = dict(cluster.query(cluster.one, "SELECT datname, datdba::regrole::text FROM pg_database"))
    assert owners == {
        "postgres": "teacher",
        DATABASE: "teacher",
        "rdsadmin": "rdsadmin",
        "template0": "rdsadmin",
        "template1": "teacher",
    }


@pytest.mark.parametrize("name", ["rdsadmin", "rdsrepladmin", "rds_superuser", "pg_something", "RDSadmin"])
def test_create_volume_rejects_reserved_master_username(cluster: DataPlaneCluster, name: str) -> None:
    with pytest.raises(ClusterError, match="reserved"):
        cluster.plane.create_volume(MasterUser(name, "x" * 12), None)
    assert not cluster.plane.has_volume()
    cluster.plane.create_volume(MASTER, None)
    assert cluster.plane.has_volume()


@on_each_runtime
def test_removing_last_instance_keeps_data_for_next_writer(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 50) AS i")
    plane = cluster.plane
    plane.remove(cluster.one.resource_id, keep_volume=True)
    assert plane.has_volume()
    assert plane.layout.instance_names() == []
    assert not plane.is_running(cluster.one.resource_id)
    plane.remove(cluster.one.resource_id, keep_volume=True)
    plane.start_writer(cluster.two)
    assert cluster.query_value(cluster.two, "SELECT count(*) FROM kept") == 50
    assert cluster.query_value(cluster.two, "SELECT aurora_db_instance_identifier()") == "two"


def test_removing_killed_last_instance_keeps_data(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.query(cluster.one, "CREATE TABLE kept AS SELECT generate_series(1, 50) AS i")
    cluster.plane.kill(cluster.one.resource_id)
    cluster.plane.remove(cluster.one.resource_id, keep_volume=True)
    cluster.plane.start_writer(cluster.one)
    assert cluster.query_value(cluster.one, "SELECT count(*) FROM kept") == 50


def test_removing_stale_reader_after_writer_keeps_writer_data(cluster: DataPlaneCluster) -> None:
    # When all instances are deleted, the region may remove the writer before the readers.
    cluster.start(readers=1)
    cluster.plane.stop(cluster.two.resource_id)
    cluster.query(cluster.one, "CREATE TABLE late AS SELECT 1 AS i")
    cluster.plane.remove(cluster.one.resource_id, keep_volume=True)
    cluster.plane.remove(cluster.two.resource_id, keep_volume=True)
    cluster.plane.start_writer(cluster.three)
    assert cluster.query_value(cluster.three, "SELECT count(*) FROM late") == 1


def test_removed_reader_leaves_no_files(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.remove(cluster.two.resource_id, keep_volume=False)
    assert cluster.plane.layout.instance_names() == [cluster.one.name]
    remaining = {path.name for path in cluster.plane.layout.instances.iterdir()}
    assert remaining == {cluster.one.name, f"{cluster.one.name}.log", f"{cluster.one.name}.d"}


@on_each_runtime
def test_delete_stops_servers_removes_folder_and_is_idempotent(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    servers = [cluster.plane.find_server(each.resource_id) for each in (cluster.one, cluster.two)]
    cluster.plane.delete()
    assert not cluster.folder.exists()
    assert not any(server.is_running() for server in servers if server is not None)
    cluster.plane.delete()


def test_iam_login_replaces_the_password_and_is_revoked_from_every_grantor(cluster: DataPlaneCluster) -> None:
    cluster.start()
    writer = cluster.one.resource_id
    cluster.query(cluster.one, "CREATE ROLE \"App\" LOGIN PASSWORD 'secret'")
    cluster.query(cluster.one, 'GRANT rds_iam TO "App"')

    def has_password_and_iam() -> object:
        state = "SELECT rolpassword IS NOT NULL, pg_has_role(oid, 'rds_iam', 'member') FROM pg_authid"
        with cluster.plane.connect(writer) as admin:
            return admin.execute(f"{state} WHERE rolname = 'App'").fetchone()

    cluster.plane.set_iam_login(writer, "App", True)
    assert has_password_and_iam() == (False, True)
    cluster.plane.set_iam_login(writer, "App", False)
    assert has_password_and_iam() == (False, False)
