"""The template: made once, whole or not at all."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from support.live.cluster import ClusterFactory

pytestmark = pytest.mark.user


def names(folder: Path) -> list[str]:
    """Of all templates, finished or not."""
    return [path.name for path in folder.iterdir() if path.name != PostgreSqlTemplate.lock_file_name]


def test_it_is_made_once_and_found_again(embedded_cluster_factory: ClusterFactory) -> None:
    data = embedded_cluster_factory.template.ensure_data_dir()
    made = data.stat().st_ctime_ns
    assert (
        PostgreSqlTemplate(
            embedded_cluster_factory.runtime, embedded_cluster_factory.template.folder
        ).ensure_data_dir()
        == data
    )
    assert data.stat().st_ctime_ns == made
    assert names(embedded_cluster_factory.template.folder) == [data.parent.name]


def test_two_threads_make_one(embedded_cluster_factory: ClusterFactory) -> None:
    with ThreadPoolExecutor(4) as pool:
        assert (
            len(set(pool.map(lambda _: embedded_cluster_factory.template.ensure_data_dir(), range(4)))) == 1
        )


def test_two_regions_that_share_a_folder_make_one(embedded_cluster_factory: ClusterFactory) -> None:
    folder = embedded_cluster_factory.template.folder.parent / "template-in-common"
    each_region = [PostgreSqlTemplate(embedded_cluster_factory.runtime, folder) for _ in range(2)]
    with ThreadPoolExecutor(2) as pool:
        (data,) = set(pool.map(PostgreSqlTemplate.ensure_data_dir, each_region))
    assert names(folder) == [data.parent.name]


def test_its_settings_are_postgresql_s_own_rows(embedded_cluster_factory: ClusterFactory) -> None:
    rows = {row["name"]: row for row in embedded_cluster_factory.template.settings()}
    assert len(rows) > 300
    expected = {"setting", "unit", "vartype", "context", "min_val", "max_val", "enumvals", "short_desc"}
    assert expected | {"name", "boot_val", "category"} == set(rows["work_mem"])
    assert rows["work_mem"]["unit"] == "kB"
    assert rows["max_connections"]["context"] == "postmaster"
    assert "minimal" in rows["wal_level"]["enumvals"]
    assert "aurora_stat_utils" in rows["rds.extensions"]["setting"]
    assert "pg_stat_statements.track" in rows


def test_the_password_it_was_made_with_is_not_readable_by_others(
    embedded_cluster_factory: ClusterFactory,
) -> None:
    facts = embedded_cluster_factory.template.ensure_data_dir().parent / "facts.json"
    assert facts.stat().st_mode & 0o077 == 0


def test_what_a_dead_attempt_left_is_removed(embedded_cluster_factory: ClusterFactory) -> None:
    name = embedded_cluster_factory.template.ensure_data_dir().parent.name
    folder = embedded_cluster_factory.template.folder.parent / "template-of-a-dead-attempt"
    embedded_cluster_factory.runtime.make_folder(folder)
    embedded_cluster_factory.runtime.make_folder(folder / f"{name}.making-0badc0de")
    again = PostgreSqlTemplate(embedded_cluster_factory.runtime, folder)
    assert again.ensure_data_dir().is_dir()
    assert names(folder) == [name]


def test_another_regions_is_copied_where_it_is_the_same(embedded_cluster_factory: ClusterFactory) -> None:
    runtime, there = embedded_cluster_factory.runtime, embedded_cluster_factory.template
    expected = there.metadata().password
    name, folder = there.ensure_data_dir().parent.name, there.folder.parent / "template-of-a-copy"
    runtime.make_folder(folder)
    runtime.make_folder(folder / f"{name}.making-0badc0de")
    copy = PostgreSqlTemplate(runtime, folder)
    copy.import_from(there.folder)
    assert copy.metadata().password == expected
    assert names(folder) == [name]


def test_where_another_region_has_none_it_is_made(embedded_cluster_factory: ClusterFactory) -> None:
    runtime, there = embedded_cluster_factory.runtime, embedded_cluster_factory.template
    nowhere = there.folder.parent / "no-templates"
    made = PostgreSqlTemplate(runtime, there.folder.parent / "template-of-its-own")
    made.import_from(nowhere)
    assert made.metadata().password != there.metadata().password
