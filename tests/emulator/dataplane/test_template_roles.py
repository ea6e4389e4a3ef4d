"""Roles, privileges and authentication in a new cluster. The master user is never a superuser."""

import socket
import ssl
import struct

import psycopg
import pytest

from support import marks
from support.live.cluster import DATABASE, MASTER, DataPlaneCluster, shared_on_each_runtime

pytestmark = pytest.mark.extended

INSUFFICIENT_PRIVILEGE = "42501"


def test_master_user_has_rds_superuser_role_but_is_not_superuser(shared_cluster: DataPlaneCluster) -> None:
    ((superuser, create_role, create_db, login, replication, bypass, valid_until),) = shared_cluster.query(
        shared_cluster.one,
        "SELECT rolsuper, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, rolbypassrls, "
        "rolvaliduntil::text FROM pg_roles WHERE rolname = current_user",
    )
    assert (superuser, replication, bypass) == (False, False, False)
    assert (create_role, create_db, login, valid_until) == (True, True, True, "infinity")
    assert shared_cluster.query_value(shared_cluster.one, "SELECT pg_has_role('rds_superuser', 'MEMBER')")
    superusers = shared_cluster.query(shared_cluster.one, "SELECT rolname FROM pg_roles WHERE rolsuper")
    assert superusers == [("rdsadmin",)]


def test_rds_superuser_has_same_role_memberships_as_on_aurora(shared_cluster: DataPlaneCluster) -> None:
    rows = shared_cluster.query(
        shared_cluster.one,
        "SELECT roleid::regrole::text FROM pg_auth_members WHERE member = 'rds_superuser'::regrole AND admin_option",
    )
    expected = {"pg_monitor", "pg_signal_backend", "pg_read_all_data", "pg_write_all_data"}
    assert expected | {"rds_password", "rds_replication"} <= {name for (name,) in rows}
    major = int(shared_cluster.runtime.version().split(".")[0])
    assert ("pg_checkpoint" in {name for (name,) in rows}) == (major >= 15)


@pytest.mark.parametrize(
    "statement",
    [
        "ALTER ROLE teacher SUPERUSER",
        "CREATE ROLE another SUPERUSER",
        "CREATE ROLE another REPLICATION",
        "GRANT rdsadmin TO teacher",
        "SET ROLE rdsadmin",
        "SET SESSION AUTHORIZATION rdsadmin",
        "ALTER ROLE rdsadmin PASSWORD 'mine'",
        "ALTER ROLE rdsrepladmin PASSWORD 'mine'",
        "ALTER ROLE rdsadmin SET search_path TO 'mine'",
        "DROP ROLE rdsadmin",
        "GRANT rdsrepladmin TO teacher",
        "CREATE ROLE another IN ROLE rds_superuser, pg_execute_server_program",
        "GRANT pg_read_server_files TO teacher",
        "GRANT pg_write_server_files TO teacher",
        "GRANT pg_execute_server_program TO teacher",
        "COPY (SELECT 1) TO PROGRAM 'true'",
        "COPY (SELECT 1) TO '/tmp/out'",
        "CREATE TABLE IF NOT EXISTS x (t text); COPY x FROM '/etc/passwd'",
        "COPY pg_class FROM PROGRAM 'id'",
        "SELECT pg_read_file('/etc/passwd')",
        "SELECT pg_read_file('postgresql.conf')",
        "SELECT pg_ls_dir('/')",
        "SELECT lo_import('/etc/passwd')",
        "ALTER SYSTEM SET work_mem = '8MB'",
        "SELECT pg_reload_conf()",
        "SELECT pg_promote()",
        "SELECT pg_switch_wal()",
        "SELECT pg_create_physical_replication_slot('x')",
        "CREATE FUNCTION f() RETURNS int LANGUAGE c AS '/tmp/x', 'f'",
        "CREATE FUNCTION f() RETURNS int LANGUAGE internal AS 'now'",
        "CREATE OR REPLACE FUNCTION pg_catalog.aurora_version() RETURNS text LANGUAGE sql AS 'SELECT 1::text'",
        "DROP FUNCTION pg_catalog.aurora_replica_status()",
        "UPDATE pg_catalog.pg_authid SET rolsuper = true",
        "SET allow_system_table_mods = on",
        "SET session_preload_libraries = 'x'",
        "SET dynamic_library_path = '/tmp'",
        "LOAD '/tmp/x.so'",
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'rdsadmin'",
        "DROP DATABASE rdsadmin",
        "SELECT * FROM pg_hba_file_rules",
        "SELECT * FROM pg_file_settings",
    ],
)
def test_master_user_is_denied_superuser_statement(shared_cluster: DataPlaneCluster, statement: str) -> None:
    # An admin session for pg_terminate_backend to target.
    with shared_cluster.plane.connect(shared_cluster.one.resource_id):
        for text in statement.split("; ")[:-1]:
            shared_cluster.query(shared_cluster.one, text)
        error = shared_cluster.expect_error(shared_cluster.one, statement.rsplit("; ", maxsplit=1)[-1])
    assert error.sqlstate in {INSUFFICIENT_PRIVILEGE, "42704", "0LP01", "0A000"}, error


def test_member_of_rds_superuser_cannot_make_itself_superuser(shared_cluster: DataPlaneCluster) -> None:
    shared_cluster.query(shared_cluster.one, "DROP ROLE IF EXISTS helper")
    shared_cluster.query(shared_cluster.one, "CREATE ROLE helper LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    shared_cluster.query(shared_cluster.one, "GRANT rds_superuser TO helper")
    error = shared_cluster.expect_error(shared_cluster.one, "ALTER ROLE helper SUPERUSER", user="helper")
    assert error.sqlstate == INSUFFICIENT_PRIVILEGE
    shared_cluster.query(shared_cluster.one, "DROP ROLE helper")


@marks.needs_rdsutils
def test_member_of_rds_superuser_grants_and_revokes_roles_without_admin_option(
    cluster: DataPlaneCluster,
) -> None:
    cluster.start()
    roles_sql = "SELECT roleid::regrole::text FROM pg_auth_members WHERE member = %s::regrole ORDER BY 1"
    with cluster.connect(cluster.one) as master:
        master.execute("CREATE ROLE deputy LOGIN CREATEROLE PASSWORD 'correct-horse-9' IN ROLE rds_superuser")
        master.execute("CREATE ROLE plain LOGIN CREATEROLE PASSWORD 'correct-horse-9'")
    assert (
        cluster.expect_error(cluster.one, "GRANT rds_superuser TO plain", user="plain").sqlstate
        == INSUFFICIENT_PRIVILEGE
    )
    with cluster.connect(cluster.one, user="deputy") as deputy:

        def roles_of(name):
            return [role for (role,) in deputy.execute(roles_sql, (name,))]

        deputy.execute("CREATE ROLE watcher IN ROLE rds_superuser, pg_read_all_stats")
        deputy.execute("GRANT rds_extension, plain TO watcher, CURRENT_USER")
        assert roles_of("watcher") == ["pg_read_all_stats", "plain", "rds_extension", "rds_superuser"]
        assert "plain" in roles_of("deputy")
        deputy.execute("REVOKE rds_superuser, rds_extension FROM watcher")
        assert roles_of("watcher") == ["pg_read_all_stats", "plain"]
        assert deputy.execute("SELECT current_user").fetchone() == ("deputy",)

        deputy.execute("REVOKE rds_superuser FROM teacher CASCADE")
        assert "rds_superuser" not in roles_of("teacher")
        cluster.plane.set_password(cluster.one.resource_id, MASTER.username, MASTER.password)
        assert "rds_superuser" in roles_of("teacher")


def test_master_user_can_manage_roles_checkpoint_and_terminate_sessions(
    shared_cluster: DataPlaneCluster,
) -> None:
    with shared_cluster.connect(shared_cluster.one) as master:
        master.execute("DROP ROLE IF EXISTS reporter")
        master.execute("CREATE ROLE reporter LOGIN PASSWORD 'correct-horse-9'")
        master.execute("GRANT rds_iam TO reporter")
        master.execute("REVOKE rds_iam FROM reporter")
        master.execute("GRANT pg_read_all_data TO reporter")
        master.execute("CHECKPOINT")
        master.execute("SET session_replication_role = replica")
        master.execute("SET log_min_duration_statement = 0")
        assert master.execute("SHOW data_directory").fetchone() is not None
        with shared_cluster.connect(shared_cluster.one, user="reporter") as reporter:
            (pid,) = reporter.execute("SELECT pg_backend_pid()").fetchone() or (0,)
            assert master.execute("SELECT pg_terminate_backend(%s, 2000)", (pid,)).fetchone() == (True,)
            with pytest.raises(psycopg.OperationalError):
                reporter.execute("SELECT 1")
        master.execute("DROP ROLE reporter")


def test_settings_and_wal_receiver_view_expose_no_password(shared_cluster: DataPlaneCluster) -> None:
    for instance in (shared_cluster.one, shared_cluster.two):
        settings = shared_cluster.query(instance, "SELECT name, setting FROM pg_settings")
        assert len(settings) > 300
        passfile = shared_cluster.plane.layout.passfile.read_text()
        passwords = {line.rsplit(":", 1)[1] for line in passfile.splitlines()}
        assert not [name for name, value in settings if any(word in (value or "") for word in passwords)]
    receiver = shared_cluster.query(
        shared_cluster.two, "SELECT conninfo FROM pg_stat_get_wal_receiver_builtin() WHERE pid IS NOT NULL"
    )
    assert not [text for (text,) in receiver if any(word in text for word in passwords)]


@pytest.mark.parametrize(
    ("source", "message"),
    [
        (
            "pg_last_wal_receive_lsn()",
            "Function pg_last_xlog_receive_location() is currently not supported for Aurora",
        ),
        (
            "pg_last_xact_replay_timestamp()",
            "pg_last_xact_replay_timestamp() is currently not supported for Aurora",
        ),
        ("pg_catalog.pg_ls_waldir()", "pg_ls_waldir() is currently not supported for Aurora"),
        ("pg_stat_wal_receiver", "Function pg_stat_get_wal_receiver() is currently not supported in Aurora"),
    ],
)
def test_wal_function_that_aurora_refuses_is_refused_to_users(shared_cluster, source, message) -> None:
    for instance in (shared_cluster.one, shared_cluster.two):
        with pytest.raises(psycopg.errors.FeatureNotSupported) as refusal:
            shared_cluster.query(instance, f"SELECT * FROM {source}")
        assert refusal.value.diag.message_primary == message
    with shared_cluster.plane.connect(shared_cluster.two.resource_id, dbname=DATABASE) as admin:
        assert admin.execute(f"SELECT * FROM {source}").fetchall()


def test_wal_functions_that_lessons_call_are_kept(shared_cluster: DataPlaneCluster) -> None:
    writer, reader = shared_cluster.one, shared_cluster.two
    assert shared_cluster.query_value(writer, "SELECT pg_current_wal_lsn() > '0/0' FROM pg_stat_wal")
    assert shared_cluster.query_value(reader, "SELECT pg_last_wal_replay_lsn() > '0/0'")
    assert shared_cluster.query_value(reader, "SELECT max(highest_lsn_rcvd) > 0 FROM aurora_replica_status()")
    # Monitoring tools rely on this: a call that isn't reached is no error.
    guarded = "SELECT CASE WHEN pg_is_in_recovery() THEN pg_last_wal_receive_lsn() END"
    assert shared_cluster.query_value(writer, guarded) is None


def test_passfile_and_tls_key_are_readable_only_by_owner(shared_cluster: DataPlaneCluster) -> None:
    for path in (shared_cluster.plane.layout.passfile, shared_cluster.plane.layout.key):
        assert path.stat().st_mode & 0o077 == 0


def test_passwords_are_stored_as_scram(shared_cluster: DataPlaneCluster) -> None:
    with shared_cluster.plane.connect(shared_cluster.one.resource_id) as admin:
        rows = admin.execute("SELECT rolname, rolpassword FROM pg_authid WHERE rolcanlogin").fetchall()
    assert {name for name, _ in rows} >= {"rdsadmin", "rdsrepladmin", MASTER.username}
    assert all(stored.startswith("SCRAM-SHA-256$") for _, stored in rows)
    assert dict(rows)[MASTER.username].startswith("SCRAM-SHA-256$4096:")


@shared_on_each_runtime
@pytest.mark.parametrize("instance", ["one", "two"])
def test_connection_without_tls_is_rejected(shared_cluster: DataPlaneCluster, instance: str) -> None:
    error = shared_cluster.expect_error(getattr(shared_cluster, instance), "SELECT 1", sslmode="disable")
    assert "no pg_hba.conf entry" in str(error)
    assert "no encryption" in str(error)


@shared_on_each_runtime
@pytest.mark.parametrize("instance", ["one", "two"])
def test_server_presents_configured_tls_certificate(shared_cluster: DataPlaneCluster, instance: str) -> None:
    server = shared_cluster.plane.find_server(getattr(shared_cluster, instance).resource_id)
    assert server is not None
    with socket.create_connection(server.address, timeout=10) as raw:
        raw.sendall(struct.pack("!ii", 8, 80877103))
        assert raw.recv(1) == b"S"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        with context.wrap_socket(raw) as encrypted:
            certificate = encrypted.getpeercert(binary_form=True)
    assert ssl.DER_cert_to_PEM_cert(certificate or b"").split() == shared_cluster.tls[0].read_text().split()


@shared_on_each_runtime
def test_master_user_cannot_use_rdsadmin_database_or_role(shared_cluster: DataPlaneCluster) -> None:
    assert "rejects connection" in str(
        shared_cluster.expect_error(shared_cluster.one, "SELECT 1", dbname="rdsadmin")
    )
    error = shared_cluster.expect_error(shared_cluster.one, "SELECT 1", user="rdsadmin", sslmode="disable")
    assert "password authentication failed" in str(error)


def test_set_password_changes_login_and_keeps_password_out_of_server_log(cluster: DataPlaneCluster) -> None:
    cluster.start()
    with cluster.plane.connect(cluster.one.resource_id) as admin:
        admin.execute("ALTER ROLE rdsadmin RESET log_statement")  # so that its statements are logged
    cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, {"log_statement": "all"}))
    cluster.plane.servers.sessions.close()
    cluster.plane.set_password(cluster.one.resource_id, MASTER.username, "another-horse-10")
    assert "authentication failed" in str(cluster.expect_error(cluster.one, "SELECT 1"))
    assert cluster.query_value(cluster.one, "SELECT 1", password="another-horse-10") == 1
    server_log = cluster.plane.layout.server_log(cluster.one.name).read_text(errors="replace")
    assert "ALTER ROLE" in server_log
    assert "another-horse-10" not in server_log


def test_health_check_statements_are_not_in_server_log(cluster: DataPlaneCluster) -> None:
    cluster.start()
    cluster.plane.apply_parameters(cluster.with_parameters(cluster.one, {"log_statement": "all"}))
    cluster.plane.servers.sessions.close()
    cluster.plane.measure(cluster.one.resource_id)
    cluster.query(cluster.one, "SELECT 'a statement of the learner'")
    server_log = cluster.plane.layout.server_log(cluster.one.name).read_text(errors="replace")
    assert "a statement of the learner" in server_log
    assert "pg_is_in_recovery" not in server_log


def test_health_check_and_failover_work_after_postgres_database_is_dropped(cluster: DataPlaneCluster) -> None:
    cluster.start(readers=1)
    cluster.plane.measure(cluster.two.resource_id)
    cluster.query(cluster.one, "DROP DATABASE postgres")
    assert cluster.plane.measure(cluster.one.resource_id).in_recovery is False
    assert cluster.plane.measure(cluster.two.resource_id).in_recovery is True
    cluster.plane.promote(cluster.two, cluster.one, planned=True)
    assert cluster.query_value(cluster.two, "SELECT 1", dbname=DATABASE) == 1


def test_admin_operations_work_despite_timeout_and_read_only_parameters(cluster: DataPlaneCluster) -> None:
    parameters = {
        "statement_timeout": "1",
        "default_transaction_read_only": "on",
        "exit_on_error": "on",
        "idle_session_timeout": "1",
        "lock_timeout": "1",
        "DateStyle": "German",
        "search_path": "nowhere",
    }
    cluster.start(readers=1)
    for instance in (cluster.one, cluster.two):
        cluster.plane.apply_parameters(cluster.with_parameters(instance, parameters))
    cluster.plane.set_password(cluster.one.resource_id, MASTER.username, MASTER.password)
    cluster.plane.promote(cluster.two, cluster.one)
    cluster.plane.start_reader(cluster.with_parameters(cluster.one, parameters), cluster.two)
    assert cluster.plane.measure(cluster.one.resource_id).in_recovery
