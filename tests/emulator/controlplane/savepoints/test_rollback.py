"""Tests what a rollback does to documents, files and history, and when it refuses. See also `test_plan.py`."""

import json
import shutil
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace
from unittest.mock import Mock, call

import pytest

from aurora_lab.common.changes import Change, Preview, Verb
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.lab_api.lookups import LabError
from aurora_lab.emulator.controlplane.migration.state_file import SCRIPT
from aurora_lab.emulator.controlplane.proxies.controller import ProxyController
from aurora_lab.emulator.controlplane.savepoints import lesson, rollback, storage
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.dataplane.types import ClusterError
from aurora_lab.emulator.dataplane.write_history import ANY_DATA, UNREADABLE_DATA
from support.fakes.clock import FakeClock
from support.fakes.script import patch_imports
from support.fakes.stored_lab import LESSON, StoredLab, acting_as

WEST = "us-west-2"
SHOP = ("cluster", "shop", WEST)
WRITTEN = Change(Verb.WRITTEN, *SHOP, *ANY_DATA)
GROUP = "DBClusterParameterGroup"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.setattr(storage, "MIN_FREE_BYTES", 0)
    FakeClock(monkeypatch)
    stored = StoredLab(tmp_path)
    yield stored
    for region in stored.all():
        region.store.close()


@pytest.fixture
def rows(lab):
    """The file of the cluster `shop`, which the lesson's first cell has created."""
    with lab.cell():
        (file := lab.first.add_cluster("shop")).write_text("a")
    return file


def documents(lab):
    kinds = ("DBCluster", "DBInstance", GROUP, "Ledger", "Tags", "DBClusterSnapshot")
    return [{kind: dict(region.store.view(kind)) for kind in kinds} for region in lab.all()]


def test_lessons_resources_return_in_all_regions_and_the_users_stay(lab, rows):
    west, east = lab.all()
    with acting_as("user"):
        own = east.add_cluster("shop")
    with lab.cell():
        west.store.put(GROUP, "old", {"Description": "old"})
        west.store.put("Ledger", "1", {"kind": "cluster", "id": "cluster-SHOP"})
        west.store.put("Ledger", "2", {"kind": "cluster", "id": "cluster-OWN"})
    before = documents(lab)
    controller = west.controllers["cluster-SHOP"]
    # A step that is still running stores more.
    controller.stop_reconciling.side_effect = lambda: west.add_instance("late", "shop")
    with lab.cell():
        rows.write_text("ab")
        west.add_instance("shop-2", "shop")
        west.change(GROUP, "old", Description="new")
        west.store.put(GROUP, "new", {"Description": "x"})
        west.store.put("Ledger", "3", {"kind": "instance", "cluster": "cluster-SHOP"})
        far = east.add_cluster("far")
    own.write_text("mine")
    assert lab.preview() == lab.undo()
    assert documents(lab) == before
    assert (rows.read_text(), far.parent.exists(), own.read_text()) == ("a", False, "mine")
    assert (set(west.controllers), set(east.controllers)) == ({"cluster-SHOP"}, {"cluster-SHOP"})
    assert controller.plane.kill_all.called
    assert west.controllers["cluster-SHOP"] is not controller
    assert not east.controllers["cluster-SHOP"].plane.kill_all.called
    assert lab.preview() == Preview()


def test_deleted_cluster_returns_and_its_retained_backup_and_final_snapshot_go(lab, rows):
    west = lab.first
    before = documents(lab)
    folders = [west.home.bucket / "backups/cluster-shop", west.home.bucket / "snapshots/snapshot-1"]
    with lab.cell():
        west.store.delete("DBCluster", "shop")
        west.store.delete("DBInstance", "shop-1")
        shutil.rmtree(rows.parent)
        west.store.put("DBClusterAutomatedBackup", "cluster-SHOP", {})
        last = {"SnapshotType": "manual", "Status": "available", "_lab": {"folder": "snapshot-1"}}
        west.store.put("DBClusterSnapshot", "last", last)
        for folder in folders:
            folder.mkdir(parents=True)
    assert lab.undo().has_databases is False
    assert (documents(lab), rows.read_text(), west.names("DBClusterAutomatedBackup")) == (before, "a", set())
    assert [folder.exists() for folder in folders] == [False, False]


def test_group_stays_in_place_while_servers_are_replaced_on_a_slow_clock(lab, rows, monkeypatch):
    with lab.cell():
        lab.first.store.put(GROUP, "group", {"Description": "x"})
    with lab.cell():
        rows.write_text("ab")
    seen = []
    chunks = lab.storage.open(LESSON).chunks
    monkeypatch.setattr(
        chunks,
        "restore",
        lambda *_: seen.extend([*map(lab.first.names, (GROUP, "DBCluster")), lab.clock.scale]),
    )
    lab.undo()
    assert (seen, lab.clock.scale) == ([{"group"}, set(), 10], 60)


def test_only_changed_records_of_other_services_are_replaced(lab):
    store = lab.second.store
    with lab.cell():
        for name in ("same", "changed", "deleted"):
            store.put("MetricAlarm", name, {"threshold": 1})
    with lab.cell():
        store.put("MetricAlarm", "changed", {"threshold": 2})
        store.delete("MetricAlarm", "deleted")
        store.put("ec2:Vpc", "vpc-1", {"VpcId": "vpc-1"})
    lab.undo()
    restored = {("MetricAlarm", name): {"threshold": 1} for name in ("changed", "deleted")}
    assert lab.second.moto.replace_records.mock_calls == [
        call("cloudwatch", restored),
        call("ec2", {("ec2:Vpc", "vpc-1"): None}),
    ]
    assert lab.first.moto.mock_calls == []
    assert lab.second.names("MetricAlarm") == {"same", "changed"}, "moto stores its records itself"


@pytest.mark.usefixtures("rows")
def test_evidence_of_the_undone_cell_is_discarded(lab):
    west = lab.first

    def leave_evidence(name, at):
        west.store.add_event(iso_timestamp(at), {"SourceIdentifier": name, "SourceType": "db-cluster"})
        west.metrics.record("CPU", 1, "Percent", {"Name": name}, at=at)

    leave_evidence("shop", datetime.now(UTC) - timedelta(days=1))
    with lab.cell():
        west.add_cluster("undone")
    for name in ("shop", "undone", "own"):
        leave_evidence(name, datetime.now(UTC) + timedelta(days=1))
    lab.undo()
    assert [event["SourceIdentifier"] for event in west.store.events()] == ["shop", "own"]
    assert [len(west.metrics.recent_samples("CPU", Name=name)) for name in ("shop", "undone", "own")] == [
        1,
        0,
        1,
    ]
    since = lab.storage.open(LESSON).read(lab.runs[-1]).at
    names = {"shop", "shop-1", "undone", "undone-1"}
    west.connection_log.discard.assert_called_once_with(since, names)


def test_faults_and_listeners_of_removed_resources_are_released(lab, monkeypatch):
    west = lab.first
    links = {west: Mock()}
    monkeypatch.setattr(rollback, "get_replication_links", links.get)
    west.component(DsqlComponent).find_plane.return_value = None
    with lab.cell():
        west.add_cluster("shop", _lab={"global": {"storage": {"resource": "db-storage"}}})
        west.store.put("DBProxy", "pool", {"Endpoint": "pool.proxy"})
        west.store.put("DsqlCluster", "abc", {"endpoint": "abc.dsql", "status": "ACTIVE", "_lab": {}})
    lab.undo()
    west.router.end_blackhole.assert_called_once_with("shop-1")
    west.frontend.resolver.unpin_answers.assert_called_once_with(["shop.cluster", "shop.cluster-ro"])
    west.component(ProxyController).close_deleted_endpoints.assert_called_once_with("pool", ["pool.proxy"])
    west.component(DsqlComponent).kill_server.assert_called_once_with("abc", "abc.dsql")
    links[west].close_link.assert_called_once_with("db-storage")


def test_scaling_policy_ignores_the_time_without_clients(lab, rows):
    with lab.cell():
        lab.first.store.put("ScalingPolicy", "p", {"ResourceId": "cluster:shop", "_lab": {}})
    with lab.cell():
        rows.write_text("ab")
    seen = []
    lab.first.wake_components.side_effect = lambda: seen.append(lab.first.store.get("ScalingPolicy", "p"))
    started_at = datetime.now(UTC)
    lab.undo()
    ended_at = datetime.now(UTC)
    seen.append(lab.first.store.get("ScalingPolicy", "p"))
    for policy, seconds in zip(
        seen, (rollback.START_TIMEOUT_SECONDS, rollback.RECONNECT_SECONDS), strict=True
    ):
        until = datetime.fromisoformat(policy["_lab"]["seen"]).timestamp()
        assert started_at.timestamp() <= until - seconds <= ended_at.timestamp()


def test_regions_own_work_is_no_change_and_its_monitoring_survives_without_a_copy(lab, rows):
    west = lab.first
    with lab.cell():
        west.store.put("ScalingPolicy", "p", {"ResourceId": "cluster:shop", "_lab": {}})
    west.add_instance("scaled-out", "shop")
    with lab.cell(), acting_as(""):
        west.change("ScalingPolicy", "p", state="ALARM")
        west.change("DBCluster", "shop", AnyField=1)
    with lab.cell(), acting_as(""):
        west.store.delete("DBInstance", "scaled-out")
    assert lab.preview(2) == Preview()
    copies = (lab.storage.open(LESSON).folder / f"{name}.files" for name in lab.runs[-2:])
    assert next(copies).samefile(next(copies))
    with lab.cell():
        rows.write_text("ab")
    lab.undo(2)
    assert west.store.get("ScalingPolicy", "p")["state"] == "ALARM"


def test_server_log_survives_up_to_the_savepoint_and_a_promotion_is_named(lab, rows):
    (server_log := rows.parent / "instances/db-1.log").parent.mkdir()
    server_log.touch()
    lab.first.change("DBInstance", "shop-1", ReadReplicaSourceDBInstanceIdentifier="source")
    for line in "abc":
        with lab.cell(), server_log.open("a") as file:
            file.write(line)
    with acting_as(LESSON):
        lab.first.change("DBInstance", "shop-1", ReadReplicaSourceDBInstanceIdentifier=None)
    assert lab.undo().changes == (Change(Verb.CHANGED, "instance", "shop-1", WEST, "a promotion"),)
    assert server_log.read_text() == "ab"


def test_savepoint_of_release_7dd55e15_still_undoes_a_creation(lab, rows):
    for name, author in lab.first.store.view("Author").items():
        lab.first.store.put("Author", name, {"creator": author["creator"], "changes": author["changes"]})
    with lab.first.store.transaction():
        lab.first.store.run_script(SCRIPT)
    path = lab.storage.open(LESSON).folder / f"{lab.runs[0]}.json"
    stored = json.loads(path.read_text())
    path.write_text(json.dumps({key: stored[key] for key in ("at", "summary", "start", "end", "statistics")}))
    assert Change(Verb.CREATED, *SHOP) in lab.undo().changes
    assert not rows.exists()


def outage(zone):
    return lambda region: region.store.put("Region", "outages", {"zones": {zone: "kill"}})


def break_server(region):
    region.broken.add("db-shop-1")


def lose_nodes(count):
    def lose(region):
        region.controllers["cluster-SHOP"].plane.nodes.faults = lambda: dict.fromkeys(range(count), "kill")

    return lose


def set_fields(kind, key, **fields):
    return lambda region: region.change(kind, key, **fields)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("events", "is_ready"),
    [
        ([], True),
        ([break_server], False),
        ([break_server, outage("a")], True),
        ([break_server, outage("b")], False),
        ([break_server, lose_nodes(3)], False),
        ([break_server, lose_nodes(4)], True),
        ([break_server, set_fields("DBInstance", "shop-1", _lab={"pause": {"since": 1}})], True),
        ([break_server, lambda region: region.store.put("Region", "down", {"regions": [WEST]})], True),
        ([lambda region: region.store.delete("DBInstance", "shop-1")], True),
        ([set_fields("DBInstance", "shop-1", DBInstanceStatus="rebooting")], False),
        ([set_fields("DBCluster", "shop", Status="failing-over")], False),
        ([set_fields("DBCluster", "shop", Status="failing-over"), outage("b")], True),
    ],
)
def test_rollback_waits_for_the_databases_that_can_come_back(lab, rows, events, is_ready):
    with lab.cell():
        rows.write_text("ab")
    lab.first.wake_components.side_effect = lambda: [event(lab.first) for event in events]
    if is_ready:
        lab.undo()
    else:
        with pytest.raises(LabError, match="started again"):
            lab.undo()
    assert rows.read_text() == "a"


def test_rollback_does_not_wait_for_what_was_down_at_the_savepoint(lab, rows):
    break_server(lab.first)
    lab.first.change("DBCluster", "shop", Status="stopped")
    with lab.cell():
        rows.write_text("ab")
    assert lab.undo().changes == (Change(Verb.WRITTEN, *SHOP),)


@pytest.mark.parametrize(
    ("status", "answer", "is_ready"),
    [("ACTIVE", "7", True), ("ACTIVE", "", False), ("ACTIVE", ClusterError(), False), ("CREATING", "", True)],
)
def test_rollback_waits_for_an_active_dsql_cluster(lab, status, answer, is_ready):
    def last_transaction(server):
        if isinstance(answer, Exception):
            raise answer
        return answer * (server == "dsql-abc")

    dsql = lab.first.component(DsqlComponent)
    dsql.find_plane.return_value = None
    with lab.cell():
        lab.first.store.put(
            "DsqlCluster", "abc", {"arn": "arn:abc", "endpoint": "x", "status": status, "_lab": {}}
        )
    with lab.cell():
        pass
    plane = Mock(
        last_transaction=last_transaction,
        running_writer=str,
        write_position=str,
        count_deletions=dict,
        nodes=SimpleNamespace(faults=dict),
    )
    dsql.wake.side_effect = lambda: dsql.find_plane.configure_mock(side_effect={"abc": plane}.get)
    try:
        lab.undo(restart=True)
    except LabError:
        assert not is_ready
    else:
        assert is_ready


@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.usefixtures("rows")
def test_unchanged_lab_restarts_only_on_request_and_later_savepoints_go(lab, restart):
    for _ in range(2):
        with lab.cell():
            pass
    controller = lab.first.controllers["cluster-SHOP"]
    assert lab.undo(2, restart=restart) == Preview()
    assert (controller.plane.kill_all.called, lab.storage.open(LESSON).list_ids()) == (restart, lab.runs[:2])


@pytest.mark.parametrize(
    ("writers", "is_loss"),
    [("cell cell", False), ("user cell cell", False), ("cell user cell", True), ("cell cell user", True)],
)
def test_write_between_or_after_the_undone_cells_needs_consent(lab, rows, writers, is_loss):
    for writer in writers.split():
        with lab.cell() if writer == "cell" else acting_as(writer):
            rows.write_text(rows.read_text() + writer[0])
    assert lab.preview(2).losses == (WRITTEN,) * is_loss
    if is_loss:
        with pytest.raises(LabError):
            lab.undo(2)
        assert len(rows.read_text()) == 4
    lab.undo(2, [WRITTEN])
    assert "c" not in rows.read_text()
    rows.write_text("mine")
    assert lab.savepoints.preview(lesson.UndoRequest(lab.runs[-2:-1], ())).losses == (WRITTEN,)


@pytest.mark.parametrize(
    ("name", "row", "is_loss"), [("shop", "b", True), ("shop", "", False), ("own", "b", False)]
)
def test_write_during_a_cell_needs_consent_if_another_program_used_its_database(
    lab, rows, name, row, is_loss
):
    with lab.cell():
        lab.first.frontend.outside_clients.record_use(name)
        rows.write_text(f"a{row}")
    assert lab.preview().losses == (Change(Verb.WRITTEN, *SHOP, *UNREADABLE_DATA),) * is_loss
    lab.undo(1, lab.preview().losses)
    rows.write_text("ac")  # The cell runs again, from the same savepoint.
    lab.savepoints.finish(lab.runs[-1])
    assert lab.preview().losses == ()


def test_deletions_between_cells_are_losses_except_those_of_background_clients(lab, rows):
    plane = lab.first.controllers["cluster-SHOP"].plane
    plane.find_writes = lambda *_: []
    plane.count_deletions = lambda: {"notes": 1, "load": 1, "old": 0, "quiet": 4}
    with lab.cell():
        pass
    rows.write_text("ab")
    plane.count_deletions = lambda: {"notes": 2, "load": 2, "quiet": 4}
    losses = lab.preview(workload_tables=["load"]).losses
    assert [loss[-2:] for loss in losses] == [("deleted rows", "notes"), ("dropped", "old")]
    lab.first.frontend.outside_clients.record_use("shop")
    assert lab.preview(workload_tables=["load"]).losses[-1][-2:] == UNREADABLE_DATA


def test_each_written_table_is_a_loss_and_so_is_a_history_that_cannot_be_read(lab, rows):
    with lab.cell():
        lab.first.add_cluster("quiet")
        lab.first.add_cluster("zoo").write_text("z")
    with lab.cell():
        pass
    plane = lab.first.controllers["cluster-ZOO"].plane
    plane.file.write_text("zoo")
    plane.find_writes = Mock(side_effect=[[("table", "notes")], ClusterError()])
    zoo = ("cluster", "zoo", WEST)
    assert lab.preview(workload_tables=["load"]).losses == (Change(Verb.WRITTEN, *zoo, "table", "notes"),)
    plane.find_writes.assert_called_once_with([("1", "3")], ["load"])
    assert lab.preview().losses == (Change(Verb.WRITTEN, *zoo, *UNREADABLE_DATA),)
    assert rows.exists()


@pytest.mark.parametrize("is_recorded", [True, False])
def test_database_from_a_run_that_is_not_recorded_may_have_anybodys_writes(lab, is_recorded):
    with lab.cell():
        pass
    with lab.cell() if is_recorded else acting_as(LESSON):
        lab.first.add_cluster("shop")
        lab.first.add_cluster("zoo")
    with lab.cell():
        pass
    losses = lab.preview(len(lab.runs)).losses
    possible = Change(Verb.WRITTEN, *SHOP, *UNREADABLE_DATA)
    assert losses == (() if is_recorded else (possible, possible._replace(name="zoo")))


def test_users_change_needs_consent_only_once(lab, rows):
    with lab.cell():
        rows.write_text("ab")
    with acting_as("user"):
        lab.first.change("DBCluster", "shop", DeletionProtection=True)
    assert lab.undo(accepted=[Change(Verb.CHANGED, *SHOP)]).losses
    assert lab.preview().losses == ()


def test_only_settings_that_the_cells_changed_are_restored(lab):
    store = lab.second.store
    store.put("Region", "replica-lag", {"milliseconds": 5})
    with lab.cell():
        store.put("Region", "replica-lag", {"milliseconds": 50})
        store.put("Region", "global-lag", {"milliseconds": 700})
        lab.clock.scale = 2
    lab.first.store.put("Region", "global-lag", {"milliseconds": 9})
    assert lab.undo().changes == (
        Change(Verb.SETTING, "clock"),
        Change(Verb.SETTING, "global-lag", "", "eu-west-1"),
        Change(Verb.SETTING, "replica-lag", "", "eu-west-1"),
    )
    assert (dict(store.view("Region")), lab.clock.scale) == ({"replica-lag": {"milliseconds": 5}}, 60)
    assert lab.first.names("Region") == {"global-lag"}
    lab.second.ledger.record_clock_scale.assert_called_with(60)


@pytest.mark.parametrize(
    ("content", "spare", "is_refused"), [("a" * 9000, 8999, True), ("a" * 9000, 9000, False), ("", -1, False)]
)
def test_rollback_is_refused_if_its_files_would_fill_the_disk(
    lab, rows, monkeypatch, *, content, spare, is_refused
):
    rows.write_text(content)
    with lab.cell():
        rows.unlink()
        lab.first.store.put(GROUP, "group", {"Description": "x"})
    usage = SimpleNamespace(free=lesson.MIN_FREE_FOR_SERVERS + spare)
    patch_imports(monkeypatch, lesson, shutil, disk_usage=lambda folder: folder.stat() and usage)
    assert lab.preview().obstacles == (Change(Verb.NO_DISK_SPACE),) * is_refused
    if is_refused:
        with pytest.raises(LabError):
            lab.undo()
        assert lab.first.names(GROUP) == {"group"}


def test_nothing_changes_if_the_copy_is_damaged_or_gone(lab, rows):
    with lab.cell():
        rows.write_text("ab")
    for chunk in lab.storage.open(LESSON).folder.glob("chunks/*"):
        chunk.write_text("x")
    for problem in ("damaged", "gone"):
        with pytest.raises(LabError, match=problem):
            lab.undo()
    assert (lab.preview(), rows.read_text()) == (Preview(has_copy=False, has_databases=True), "ab")
    assert lab.first.names("DBCluster") == {"shop"}


def test_statistics_are_installed_only_in_copied_data_directories(lab, rows, monkeypatch):
    (rows.parent / "global").mkdir()
    (rows.parent / "global/pg_control").touch()
    plane = lab.first.controllers["cluster-SHOP"].plane
    plane.export_statistics = lambda: {rows.parent: b"counts", rows.parent / "gone": b"old"}
    with lab.cell():
        rows.write_text("ab")
    monkeypatch.setattr(rollback, "install_statistics", install := Mock())
    lab.undo()
    install.assert_called_once_with(rows.parent, b"counts")


def test_users_database_is_not_rolled_back(lab):
    with acting_as("user"):
        rows = lab.first.add_cluster("own")
    with lab.cell():
        rows.write_text("a")
        lab.first.add_cluster("shop")
    lab.undo()
    assert (rows.read_text(), lab.first.names("DBCluster")) == ("a", {"own"})


def test_files_of_an_rds_instance_are_rolled_back(lab):
    instance = {"DbiResourceId": "db-1", "DBInstanceStatus": "available", "_lab": {"plane": "db-plane"}}
    with lab.cell():
        lab.first.store.put("DBInstance", "single", instance)
        lab.first.wake_controller("db-plane")
        file = lab.first.controllers["db-plane"].plane.file
        file.parent.mkdir(parents=True)
        file.write_text("a")
    with lab.cell():
        file.write_text("ab")
    lab.undo()
    assert file.read_text() == "a"


@pytest.mark.usefixtures("rows")
def test_ledger_entry_that_the_deletion_of_a_snapshot_writes_is_removed(lab):
    def record_deletion(_kind, _key, document):
        if document is None and "last" in lab.first.names("DBClusterSnapshot"):
            lab.first.store.put("Ledger", "1", {"kind": "snapshot", "end": None, "snapshot": "last"})

    with lab.cell():
        lab.first.store.put(
            "DBClusterSnapshot", "last", {"SnapshotType": "manual", "Status": "available", "_lab": {}}
        )
    lab.first.store.before_change = record_deletion
    lab.undo()
    assert lab.first.names("Ledger") == set()


def test_full_disk_is_no_obstacle_if_there_is_nothing_to_undo(lab, rows, monkeypatch):
    (server_log := rows.parent / "log").write_text("a" * 9000)
    with lab.cell():
        server_log.unlink()
    patch_imports(monkeypatch, lesson, shutil, disk_usage=lambda _: SimpleNamespace(free=0))
    assert lab.undo() == Preview()


@pytest.mark.parametrize("has_outage", [False, True])
def test_database_that_cannot_be_asked_does_not_hide_the_writes_to_another(lab, rows, has_outage):
    with lab.cell():
        zoo = lab.first.add_cluster("zoo")
    with lab.cell():
        pass
    zoo.write_text("mine")
    if has_outage:
        rows.unlink()
        lab.first.controllers["cluster-SHOP"].plane.nodes.faults = lambda: {"a1": "kill"}
    else:
        del lab.first.controllers["cluster-SHOP"]
    unreadable = [Change(Verb.WRITTEN, *SHOP, *UNREADABLE_DATA)] * has_outage
    assert lab.preview().losses == (*unreadable, WRITTEN._replace(name="zoo"))
