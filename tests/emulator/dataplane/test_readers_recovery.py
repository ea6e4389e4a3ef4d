"""Which way of starting a reader is chosen when a faster one fails, on scripted servers."""

from pathlib import Path
from typing import Any

import pytest

from aurora_lab.common import ports
from aurora_lab.emulator.dataplane import readers
from aurora_lab.emulator.dataplane.layout import WriterState
from aurora_lab.emulator.dataplane.types import (
    InstanceSpec,
    NotReachableError,
    NotTheWriterError,
)
from aurora_lab.emulator.runtime.base import ServerSpec, ServerStartError, ToolError
from aurora_lab.emulator.runtime.errors import IpcLimitError
from support.fakes.dataplane import add_instance, fail_with, fake_postgresql_servers, segment, write_files
from support.fakes.script import patch_imports


@pytest.fixture
def servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """The writer `one`, from which every reader streams at once."""

    def pg_basebackup(_flag: str, target: str, *_: str) -> None:
        write_files(Path(target), {"origin": "base backup"})

    created = fake_postgresql_servers(tmp_path)
    created.sessions.expect("pg_reload_conf", "CHECKPOINT")
    add_instance(created, "one")
    created.layout.set_writer_state(WriterState("one"))
    created.replica_lag_ms = 250
    created.sessions.answers = {
        "pg_is_in_recovery": lambda name: [(name != "one",)],
        "pg_logical_emit_message": [("0/1",)],
        "pg_stat_replication": [("two",)],
        "pg_stat_wal_receiver": [("one", 6001)],
    }
    created.runtime.tools = {
        "pg_basebackup": pg_basebackup,
        "pg_controldata": lambda *_: "Database cluster state: in production",
        "postgres": lambda *_: "",
    }
    patch_imports(
        monkeypatch, readers, ports, is_port_free=lambda host, port: (host, port) == ("127.0.0.1", 6002)
    )
    return created


def origin(servers: Any) -> str:
    assert servers.layout.all_stale_files() == []
    assert servers.layout.is_standby("two")
    return (servers.layout.data_dir("two") / "origin").read_text()


def has_replica_lag(servers: Any, name: str) -> bool:
    return "250" in "".join(
        line
        for line in (servers.layout.data_dir(name) / "postgresql.conf").read_text().splitlines()
        if "apply_delay" in line
    )


@pytest.mark.parametrize(
    ("limits", "is_hung", "events"),
    [
        (None, False, ["reload two"]),
        ({"max_connections": 99}, False, ["kill two", "start two"]),
        (None, True, ["kill two", "start two"]),
    ],
)
def test_running_reader_is_repointed_unless_it_hangs_or_its_limits_are_too_low(
    servers: Any, limits: dict[str, int] | None, is_hung: bool, events: list[str]
) -> None:
    spec = add_instance(
        servers, "two", standby=True, limits=limits and {**servers.layout.writer_limits().current, **limits}
    )
    if is_hung:
        servers.sessions.answers["pg_is_in_recovery"] = {
            "one": [(False,)],
            "two": NotReachableError("no answer"),
        }.get
    assert readers.start_reader(servers, spec, "one") == ()
    assert (servers.runtime.events, origin(servers), has_replica_lag(servers, "two")) == (events, "two", True)


def test_reader_whose_data_does_not_start_gets_a_base_backup(servers: Any) -> None:
    def start(spec: ServerSpec) -> None:
        if (spec.data / "origin").read_text() == "two":
            raise ServerStartError("damaged")

    servers.runtime.on_start = start
    readers.start_reader(servers, add_instance(servers, "two", running=False, standby=True), "one")
    assert origin(servers) == "base backup"


@pytest.mark.parametrize(
    ("error", "writer_dies", "message"),
    [
        (IpcLimitError("no semaphores"), False, "no semaphores"),
        (ServerStartError("it exited"), True, "The writer one has died, so two is waiting"),
        (ServerStartError("it exited"), False, "no base backup"),
    ],
)
def test_reader_keeps_its_data_unless_a_new_copy_is_complete(
    servers: Any, error: Exception, writer_dies: bool, message: str
) -> None:
    def start(_: ServerSpec) -> None:
        if writer_dies:
            servers.kill("one")
        raise error

    servers.runtime.on_start = start
    servers.runtime.tools["pg_basebackup"] = fail_with(ToolError("no base backup"))
    with pytest.raises((ToolError, NotReachableError), match=message):
        readers.start_reader(servers, add_instance(servers, "two", running=False, standby=True), "one")
    assert origin(servers) == "two"


def test_reader_that_logs_an_unrecoverable_error_is_recreated(
    servers: Any, caplog: pytest.LogCaptureFixture
) -> None:
    def wal_senders(*_: object) -> list[tuple[int]]:
        servers.layout.server_log("two").write_text("FATAL: database system identifier differs\n")
        return [(1,)] if origin(servers) == "base backup" else []

    servers.sessions.answers["pg_stat_replication"] = wal_senders
    readers.start_reader(servers, add_instance(servers, "two", running=False, standby=True), "one")
    assert servers.runtime.events == ["start two", "kill two", "start two"]
    assert "two does not stream from one: FATAL: database system identifier differs" in caplog.messages


@pytest.mark.parametrize("running", [False, True])
def test_reader_waits_for_a_writer_that_does_not_respond(servers: Any, running: bool) -> None:
    servers.sessions.answers["pg_logical_emit_message"] = NotReachableError()
    with pytest.raises(NotReachableError, match="The writer one is not responding, so two is waiting"):
        readers.start_reader(servers, add_instance(servers, "two", running=running, standby=True), "one")
    assert (origin(servers), servers.find("two").is_running()) == ("two", True)


def test_standby_is_no_source_for_a_reader(servers: Any) -> None:
    servers.sessions.answers["pg_is_in_recovery"] = [(True,)]
    with pytest.raises(NotTheWriterError, match="has not become the writer yet"):
        readers.start_reader(servers, InstanceSpec("two", "two", 6002), "one")


@pytest.mark.parametrize(("needed", "expected"), [(5, "two"), (4, "base backup")])
def test_former_writer_is_rewound_if_the_writer_still_has_the_wal(
    servers: Any, needed: int, expected: str
) -> None:
    def pg_rewind(*arguments: str) -> None:
        label = f"START WAL LOCATION: 0/0 (file {segment(needed)})"
        write_files(Path(arguments[arguments.index("-D") + 1]), {"backup_label": label})

    servers.runtime.tools["pg_rewind"] = pg_rewind
    write_files(servers.layout.data_dir("one") / "pg_wal", {segment(5): "", segment(6): ""})
    readers.start_reader(servers, add_instance(servers, "two", running=False), "one")
    assert origin(servers) == expected


def test_readers_that_stream_from_a_new_writer_get_their_lag_back(servers: Any) -> None:
    add_instance(servers, "two", standby=True)
    add_instance(servers, "low", standby=True, limits={})
    add_instance(servers, "dead", standby=True, running=False)
    assert readers.repoint_all_and_wait(servers, ["dead", "low", "two"], "one") == {"two"}
    assert has_replica_lag(servers, "two")
    servers.sessions.answers["pg_logical_emit_message"] = NotReachableError()
    assert readers.repoint_all_and_wait(servers, ["two"], "one") == set()


def test_higher_limits_restart_open_readers_and_finish_an_interrupted_restart(servers: Any) -> None:
    layout = servers.layout
    limits = {**layout.writer_limits().current, "max_connections": 200}
    for name, options in {
        "low": {},
        "high": {"limits": limits},
        "starting": {},
        "interrupted": {"running": False},
    }.items():
        add_instance(servers, name, standby=True, **options)
    layout.set_restarting_readers(["interrupted", "starting"])
    servers.sessions.answers["pg_is_in_recovery"] = lambda name: (
        NotReachableError() if name == "starting" else [(True,)]
    )
    readers.restart_for_higher_limits(servers, limits)
    assert servers.runtime.events == ["stop starting", "start interrupted", "stop low", "start low"]
    assert (layout.instance_record("low").limits, layout.restarting_readers()) == (limits, [])
