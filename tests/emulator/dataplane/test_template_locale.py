"""Databases have Aurora's locale, en_US.UTF-8, even if the machine doesn't have it."""

import pytest

from support.live.cluster import DataPlaneCluster, shared_on_each_runtime

pytestmark = pytest.mark.extended

WORDS = "(VALUES ('cake'), ('Bread'), ('apple'), ('Äpfel')) AS word (x)"
SORTED = "Äpfel apple Bread cake"


def sorted_words(cluster: DataPlaneCluster, dbname: str = "postgres", collation: str = "default") -> object:
    sql = f"SELECT string_agg(x, ' ' ORDER BY x COLLATE \"{collation}\") FROM {WORDS}"
    with cluster.connect(cluster.one, dbname=dbname) as connection:
        row = connection.execute(sql.encode()).fetchone()
    assert row is not None
    return row[0]


@shared_on_each_runtime
def test_default_locale_sorts_and_folds_case_as_en_us(shared_cluster: DataPlaneCluster) -> None:
    assert sorted_words(shared_cluster) == SORTED
    assert (
        shared_cluster.query_value(shared_cluster.one, "SELECT upper('café') || ('CAFÉ' ILIKE 'café')")
        == "CAFÉtrue"
    )


@shared_on_each_runtime
@pytest.mark.parametrize("collation", ["en_US", "en_US.utf8"])
def test_en_us_collation_exists_and_sorts_alphabetically(
    shared_cluster: DataPlaneCluster, collation: str
) -> None:
    assert sorted_words(shared_cluster, collation=collation) == SORTED


@shared_on_each_runtime
@pytest.mark.parametrize("provider", ["", "LOCALE_PROVIDER = libc"])
def test_create_database_accepts_en_us_utf8_locale(shared_cluster: DataPlaneCluster, provider: str) -> None:
    """`pg_dump --create` writes this statement for a database on Aurora."""
    shared_cluster.query(
        shared_cluster.one,
        f"CREATE DATABASE dumped WITH TEMPLATE = template0 ENCODING = 'UTF8' {provider} LOCALE = 'en_US.UTF-8'",
    )
    try:
        assert sorted_words(shared_cluster, "dumped") == SORTED
    finally:
        shared_cluster.query(shared_cluster.one, "DROP DATABASE dumped WITH (FORCE)")


@shared_on_each_runtime
def test_named_time_zone_is_available(shared_cluster: DataPlaneCluster) -> None:
    """The time zone folder's path is compiled into the server, and a container has the server at another path."""
    sql = "SELECT timestamptz '2026-01-01 00:00+00' AT TIME ZONE 'Asia/Kathmandu'"
    assert str(shared_cluster.query_value(shared_cluster.one, sql)) == "2026-01-01 05:45:00"
