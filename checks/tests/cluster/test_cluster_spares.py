"""Spare copies of the template: taken by a rename, made anew, and never needed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.dataplane import template_spares
from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate
from aurora_lab.emulator.dataplane.template_spares import TemplateSparePool
from support.live.cluster import ClusterFactory, wait_until


@pytest.fixture
def template(embedded_cluster_factory: ClusterFactory, tmp_path: Path) -> PostgreSqlTemplate:
    """A template of the test's own, so that nobody else takes its spares."""
    made = PostgreSqlTemplate(embedded_cluster_factory.runtime, tmp_path / "template")
    source = embedded_cluster_factory.template.ensure_data_dir().parent
    made.folder.mkdir()
    embedded_cluster_factory.runtime.copy_tree(source, made.folder / source.name)
    return made


@pytest.fixture
def spares(template: PostgreSqlTemplate) -> Iterator[TemplateSparePool]:
    made = TemplateSparePool(template, count=2, delay=0.01)
    yield made
    made.close()


def complete(template: PostgreSqlTemplate) -> list[Path]:
    return sorted(path for path in template.folder.glob("*.spare-*") if ".new-" not in path.name)


def there(template: PostgreSqlTemplate) -> list[str]:
    return [path.name[-1] for path in complete(template)]


def test_a_spare_is_taken_by_a_rename_and_made_anew(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path
) -> None:
    spares.start()
    wait_until(lambda: there(template) == ["0", "1"], "both spares are there")
    number = complete(template)[0].stat().st_ino
    template.copy_to(tmp_path / "one")
    assert (tmp_path / "one").stat().st_ino == number
    assert (tmp_path / "one" / "PG_VERSION").read_text() == (
        template.ensure_data_dir() / "PG_VERSION"
    ).read_text()
    wait_until(lambda: there(template) == ["0", "1"], "there are two again")


def test_without_a_spare_the_template_is_copied(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path
) -> None:
    template.copy_to(tmp_path / "before")
    assert there(template) == []
    spares.start()
    spares.close()
    for path in complete(template):
        template.runtime.remove_tree(path)
    template.copy_to(tmp_path / "after")
    for name in ("before", "after"):
        assert (tmp_path / name / "PG_VERSION").exists()


def test_what_a_dead_attempt_left_is_removed(template: PostgreSqlTemplate, spares: TemplateSparePool) -> None:
    half = template.folder / f"{template.ensure_data_dir().parent.name}.spare-0.new-abc"
    other = template.folder / "16.1-of-another-template.spare-0"
    unflushed = template.folder / f"{template.ensure_data_dir().parent.name}.spare-of-an-earlier-boot0"
    for path in (half, other, unflushed):
        path.mkdir()
    spares.start()
    wait_until(lambda: not any(path.exists() for path in (half, other, unflushed)), "the rubbish is gone")


def test_no_spare_is_made_where_the_disk_has_no_room(
    template: PostgreSqlTemplate, spares: TemplateSparePool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(template_spares, "MIN_FREE_DISK_BYTES", 1 << 62)
    spares.start()
    template.copy_to(tmp_path / "one")
    spares.close()
    assert there(template) == []
