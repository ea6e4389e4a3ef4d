"""Databases have the locale of Aurora's: en_US.UTF-8, whether this machine has it or not."""

from __future__ import annotations

import pytest

from support.small_cluster import SmallCluster, shared_on_each_runtime

WORDS = "(VALUES ('cake'), ('Bread'), ('apple'), ('Äpfel')) AS word (x)"
SORTED = "Äpfel apple Bread cake"


def in_order(cluster: SmallCluster, dbname: str = "postgres", collation: str = "default") -> object:
    asked = f"SELECT string_agg(x, ' ' ORDER BY x COLLATE \"{collation}\") FROM {WORDS}"
    with cluster.connect(cluster.one, dbname=dbname) as connection:
        found = connection.execute(asked.encode()).fetchone()
    assert found is not None
    return found[0]


@shared_on_each_runtime
def test_names_are_in_the_order_in_which_people_look_for_them(shared: SmallCluster) -> None:
    assert in_order(shared) == SORTED
    assert shared.value(shared.one, "SELECT upper('café') || ('CAFÉ' ILIKE 'café')") == "CAFÉtrue"


@shared_on_each_runtime
@pytest.mark.parametrize("collation", ["en_US", "en_US.utf8"])
def test_its_collations_are_there(shared: SmallCluster, collation: str) -> None:
    assert in_order(shared, collation=collation) == SORTED


@shared_on_each_runtime
@pytest.mark.parametrize("provider", ["", "LOCALE_PROVIDER = libc"])
def test_a_dump_with_its_database_can_be_restored(shared: SmallCluster, provider: str) -> None:
    """What `pg_dump --create` writes of a database on Aurora."""
    shared.ask(
        shared.one,
        f"CREATE DATABASE dumped WITH TEMPLATE = template0 ENCODING = 'UTF8' {provider} LOCALE = 'en_US.UTF-8'",
    )
    try:
        assert in_order(shared, "dumped") == SORTED
    finally:
        shared.ask(shared.one, "DROP DATABASE dumped WITH (FORCE)")


@shared_on_each_runtime
def test_time_zones_are_known(shared: SmallCluster) -> None:
    """The path of their folder is in the server's program, which a container has in another place."""
    asked = "SELECT timestamptz '2026-01-01 00:00+00' AT TIME ZONE 'Asia/Kathmandu'"
    assert str(shared.value(shared.one, asked)) == "2026-01-01 05:45:00"
