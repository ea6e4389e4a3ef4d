"""How the plane of a PostgreSQL cluster connects to its servers, and adopts running ones."""

import socket
from dataclasses import replace

import pytest

from aurora_lab.emulator.dataplane.types import ClusterError, NotReachableError
from aurora_lab.emulator.runtime.base import ServerStartError
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, on_each_runtime, shared_on_each_runtime

pytestmark = pytest.mark.extended


@shared_on_each_runtime
def test_connect_logs_in_as_admin_or_user_and_raises_for_unknown_target(
    shared_cluster: DataPlaneCluster,
) -> None:
    with shared_cluster.plane.connect(shared_cluster.one.resource_id, dbname=DATABASE) as admin:
        assert admin.execute("SELECT current_user::text, current_database()::text").fetchone() == (
            "rdsadmin",
            DATABASE,
        )
        assert admin.autocommit
    with shared_cluster.plane.connect(
        shared_cluster.one.resource_id, user=MASTER.username, password=MASTER.password
    ) as master:
        ssl_sql = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
        assert master.execute(ssl_sql).fetchone() == (True,)
    with pytest.raises(NotReachableError):
        shared_cluster.plane.connect(shared_cluster.one.resource_id, dbname="no_such_database")
    with pytest.raises(NotReachableError):
        shared_cluster.plane.connect("db-UNKNOWN")


def test_plane_ignores_pg_environment_variables(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    variables = {
        "PGHOSTADDR": "127.0.0.9",
        "PGPORT": "1",
        "PGSSLMODE": "verify-full",
        "PGSSLROOTCERT": "/no/such/file",
        "PGDATABASE": "nowhere",
        "PGUSER": "nobody",
        "PGPASSWORD": "wrong",
        "PGOPTIONS": "-c statement_timeout=1",
        "PGTARGETSESSIONATTRS": "read-only",
        "PGCHANNELBINDING": "require",
        "PGAPPNAME": "learner",
        "PGCLIENTENCODING": "LATIN1",
    }
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    cluster.start(readers=1)
    assert cluster.plane.measure(cluster.one.resource_id).in_recovery is False
    assert cluster.plane.measure(cluster.two.resource_id).in_recovery is True
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_reader(cluster.one, cluster.two)


@on_each_runtime
def test_new_plane_adopts_running_servers_and_keeps_their_sessions(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.close()
    with cluster.connect(cluster.one) as writer_session, cluster.connect(cluster.two) as reader_session:
        new_plane = cluster.plane = cluster.new_plane()
        assert all(new_plane.is_running(each.resource_id) for each in (cluster.one, cluster.two))
        new_plane.start_writer(replace(cluster.one, parameters={"work_mem": "8192"}))
        new_plane.start_reader(cluster.two, cluster.one)
        assert new_plane.measure(cluster.one.resource_id).connections == 1
        assert writer_session.execute("SHOW work_mem").fetchone() == ("8MB",)
        assert reader_session.execute("SELECT pg_is_in_recovery()").fetchone() == (True,)


def test_port_that_is_briefly_taken_does_not_cost_the_server_its_parameters(
    cluster: DataPlaneCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.plane.create_volume(MASTER, DATABASE)
    spec, runtime = replace(cluster.one, parameters={"work_mem": "8192"}), cluster.plane.servers.runtime
    start = runtime.start

    def start_once_with_port_taken(server):
        monkeypatch.setattr(runtime, "start", start)
        with socket.create_server(("127.0.0.1", spec.port)):
            return start(server)

    monkeypatch.setattr(runtime, "start", start_once_with_port_taken)
    with pytest.raises(ServerStartError):
        cluster.plane.start_writer(spec)
    assert cluster.plane.start_writer(spec) == ()
    with cluster.connect(spec) as session:
        assert session.execute("SHOW work_mem").fetchone() == ("8MB",)


def test_set_password_for_unknown_role_raises_cluster_error(shared_cluster: DataPlaneCluster) -> None:
    with pytest.raises(ClusterError, match='role "nobody_there" does not exist'):
        shared_cluster.plane.set_password(shared_cluster.one.resource_id, "nobody_there", "x" * 12)
