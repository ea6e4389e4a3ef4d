"""A user's own password comes back, also when the region that lent another one was killed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import psycopg

from aurora_lab.emulator.controlplane.iam_authentication.password_leases import PasswordLeases
from aurora_lab.emulator.controlplane.store import Store
from support.live.cluster import DataPlaneCluster

OWN = "her-own-9"


def test_the_next_region_gives_back_what_a_killed_one_has_not(
    cluster: DataPlaneCluster, tmp_path: Path
) -> None:
    cluster.start()
    cluster.query(cluster.one, f"CREATE USER jane PASSWORD '{OWN}'")

    def administrator() -> psycopg.Connection[Any]:
        return cluster.plane.connect(cluster.one.resource_id)

    def signs_in(password: str) -> bool:
        try:
            cluster.plane.connect(cluster.one.resource_id, user="jane", password=password).close()
        except Exception as error:
            assert "password authentication failed" in str(error)
            return False
        return True

    store = Store(tmp_path / "state.db")
    killed = PasswordLeases(store).lease_password("cluster", "jane", administrator)
    lent = killed.__enter__()
    assert (signs_in(lent), signs_in(OWN)) == (True, False)
    PasswordLeases(store).restore_after_crash("cluster", "jane", administrator)
    assert (signs_in(lent), signs_in(OWN)) == (False, True)

    with PasswordLeases(store).lease_password("cluster", "jane", administrator):
        cluster.query(cluster.one, "ALTER USER jane PASSWORD 'a-new-one-9'")
    assert signs_in("a-new-one-9"), "one that was set meanwhile stays"
    # Here it only pauses, and would end once the store is closed.
    killed.__exit__(None, None, None)
    assert signs_in("a-new-one-9"), "what was given back is not given back again"
    store.close()
