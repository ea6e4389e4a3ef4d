"""The storage server of a secondary cluster, on scripted servers."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.dataplane import global_plane
from aurora_lab.emulator.dataplane.global_plane import GlobalPlane, ReplicationSource
from aurora_lab.emulator.dataplane.layout import BootstrapRecord, WriterState
from aurora_lab.emulator.dataplane.types import (
    ClusterError,
    InstanceSpec,
    NotReachableError,
)
from aurora_lab.emulator.runtime import processes
from support.fakes.dataplane import fake_plane, list_names, read_files, write_files
from support.fakes.script import patch_everywhere

SPEC = InstanceSpec("secondary", "storage-ONE", 6005)
SOURCE = ReplicationSource(
    ("primary", 7001), ("link", 7002), "passwords", {"max_connections": 500}, "its_slot"
)


@pytest.fixture
def plane(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A secondary cluster that replicates from SOURCE."""

    def pg_basebackup(_flag: str, target: str, *_: str) -> None:
        write_files(Path(target), {"postgresql.auto.conf": "synchronous_standby_names = 'standby'"})

    patch_everywhere(monkeypatch, processes, boot_id=lambda: "first boot")
    created = fake_plane(GlobalPlane, tmp_path)
    created.servers.sessions.expect("pg_reload_conf", "pg_promote")
    created.servers.runtime.tools["pg_basebackup"] = pg_basebackup
    created.replicate_from_primary(
        SPEC, replace(SOURCE, limits={**created.layout.writer_limits().current, **SOURCE.limits})
    )
    return created


def test_storage_server_is_copied_from_the_writer_and_streams_through_the_link(plane: Any) -> None:
    layout, runtime = plane.layout, plane.servers.runtime
    files = read_files(layout.data_dir(SPEC.name))
    (call,) = runtime.tool_calls
    assert plane.servers.primary_conninfo(SPEC.name, SOURCE.writer) in call.arguments
    assert (files["standby.signal"], files["postgresql.auto.conf"], layout.passfile.read_text()) == (
        "",
        "",
        "passwords",
    )
    assert all(part in files["postgresql.conf"] for part in ("link", "7002", "its_slot"))
    assert layout.instance_record(SPEC.name).limits["max_connections"] == 500
    assert (layout.writer_state(), plane.writer_address()) == (WriterState(SPEC.name), None)
    assert (plane.has_primary(SPEC.resource_id), plane.has_storage_data(SPEC.resource_id)) == (True, True)


def test_running_storage_server_is_reloaded_only_for_a_new_link(plane: Any) -> None:
    source = replace(SOURCE, limits=plane.layout.writer_limits().current)
    reloads = []
    for link in (SOURCE.link, ("link", 7003)):
        plane.replicate_from_primary(SPEC, replace(source, link=link))
        reloads.append(len(plane.servers.sessions.matching("pg_reload_conf")))
    assert (reloads, plane.servers.runtime.events) == ([0, 1], ["start storage-one"])


def test_storage_server_starts_without_its_primary_unless_the_machine_has_rebooted(
    plane: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    plane.servers.kill(SPEC.name)
    assert (plane.start_without_primary(SPEC), plane.has_primary(SPEC.name)) == (True, False)
    assert plane.layout.instance_record(SPEC.name).limits["max_connections"] == 500
    assert plane.start_without_primary(InstanceSpec("other", "storage-other", 6006)) is False
    patch_everywhere(monkeypatch, processes, boot_id=lambda: "second boot")
    assert plane.start_without_primary(SPEC) is False
    plane.replicate_from_primary(SPEC, replace(SOURCE, limits=plane.layout.writer_limits().current))
    assert (len(plane.servers.runtime.tool_calls), plane.start_without_primary(SPEC)) == (2, True)


@pytest.mark.parametrize(
    ("line", "needs_rebuild"),
    [
        ("12:00 UTC::@:[7]:FATAL: database system identifier differs", True),
        (
            "12:00 UTC:127.0.0.1(5):rdsrepladmin@[unknown]:[7]:ERROR: database system identifier differs",
            False,
        ),
        ("12:00 UTC::@:[7]:FATAL: could not connect to the primary server", False),
    ],
    ids=["its own", "a reader's", "transient"],
)
def test_only_its_own_unrecoverable_error_calls_for_a_rebuild(
    plane: Any, line: str, needs_rebuild: bool
) -> None:
    plane.layout.server_log(SPEC.name).write_text(f"{line}\n")
    assert plane.needs_storage_rebuild(SPEC.resource_id) is needs_rebuild
    plane.remove_storage_server(SPEC.resource_id)
    assert (plane.needs_storage_rebuild(SPEC.resource_id), plane.has_storage_data(SPEC.resource_id)) == (
        False,
        False,
    )


def test_promoted_storage_server_becomes_a_volume_without_a_writer(
    plane: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    layout, answers = plane.layout, plane.servers.sessions.answers
    monkeypatch.setattr(global_plane, "PROMOTION_TIMEOUT_SECONDS", 0.0)
    answers["pg_is_in_recovery"] = [(True,)]
    with pytest.raises(ClusterError, match="not promoted within 0 s"):
        plane.promote_storage_server(SPEC)
    answers |= {"pg_is_in_recovery": [(False,)], "pg_promote": ClusterError("recovery is not in progress")}
    write_files(layout.folder, {"volume/seed/stale": "", f"instances/{SPEC.name}.log.1": ""})
    for _ in range(2):
        plane.promote_storage_server(SPEC)
    assert (layout.writer_state(), list_names(layout.instances), "stale" in read_files(layout.seed)) == (
        WriterState(),
        [],
        False,
    )
    assert layout.bootstrap_record() == BootstrapRecord(plane.servers.template.ensure_data_dir(), "")
    assert plane.servers.runtime.events == ["start storage-one", "stop storage-one"]


def test_cluster_without_a_writer_is_no_replication_source(tmp_path: Path) -> None:
    primary = fake_plane(GlobalPlane, tmp_path)
    for action in (primary.wal_sender_status, lambda: primary.as_replication_source(SOURCE.link)):
        with pytest.raises(NotReachableError, match="has no writer"):
            action()
