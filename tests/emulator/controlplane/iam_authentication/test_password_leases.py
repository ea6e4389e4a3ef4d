"""A user's password is restored after a lease, even if the region was killed during the lease."""

from pathlib import Path
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.controlplane.iam_authentication.password_leases import PasswordLeases
from aurora_lab.emulator.controlplane.store import Store
from support.live.cluster import DataPlaneCluster

USER_PASSWORD = "her-own-9"


@pytest.mark.extended
def test_password_is_restored_after_crash_unless_changed_during_lease(
    cluster: DataPlaneCluster, tmp_path: Path
) -> None:
    cluster.start()
    cluster.query(cluster.one, f"CREATE USER jane PASSWORD '{USER_PASSWORD}'")

    def connect_as_admin() -> psycopg.Connection[Any]:
        return cluster.plane.connect(cluster.one.resource_id)

    def can_log_in(password: str) -> bool:
        try:
            cluster.plane.connect(cluster.one.resource_id, user="jane", password=password).close()
        except Exception as error:
            assert "password authentication failed" in str(error)
            return False
        return True

    store = Store(tmp_path / "state.db")
    crashed_lease = PasswordLeases(store).lease_password("cluster", "jane", connect_as_admin)
    leased_password = crashed_lease.__enter__()
    assert (can_log_in(leased_password), can_log_in(USER_PASSWORD)) == (True, False)
    PasswordLeases(store).restore_after_crash("cluster", "jane", connect_as_admin)
    assert (can_log_in(leased_password), can_log_in(USER_PASSWORD)) == (False, True)

    with PasswordLeases(store).lease_password("cluster", "jane", connect_as_admin):
        cluster.query(cluster.one, "ALTER USER jane PASSWORD 'a-new-one-9'")
    assert can_log_in("a-new-one-9"), "a password that was set during the lease is kept"
    # The crash was simulated by not leaving the lease's context manager. Leave it now, or its cleanup would run after
    # the store is closed.
    crashed_lease.__exit__(None, None, None)
    assert can_log_in("a-new-one-9"), "a password is not restored twice"
    store.close()
