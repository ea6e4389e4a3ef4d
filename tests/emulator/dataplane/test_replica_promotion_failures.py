"""Steps of a promotion that wait or fail, on scripted servers."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import replica_promotion
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    NotReachableError,
)
from aurora_lab.emulator.runtime.base import ToolError
from support.fakes.dataplane import (
    add_instance,
    fail_with,
    fake_postgresql_servers,
    read_files,
    segment,
    write_files,
)


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.setattr(replica_promotion, "PROMOTION_TIMEOUT_SECONDS", 0.0)
    created = fake_postgresql_servers(tmp_path)
    add_instance(created, "two", standby=True)
    return created


@pytest.mark.parametrize(
    ("requested", "times", "message"),
    [
        (segment(5, 1), 1, "did not catch up"),
        ("00000003.history", 99, "did not catch up"),
        (segment(4, 2), 1, "did not catch up"),
        (segment(4, 2), 2, "two is too far behind"),
        (segment(3, 2), 20, "did not catch up"),
        (segment(3, 2), 21, "two is too far behind"),
    ],
)
def test_standby_is_too_far_behind_once_it_keeps_asking_for_wal_that_is_gone(
    servers: Any, tmp_path: Path, requested: str, times: int, message: str
) -> None:
    def request_wal(name: str) -> list[Any]:
        write_files(next(servers.layout.state_dir(name).glob("asked-*")), {requested: "x" * times})
        return []

    servers.sessions.answers["pg_reload_conf"] = request_wal
    write_files(servers.layout.data_dir("two") / "pg_wal", {segment(3, 1): "incomplete"})
    source = write_files(tmp_path / "durable", {segment(5, 1): "", segment(6, 2): ""})
    with pytest.raises(ClusterError, match=message):
        replica_promotion.catch_up_from_folders(servers, "two", [source])


def test_standby_is_rebuilt_from_a_copy_of_the_backup_or_left_as_it_is(servers: Any) -> None:
    layout = servers.layout
    broken = SimpleNamespace(export_image=fail_with(OSError("disk full")))
    with pytest.raises(ToolError, match="two could not be rebuilt from the volume: disk full"):
        replica_promotion.rebuild_standby_from_volume(servers, broken, "two")
    assert (servers.runtime.events, read_files(layout.data_dir("two"))["origin"]) == ([], "two")
    files = dict.fromkeys(
        ["base/recovery.signal", "base/postmaster.pid", "base/pg_wal/keep", f"log/{segment(2)}.partial"],
        "backup",
    )
    backup = SimpleNamespace(export_image=lambda target, _writer: write_files(target, files))
    replica_promotion.rebuild_standby_from_volume(servers, backup, "two")
    assert read_files(layout.data_dir("two")) == {
        "standby.signal": "",
        "pg_wal/keep": "backup",
        f"pg_wal/{segment(2)}": "backup",
    }
    assert (servers.runtime.events, layout.all_stale_files()) == (["kill two"], [])


@pytest.mark.parametrize(
    ("refusal", "message"),
    [("password authentication failed", "did not replay its WAL within 0 s"), ("no answer", "no answer")],
)
def test_detached_standby_is_awaited_only_while_it_refuses_the_password(
    servers: Any, monkeypatch: pytest.MonkeyPatch, refusal: str, message: str
) -> None:
    monkeypatch.setattr(replica_promotion, "REPLAY_STALL_SECONDS", 0.0)
    servers.sessions.answers["pg_is_in_recovery"] = NotReachableError(refusal)
    with pytest.raises(NotReachableError, match=message):
        replica_promotion.start_detached_standby(
            servers, add_instance(servers, "three", running=False, standby=True)
        )
    assert servers.runtime.events == ["start three"]
