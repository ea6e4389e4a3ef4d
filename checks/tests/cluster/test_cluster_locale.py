"""Databases have the locale of Aurora's: en_US.UTF-8, whether this machine has it or not."""

from __future__ import annotations

import pytest

from support.live.cluster import DataPlaneCluster, shared_on_each_runtime

WORDS = "(VALUES ('cake'), ('Bread'), ('apple'), ('Äpfel')) AS word (x)"
SORTED = "Äpfel apple Bread cake"


def in_order(cluster: DataPlaneCluster, dbname: str = "postgres", collation: str = "default") -> object:
    asked = f"SELECT string_agg(x, ' ' ORDER BY x COLLATE \"{collation}\") FROM {WORDS}"
    with cluster.connect(cluster.one, dbname=dbname) as connection:
        found = connection.execute(asked.encode()).fetchone()
    assert found is not None
    return found[0]


@shared_on_each_runtime
def test_names_are_in_the_order_in_which_people_look_for_them(shared_cluster: DataPlaneCluster) -> None:
    assert in_order(shared_cluster) == SORTED
    assert (
        shared_cluster.query_value(shared_cluster.one, "SELECT upper('café') || ('CAFÉ' ILIKE 'café')")
        == "CAFÉtrue"
    )


@shared_on_each_runtime
@pytest.mark.parametrize("collation", ["en_US", "en_US.utf8"])
def test_its_collations_are_there(shared_cluster: DataPlaneCluster, collation: str) -> None:
    assert in_order(shared_cluster, collation=collation) == SORTED


@shared_on_each_runtime
@pytest.mark.parametrize("provider", ["", "LOCALE_PROVIDER = libc"])
def test_a_dump_with_its_database_can_be_restored(shared_cluster: DataPlaneCluster, provider: str) -> None:
    """What `pg_dump --create` writes of a database on Aurora."""
    shared_cluster.query(
        shared_cluster.one,
        f"CREATE DATABASE dumped WITH TEMPLATE = template0 ENCODING = 'UTF8' {provider} LOCALE = 'en_US.UTF-8'",
    )
    try:
        assert in_order(shared_cluster, "dumped") == SORTED
    finally:
        shared_cluster.query(shared_cluster.one, "DROP DATABASE dumped WITH (FORCE)")


@shared_on_each_runtime
def test_time_zones_are_known(shared_cluster: DataPlaneCluster) -> None:
    """The path of their folder is in the server's program, which a container has in another place."""
    asked = "SELECT timestamptz '2026-01-01 00:00+00' AT TIME ZONE 'Asia/Kathmandu'"
    assert str(shared_cluster.query_value(shared_cluster.one, asked)) == "2026-01-01 05:45:00"
