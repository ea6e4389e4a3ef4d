"""The WAL that a promoted standby gets for several logical slots, with real files and a fake server."""

import pytest

from aurora_lab.emulator.dataplane import replication_slots, wal
from aurora_lab.emulator.dataplane.wal_files import SEGMENT_BYTES
from support.fakes.dataplane import add_instance, fake_postgresql_servers, write_files

REPLAYED_SEGMENT = 5


@pytest.mark.parametrize(
    ("slots", "copied"),
    [
        ({"a": 2, "b": 4}, [2, 3, 4, 5]),
        ({"a": 4, "b": 2}, [2, 3, 4, 5]),
        ({"lost": None, "b": 4}, [4, 5]),
        ({"lost": None}, []),
    ],
)
def test_standby_gets_every_slot_and_the_wal_of_the_slowest(tmp_path, slots, copied):
    servers = fake_postgresql_servers(tmp_path)
    servers.sessions.answers["pg_last_wal_replay_lsn"] = [(REPLAYED_SEGMENT * SEGMENT_BYTES + 8,)]
    standby = add_instance(servers, "standby", standby=True)
    source, target = tmp_path / "writer", servers.layout.data_dir("standby")
    for data in (source, target):
        (data / "pg_wal").mkdir(parents=True)
        (data / "pg_replslot").mkdir()
    for number in range(1, REPLAYED_SEGMENT + 2):
        (source / "pg_wal" / wal.segment_name(1, number * SEGMENT_BYTES)).touch()
    lsns = {name: 0 if segment is None else segment * SEGMENT_BYTES + 8 for name, segment in slots.items()}
    for name, lsn in lsns.items():
        (source / "pg_replslot" / name).mkdir()
        (source / "pg_replslot" / name / "state").write_bytes(replication_slots._SLOT_STATE.pack(1, lsn))
    assert replication_slots.promote_with_slots(servers, standby, source, "false") == ()

    assert replication_slots.read_logical_slots(target) == lsns
    segments = sorted(wal.segment_start(file.name) // SEGMENT_BYTES for file in (target / "pg_wal").iterdir())
    assert segments == copied


def test_standby_that_has_the_old_wal_level_restarts_with_the_one_that_slots_need(tmp_path, monkeypatch):
    servers = fake_postgresql_servers(tmp_path)
    servers.sessions.answers["pg_last_wal_replay_lsn"] = [(8,)]
    standby = add_instance(servers, "standby", standby=True)
    (servers.layout.data_dir("standby") / "pg_replslot").mkdir()
    write_files(tmp_path / "writer/pg_replslot/feed", {"state": replication_slots._SLOT_STATE.pack(1, 0)})
    started = []
    monkeypatch.setattr(servers, "start", lambda spec, **_: started.append(spec.parameters))
    assert replication_slots.promote_with_slots(servers, standby, tmp_path / "writer", "false") == ()
    assert started == [{"wal_level": "logical"}]
