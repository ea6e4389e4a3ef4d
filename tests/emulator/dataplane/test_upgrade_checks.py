"""The prechecks of a major version upgrade of PostgreSQL, on a scripted server."""

import shutil
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import upgrade_checks, wal_archive
from aurora_lab.emulator.dataplane.upgrade_checks import Extension
from aurora_lab.emulator.runtime import postgis
from support.fakes.dataplane import fake_postgresql_servers, write_files
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere, patch_imports


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("pg_database", "pg_attribute")
    created.sessions.answers["datconnlimit <> -2"] = [("postgres",), ("shop",)]
    return created


def only_in_shop(*rows: tuple[str, ...]) -> Any:
    return lambda place: {"one/postgres": [], "one/shop": rows}[place]


def test_blockers_are_named_with_their_database(servers: Any) -> None:
    servers.sessions.answers |= {
        "pg_prepared_xacts": [("a",), ("b",)],
        "NOT datallowconn": [("closed",)],
        "pg_event_trigger": only_in_shop(("audit",)),
        "collprovider": only_in_shop(("t.name",)),
        "pg_extension": only_in_shop(("shop", "hstore", "admin")),
        "pg_replication_slots": [("feed",)],
    }
    assert [
        problem.partition(":")[0] for problem in upgrade_checks.find_upgrade_blockers(servers, "one")
    ] == [
        "there are open prepared transactions (a, b)",
        "there are databases that don't allow connections (closed)",
        "there are event triggers (audit in the database shop)",
    ]
    assert upgrade_checks.find_icu_usage(servers, "one") == [
        "ICU collations are in use (t.name in the database shop)"
    ]
    assert upgrade_checks.list_extensions(servers, "one") == [Extension("shop", "hstore", "admin")]
    assert upgrade_checks.list_logical_slots(servers, "one") == ["feed"]


@pytest.mark.parametrize(
    ("preload", "name", "expected"),
    [("rdsutils", "postgis", True), ("rdsutils", "hstore", False), ("", "postgis", False)],
)
def test_postgis_is_the_labs_only_with_rdsutils(
    servers: Any, preload: str, name: str, expected: bool
) -> None:
    servers.template.metadata().preload = (preload,)
    assert upgrade_checks.uses_lab_postgis(servers, [Extension("shop", name, "admin")]) is expected


def test_postgis_is_fetched_for_both_versions_except_in_containers(
    servers: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    majors: list[int] = []
    patch_everywhere(monkeypatch, postgis, ensure_postgis=majors.append)
    runtime = FakeRuntime("18.6")
    assert (upgrade_checks.try_fetch_postgis(servers, runtime), majors) == ([], [17, 18])
    runtime.name = "containers"
    (problem,) = upgrade_checks.try_fetch_postgis(servers, runtime)
    assert (problem.endswith("run in containers"), majors) == (True, [17, 18])


@pytest.mark.parametrize(("free", "problems"), [((3 << 30) + 1, 0), (3 << 30, 1)])
def test_disk_needs_room_for_two_copies(
    servers: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, free: int, problems: int
) -> None:
    data = write_files(tmp_path / "data", {"a": "", "base/b": "", "base/c": ""})
    patch_imports(monkeypatch, upgrade_checks, wal_archive, file_size=lambda file: (1 << 29) * file.is_file())
    patch_everywhere(
        monkeypatch, shutil, disk_usage=lambda folder: SimpleNamespace(free=free * folder.is_dir())
    )
    message = "the upgrade needs 3.0 GB of disk space, but only 3.0 GB is free"
    assert upgrade_checks.find_disk_space_problems(servers, data) == [message] * problems
