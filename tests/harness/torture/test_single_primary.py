"""Tests the bulk load and the check of the restore window, which RDS instances and DSQL clusters share."""

import json
import time
from itertools import islice

import pytest

from aurora_lab.emulator.dataplane.wal_archive import MAX_ARCHIVE_BYTES
from aurora_lab.emulator.runtime import processes
from aurora_lab.harness.torture import single_primary
from aurora_lab.harness.torture.single_primary import SinglePrimaryTarget
from support.fakes.script import in_turn, patch_everywhere, patch_imports
from support.fakes.scripted_region import REGION_DOWN
from support.fakes.sql import FakePostgres

pytestmark = pytest.mark.extended

NOW = 1_000_000
RETENTION_SECONDS = 35 * 86_400 / 30
"""35 days on the target's lab clock."""
FIRST_SEGMENT = "000000010000000100000000"
FULL = (1 << 32) + MAX_ARCHIVE_BYTES
LOST = "the restore window has shrunk, though the backup wasn't full: WAL was lost"


class Target(SinglePrimaryTarget):
    @property
    def backup_folder(self):
        return self.home.data

    def server_ports(self):
        return {"primary": 6001, "standby": 6002}

    def status(self):
        return {"endpoint": "primary.test"}

    def wait_for(self, condition, what):
        if not condition():
            raise TimeoutError(what)

    def write_manifest(self, *times, **fields):
        bases = [{"at": at, "first_log": FIRST_SEGMENT} for at in times]
        (self.backup_folder / "backup.json").write_text(json.dumps({"bases": bases, **fields}))


@pytest.fixture
def target(create_target, monkeypatch):
    patch_imports(monkeypatch, single_primary, time, time=lambda: NOW)
    return create_target(Target)


@pytest.mark.parametrize(
    ("before", "after", "fields", "has_event", "violations"),
    [
        ([], [NOW], {}, False, []),
        ([NOW - 9], [NOW - 9, NOW], {}, False, []),
        ([NOW - 9, NOW - 5], [NOW - 9], {}, False, []),
        ([NOW - RETENTION_SECONDS - 1], [NOW], {}, False, []),
        ([NOW - RETENTION_SECONDS], [NOW], {}, True, [LOST]),
        ([NOW - 9], [], {}, True, [LOST]),
        ([NOW - 9], [NOW], {"end_lsn": FULL}, True, [LOST]),
        ([NOW - 9], [NOW], {"end_lsn": FULL + 1}, True, []),
        (
            [NOW - 9],
            [NOW],
            {"end_lsn": FULL + 1},
            False,
            ["an event says that the restore window has shrunk"],
        ),
    ],
)
def test_window_may_shrink_only_by_age_or_when_full_and_announced(
    target, *, before, after, fields, has_event, violations
):
    if before:
        target.write_manifest(*before)
    if not has_event:
        target.has_window_shrink_event = lambda: False
    reported = []
    with target.check_restore_window(reported):
        target.write_manifest(*after, **fields)
    assert reported == violations


def test_bulk_load_refills_its_table_until_there_is_a_new_base_backup(target, probes):
    database = FakePostgres({"TABLE": None, "INSERT": None})
    target.connect = lambda host: database.connect(host=host)
    assert target.newest_base_backup_time() == 0
    target.write_manifest(NOW)
    with target.bulk_load():
        (probe,) = probes
        list(islice(probe.open_session(), 20))
        assert database.find("INSERT")
        target.write_manifest(NOW, NOW + 1)
        database.statements.clear()
        list(islice(probe.open_session(), 20))
    assert (database.statements, probe.is_closed) == ([], True)


def test_bulk_load_without_a_new_base_backup_times_out_and_stops(target, probes):
    target.write_manifest(NOW)
    with pytest.raises(TimeoutError, match="a new base backup is taken"), target.bulk_load():
        assert not probes[0].is_closed
    assert probes[0].is_closed


def test_server_is_found_by_its_port_and_killed_once(target, start_process, monkeypatch):
    killed = []

    def kill_server(process, folder):
        killed.append((process, folder))
        processes.freeze(process)

    data = target.home.data
    primary, standby = (
        start_process("postgres", "-D", data / "db", "-p", port, cwd=data) for port in (6001, 6002)
    )
    patch_everywhere(monkeypatch, processes, kill_server=kill_server)
    assert [target.kill_server("standby"), target.kill_server("standby")] == [True, False]
    assert (killed, target.server_processes("primary", "standby")) == ([(standby, data)], [primary])


def test_only_partial_segments_are_unflushed(target):
    folder = target.backup_folder / "log"
    folder.mkdir()
    for name in ("01", "02.partial"):
        (folder / name).touch()
    assert target.unflushed_files() == [folder / "02.partial"]


def test_any_change_of_a_databases_status_is_progress(target, scripted):
    status = {"databases": [{"id": "pg", "status": "creating"}], "dsql": [{"id": "abc", "status": "ACTIVE"}]}
    scripted.lab.answers["status"] = in_turn(status, REGION_DOWN)
    assert target.progress_snapshot() == str([("pg", "creating"), ("abc", "ACTIVE")])
    assert target.progress_snapshot() == ""
