"""The files and tool calls of a major version upgrade of PostgreSQL, on a fake runtime."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import connections, upgrading
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, WriterState
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.upgrade_checks import Extension
from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
from aurora_lab.emulator.runtime.base import ToolError
from support.fakes.dataplane import (
    PASSWORD,
    add_instance,
    fake_postgresql_servers,
    list_names,
    read_files,
    write_files,
)
from support.fakes.runtime import FakeRuntime
from support.fakes.script import patch_everywhere

REDO = "000000010000000000000007"


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A PostgreSQL 17 cluster whose writer `one` has no data checksums."""
    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect(
        "template0",
        "allow_system_table_mods",
        "FUNCTION",
        "VACUUM",
        "pg_extension",
        "pg_switch_wal",
        "CHECKPOINT",
    )
    add_instance(created, "one")
    created.layout.set_writer_state(WriterState("one"))
    control = f"Data page checksum version:  0\nLatest checkpoint's REDO WAL file:  {REDO}\n"
    created.runtime.tools["pg_controldata"] = lambda *_: control

    def connect(address: tuple[str, int], password: str, dbname: str) -> Any:
        assert (address[0], password) == ("127.0.0.1", PASSWORD)
        return created.sessions.open("new", dbname=dbname)

    patch_everywhere(monkeypatch, connections, connect=connect)
    return created


def new_runtime(version: str = "18.6") -> FakeRuntime:
    def initdb(_flag: str, data: str, password_file: str, *_: str) -> None:
        assert Path(password_file.removeprefix("--pwfile=")).read_text() == f"{PASSWORD}\n"
        Path(data).mkdir(exist_ok=True)

    runtime = FakeRuntime(version)
    runtime.tools = {"initdb": initdb, "pg_upgrade": lambda *_: ""}
    return runtime


@pytest.mark.parametrize("version", ["17.10", "18.6"])
def test_target_matches_the_old_volumes_checksums(servers: Any, version: str) -> None:
    runtime = new_runtime(version)
    data = upgrading.create_target_data_dir(servers, runtime)
    assert ("--no-data-checksums" in runtime.tool_calls[0].arguments) is (version == "18.6")
    assert list_names(data) == ["pg_hba.conf", "postgresql.conf"]
    assert (list_names(data.parent), runtime.started[0].is_running()) == (["data"], False)


def test_target_that_cannot_be_prepared_is_removed(servers: Any) -> None:
    servers.sessions.answers["VACUUM"] = psycopg.OperationalError("disk full")
    with pytest.raises(ClusterError, match="could not be prepared: disk full"):
        upgrading.create_target_data_dir(servers, new_runtime())
    assert list_names(servers.layout.volume) == ["writer.json"]


@pytest.mark.parametrize("version", ["17.10", "18.6"])
def test_upgrade_restores_extension_owners_and_keeps_only_the_published_logs(
    servers: Any, tmp_path: Path, version: str
) -> None:
    layout, runtime = servers.layout, new_runtime(version)
    logs = {
        f"pg_upgrade_output.d/{run}/log/pg_upgrade_{name}.log": b"\xff" + name.encode()
        for run in "12"
        for name in ("internal", "server", "utility")
    }
    data = write_files(layout.temp_path(layout.upgraded) / "data", logs)
    write_files(layout.folder, {"delete_old_cluster.sh": ""})
    servers.template.metadata().preload = ("rdsutils",)
    extensions = [
        Extension("postgres", "hstore", "ann"),
        Extension("shop", "postgis", "bob"),
        Extension("shop", "citext", "ann"),
    ]
    upgrading.run_pg_upgrade(servers, runtime, data, "one", tmp_path / "logs", extensions=extensions)
    (call,) = runtime.tool_calls
    assert ("--no-statistics" in call.arguments) is (version == "18.6")
    old_files = read_files(layout.data_dir("one"))
    assert old_files["postgresql.conf"].endswith("shared_preload_libraries = 'rdsutils'\n")
    assert old_files["pg_hba.conf"] == "local all rdsadmin scram-sha-256\n"
    assert {name.rpartition(".")[0]: text for name, text in read_files(tmp_path / "logs").items()} == {
        f"pg_upgrade_{name}.log": f"\ufffd{name}\n\ufffd{name}" for name in ("internal", "server")
    }
    for extension in extensions:
        ((place, text),) = servers.sessions.matching(f"'{extension.name}'")
        assert (place, f"'{extension.owner}'" in text) == (f"new/{extension.database}", True)
    assert list_names(layout.upgraded) == ["pg_hba.conf", "postgresql.conf"]
    assert (list_names(layout.volume), list_names(layout.folder)) == (
        ["upgraded", "writer.json"],
        ["instances", "secrets", "volume"],
    )
    assert (servers.runtime.events, runtime.flushed) == (["kill one"], [data])


@pytest.mark.parametrize(
    ("log", "reason"),
    [("pg_dump: error: no memory", "no memory"), ("", "pg_upgrade could not upgrade the cluster: exit 1")],
)
def test_failed_upgrade_is_explained_and_leaves_nothing_behind(
    servers: Any, tmp_path: Path, log: str, reason: str
) -> None:
    def fail(*_: str) -> None:
        raise ToolError("exit 1")

    layout, runtime = servers.layout, new_runtime()
    runtime.tools["pg_upgrade"] = fail
    data = write_files(
        layout.temp_path(layout.upgraded) / "data", {"pg_upgrade_output.d/1/log/pg_upgrade_dump_5.log": log}
    )
    with pytest.raises(upgrading.UpgradeError, match=f"^{reason}$"):
        upgrading.run_pg_upgrade(servers, runtime, data, "one", tmp_path / "logs")
    assert list_names(layout.volume) == ["writer.json"]
    assert read_files(layout.data_dir("one"))["postgresql.conf"].endswith("shared_preload_libraries = ''\n")


def test_switch_forgets_the_old_versions_state_but_keeps_the_faults(servers: Any, tmp_path: Path) -> None:
    layout = servers.layout
    stale = ("limits.json", "fork.json", "restarting.json", "seed/old", "nodes/epochs.json", "nodes/a1/wal")
    write_files(
        layout.volume,
        dict.fromkeys((*stale, "nodes/faults.json", "upgraded/new", "upgraded/pg_replslot/feed/state"), "{}"),
    )
    nodes = SimpleNamespace(folder=layout.volume / "nodes", stop=lambda: None)
    archive = BackupArchive(servers.runtime, write_files(tmp_path / "backup", {"log/old": ""}))
    for _ in range(2):
        upgrading.switch_to_upgraded_volume(servers, nodes, SimpleNamespace(archive=archive))
    assert sorted(read_files(layout.volume)) == [
        *(
            "birth.json",
            "boot.json",
            "nodes/faults.json",
            "seed/new",
            "seed/pg_replslot/feed/state",
            "writer.json",
        )
    ]
    (base,) = archive.manifest().bases
    assert (base.first_log, base.end_log, read_files(Path(base.data)), list_names(archive.segment_dir)) == (
        REDO,
        REDO,
        {"new": "{}"},
        [],
    )
    assert (layout.bootstrap_record(), layout.writer_state()) == (
        BootstrapRecord(Path(base.data), REDO),
        WriterState(),
    )
