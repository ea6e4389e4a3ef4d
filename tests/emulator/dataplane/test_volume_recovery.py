"""Opening a volume after an interrupted promotion or a lost password, on scripted servers."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import psycopg
import pytest

from aurora_lab.emulator.dataplane import connections, volume
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, WriterState
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    MasterUser,
    NotTheWriterError,
)
from support.fakes.dataplane import (
    PASSWORD,
    add_instance,
    fail_with,
    fake_postgresql_servers,
    list_names,
    segment,
    write_files,
)
from support.fakes.script import patch_everywhere

MASTER = MasterUser("admin", "secret")


@pytest.fixture
def servers(tmp_path: Path) -> Any:
    created = fake_postgresql_servers(tmp_path)
    add_instance(created, "one")
    return created


def test_writer_cancels_a_promotion_only_while_the_successor_is_a_standby(servers: Any) -> None:
    layout = servers.layout
    add_instance(servers, "two", standby=True)
    write_files(layout.data_dir("two"), {"pg_replslot/feed/state": ""})
    for successor in ("two", "without-data"):
        layout.set_writer_state(WriterState("one", successor))
        volume.attach_volume(servers, "one")
        assert layout.writer_state() == WriterState("one")
    assert (servers.runtime.events, list_names(layout.data_dir("two") / "pg_replslot")) == (["kill two"], [])
    add_instance(servers, "three")
    layout.set_writer_state(WriterState("one", "three"))
    with pytest.raises(NotTheWriterError, match="three has been promoted"):
        volume.attach_volume(servers, "one")
    assert servers.find("three") is not None


def test_bootstrap_that_has_already_set_the_password_is_not_repeated(
    servers: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    refusals = iter(["the database system is starting up", "password authentication failed"])

    def connect(_address: object, password: str) -> SimpleNamespace:
        if password != PASSWORD:
            raise psycopg.OperationalError(next(refusals))
        return SimpleNamespace(close=lambda: None)

    patch_everywhere(monkeypatch, connections, connect=connect)
    servers.layout.set_bootstrap_record(
        BootstrapRecord(Path("template"), segment(1), MASTER, "shop", "second")
    )
    volume.bootstrap_volume(servers, "one")
    assert (servers.runtime.events, servers.sessions.statements) == ([], [])
    assert servers.layout.bootstrap_record() == BootstrapRecord(Path("template"), segment(1))


@pytest.mark.parametrize(
    ("refusal", "message", "events"),
    [
        (
            "password authentication failed",
            "administrator cannot log in to the cluster volume",
            ["stop one", "start one"],
        ),
        ("timeout expired\ndetails", r"one is not responding \(timeout expired\)", []),
    ],
)
def test_only_a_wrong_password_is_reset_in_single_user_mode(
    servers: Any, monkeypatch: pytest.MonkeyPatch, refusal: str, message: str, events: list[str]
) -> None:
    patch_everywhere(monkeypatch, connections, connect=fail_with(psycopg.OperationalError(refusal)))
    servers.runtime.tools["postgres"] = lambda *_: ""
    servers.layout.set_bootstrap_record(
        pending := BootstrapRecord(Path("template"), segment(1), MASTER, "shop", "second")
    )
    with pytest.raises(ClusterError, match=message):
        volume.bootstrap_volume(servers, "one")
    assert (servers.runtime.events, servers.layout.bootstrap_record()) == (events, pending)
    assert bool(servers.runtime.tool_calls) is bool(events)
