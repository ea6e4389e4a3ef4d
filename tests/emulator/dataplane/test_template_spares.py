"""The pool of spare copies of the template, which makes a copy as fast as a rename."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import template_spares
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.template_spares import TemplateSparePool
from aurora_lab.emulator.runtime import processes
from support.live.cluster import ClusterFactory, wait_until


@pytest.fixture
def template(embedded_cluster_factory: ClusterFactory, tmp_path: Path) -> PostgreSqlTemplate:
    """A private template, so that no other test takes its spares."""
    private_template = PostgreSqlTemplate(embedded_cluster_factory.runtime, tmp_path / "template")
    source = embedded_cluster_factory.template.ensure_data_dir().parent
    private_template.folder.mkdir()
    embedded_cluster_factory.runtime.copy_tree(source, private_template.folder / source.name)
    return private_template


@pytest.fixture
def spares(template: PostgreSqlTemplate) -> Iterator[TemplateSparePool]:
    pool = TemplateSparePool(template, count=2, delay=0.01)
    yield pool
    pool.close()


def complete_spares(template: PostgreSqlTemplate) -> list[Path]:
    return sorted(path for path in template.folder.glob("*.spare-*") if ".new-" not in path.name)


def spare_numbers(template: PostgreSqlTemplate) -> list[str]:
    return [path.name[-1] for path in complete_spares(template)]


@pytest.mark.extended
def test_pool_that_starts_empty_is_filled_after_the_first_copy(template, spares, tmp_path):
    spares.fills_at_start = False
    spares.start()
    template.copy_to(tmp_path / "one")
    wait_until(lambda: spare_numbers(template) == ["0", "1"], "both spares have been created")
    assert (tmp_path / "one" / "PG_VERSION").exists()


@pytest.mark.extended
def test_copy_renames_a_spare_and_pool_is_refilled(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path
) -> None:
    spares.start()
    wait_until(lambda: spare_numbers(template) == ["0", "1"], "both spares have been created")
    inode = complete_spares(template)[0].stat().st_ino
    template.copy_to(tmp_path / "one")
    assert (tmp_path / "one").stat().st_ino == inode
    assert (tmp_path / "one" / "PG_VERSION").read_text() == (
        template.ensure_data_dir() / "PG_VERSION"
    ).read_text()
    wait_until(lambda: spare_numbers(template) == ["0", "1"], "the pool is refilled to two spares")


def test_copy_falls_back_to_template_without_spares(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path
) -> None:
    template.copy_to(tmp_path / "before")
    assert spare_numbers(template) == []
    spares.start()
    spares.close()
    for path in complete_spares(template):
        template.runtime.remove_tree(path)
    template.copy_to(tmp_path / "after")
    for name in ("before", "after"):
        assert (tmp_path / name / "PG_VERSION").exists()


@pytest.mark.skipif(not processes.boot_id(), reason="this system has no id for a boot")
def test_pool_removes_incomplete_foreign_and_unflushed_spares(
    template: PostgreSqlTemplate, spares: TemplateSparePool
) -> None:
    incomplete = template.folder / f"{template.ensure_data_dir().parent.name}.spare-0.new-abc"
    other = template.folder / "16.1-of-another-template.spare-0"
    unflushed = template.folder / f"{template.ensure_data_dir().parent.name}.spare-of-an-earlier-boot0"
    for path in (incomplete, other, unflushed):
        path.mkdir()
    spares.start()
    wait_until(
        lambda: not any(path.exists() for path in (incomplete, other, unflushed)), "the stale spares are gone"
    )


def test_no_spare_is_created_when_disk_space_is_low(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(template_spares, "MIN_FREE_DISK_BYTES", 1 << 62)
    spares.start()
    template.copy_to(tmp_path / "one")
    spares.close()
    assert spare_numbers(template) == []
