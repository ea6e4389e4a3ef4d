"""The template data directory is created once and atomically, and can be imported from another region."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from support.live.cluster import ClusterFactory

pytestmark = [pytest.mark.extended, pytest.mark.user]


def template_names(folder: Path) -> list[str]:
    """Return the names of all templates in `folder`, including incomplete ones."""
    return [path.name for path in folder.iterdir() if path.name != PostgreSqlTemplate.lock_file_name]


def test_existing_template_is_reused(embedded_cluster_factory: ClusterFactory) -> None:
    data = embedded_cluster_factory.template.ensure_data_dir()
    ctime = data.stat().st_ctime_ns
    assert (
        PostgreSqlTemplate(
            embedded_cluster_factory.runtime, embedded_cluster_factory.template.folder
        ).ensure_data_dir()
        == data
    )
    assert data.stat().st_ctime_ns == ctime
    assert template_names(embedded_cluster_factory.template.folder) == [data.parent.name]


def test_concurrent_threads_get_same_template(embedded_cluster_factory: ClusterFactory) -> None:
    with ThreadPoolExecutor(4) as pool:
        assert (
            len(set(pool.map(lambda _: embedded_cluster_factory.template.ensure_data_dir(), range(4)))) == 1
        )


def test_two_regions_sharing_a_folder_create_one_template(embedded_cluster_factory: ClusterFactory) -> None:
    folder = embedded_cluster_factory.template.folder.parent / "template-in-common"
    templates = [PostgreSqlTemplate(embedded_cluster_factory.runtime, folder) for _ in range(2)]
    with ThreadPoolExecutor(2) as pool:
        (data,) = set(pool.map(PostgreSqlTemplate.ensure_data_dir, templates))
    assert template_names(folder) == [data.parent.name]


def test_template_settings_are_rows_of_pg_settings(embedded_cluster_factory: ClusterFactory) -> None:
    rows = {row["name"]: row for row in embedded_cluster_factory.template.settings()}
    assert len(rows) > 300
    expected = {"setting", "unit", "vartype", "context", "min_val", "max_val", "enumvals", "short_desc"}
    assert expected | {"name", "boot_val", "category"} == set(rows["work_mem"])
    assert rows["work_mem"]["unit"] == "kB"
    assert rows["max_connections"]["context"] == "postmaster"
    assert "minimal" in rows["wal_level"]["enumvals"]
    assert "aurora_stat_utils" in rows["rds.extensions"]["setting"]
    assert "pg_stat_statements.track" in rows


def test_metadata_file_with_password_is_readable_only_by_owner(
    embedded_cluster_factory: ClusterFactory,
) -> None:
    metadata_file = embedded_cluster_factory.template.ensure_data_dir().parent / "facts.json"
    assert metadata_file.stat().st_mode & 0o077 == 0


def test_incomplete_template_of_crashed_attempt_is_removed(embedded_cluster_factory: ClusterFactory) -> None:
    name = embedded_cluster_factory.template.ensure_data_dir().parent.name
    folder = embedded_cluster_factory.template.folder.parent / "template-of-a-dead-attempt"
    embedded_cluster_factory.runtime.make_folder(folder)
    embedded_cluster_factory.runtime.make_folder(folder / f"{name}.making-0badc0de")
    template = PostgreSqlTemplate(embedded_cluster_factory.runtime, folder)
    assert template.ensure_data_dir().is_dir()
    assert template_names(folder) == [name]


def test_import_from_copies_matching_template_of_other_region(
    embedded_cluster_factory: ClusterFactory,
) -> None:
    runtime, source = embedded_cluster_factory.runtime, embedded_cluster_factory.template
    expected = source.metadata().password
    name, folder = source.ensure_data_dir().parent.name, source.folder.parent / "template-of-a-copy"
    runtime.make_folder(folder)
    runtime.make_folder(folder / f"{name}.making-0badc0de")
    copy = PostgreSqlTemplate(runtime, folder)
    copy.import_from(source.folder)
    assert copy.metadata().password == expected
    assert template_names(folder) == [name]


def test_import_from_missing_folder_falls_back_to_new_template(
    embedded_cluster_factory: ClusterFactory,
) -> None:
    runtime, source = embedded_cluster_factory.runtime, embedded_cluster_factory.template
    missing = source.folder.parent / "no-templates"
    template = PostgreSqlTemplate(runtime, source.folder.parent / "template-of-its-own")
    template.import_from(missing)
    assert template.metadata().password != source.metadata().password
