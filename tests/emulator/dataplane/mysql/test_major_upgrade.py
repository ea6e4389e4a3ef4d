"""The prechecks and the files of a major version upgrade of MySQL."""

from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane.mysql import major_upgrade
from aurora_lab.emulator.dataplane.mysql.backup import MySqlArchive, MySqlBackup
from aurora_lab.emulator.dataplane.upgrading import UpgradeError
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError
from support.fakes.dataplane import add_instance, fake_mysql_servers, list_names, read_files, write_files
from support.fakes.runtime import FakeRuntime

VOLUME = {
    "table.ibd": "old",
    "auto.cnf": "uuid",
    "binlog.index": "",
    "binlog.000001": "",
    "lower_case_table_names": "1",
}


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_mysql_servers(tmp_path)
    created.sessions.expect("XA RECOVER", "information_schema")
    write_files(created.layout.seed, VOLUME)
    return created


def test_prechecks_name_each_object_that_the_new_version_refuses(servers: Any) -> None:
    assert list(major_upgrade.run_upgrade_prechecks(servers, "one")) == []
    keys = {"primary": "", "first": "`code`,`id`", "last": "`id`,`code`", "other": "`id`,`barcode`"}
    servers.sessions.answers = {
        "XA RECOVER": [(1,)],
        "auto_increment": [("shop", "prices", "id")],
        "sub_part": [("shop", table, "code", key) for table, key in keys.items()],
    }
    assert [
        problem.split(",")[0].split(":")[0] for problem in major_upgrade.run_upgrade_prechecks(servers, "one")
    ] == [
        "there are prepared XA transactions (see XA RECOVER)",
        "shop.prices.id is a FLOAT or DOUBLE column with AUTO_INCREMENT",
        *(f"shop.{table} is partitioned by KEY on code" for table in ("primary", "first", "last")),
    ]


def test_converted_copy_replaces_the_volume_its_readers_and_its_backup(servers: Any, tmp_path: Path) -> None:
    layout, runtime = servers.layout, FakeRuntime()
    backup = MySqlBackup(
        servers, MySqlArchive(servers.runtime, write_files(tmp_path / "backup", {"log/binlog.000001": ""}))
    )
    add_instance(servers, "reader")
    write_files(layout.volume, {"upgraded.new-1/data/file": "", "log.json": "{}"})
    runtime.on_start = lambda spec: write_files(
        spec.data.parent, {"data/table.ibd": "new", "data.log": b"done \xff"}
    )
    major_upgrade.create_upgraded_copy(
        servers, runtime, major_upgrade.prepare_upgrade_folder(servers), tmp_path / "log"
    )
    settings = runtime.started[0].spec.settings
    assert [
        settings[name]
        for name in ("super-read-only", "lower-case-table-names", "ssl-key", "loose-aurora-server-id")
    ] == [*("ON", "1", str(layout.key), "upgrade")]
    assert (runtime.events, runtime.flushed[0].name) == (["start upgrade", "stop upgrade"], "data")
    assert (read_files(layout.seed), (tmp_path / "log").read_text()) == (VOLUME, "done \ufffd")
    for _ in range(2):
        major_upgrade.activate_upgraded_copy(servers, backup)
    (base,) = backup.archive.manifest().bases
    assert (
        read_files(layout.seed)
        == read_files(Path(base.data))
        == {"table.ibd": "new", "lower_case_table_names": "1"}
    )
    assert (base.first_log, base.end_log, backup.archive.binlog_files()) == ("binlog.000001", "", [])
    assert (list_names(layout.volume), list_names(layout.instances)) == (["seed"], ["reader.d"])
    assert servers.runtime.events == ["kill reader"]


@pytest.mark.parametrize(("logged_error", "cause"), [("bad table", "bad table"), ("", "it exited")])
def test_failed_conversion_leaves_only_the_unchanged_volume(
    servers: Any, tmp_path: Path, logged_error: str, cause: str
) -> None:
    def fail(_: ServerSpec) -> None:
        error = ServerStartError("it exited")
        error.logged_error = logged_error
        raise error

    servers.runtime.on_start = fail
    data = major_upgrade.prepare_upgrade_folder(servers)
    with pytest.raises(UpgradeError, match=f"could not convert its data: {cause}$"):
        major_upgrade.create_upgraded_copy(servers, servers.runtime, data, tmp_path / "log")
    assert (list_names(servers.layout.volume), read_files(servers.layout.seed)) == (["seed"], VOLUME)
