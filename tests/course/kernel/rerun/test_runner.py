"""Tests running cells again, in kernels of this process on the fake region."""

import json
import shutil
from types import SimpleNamespace

import pytest
from botocore.exceptions import EndpointConnectionError

from aurora_lab.course.kernel.kernel_guard import find_cell_runner
from aurora_lab.course.kernel.request_author import attributed_to
from aurora_lab.course.kernel.rerun import history, runner
from aurora_lab.course.records.run_journal import journal_path, read_journal, start_journal_after_replay
from aurora_lab.course.scenarios.base import Scenario
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.history import HistoryRecorder
from aurora_lab.emulator.controlplane.lab_api.faults import apply_fault
from aurora_lab.emulator.controlplane.savepoints import storage
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from support.fakes.lesson_region import FilePlane, Kernel, start_lesson_region, write_lesson
from support.waiting import eventually

pytestmark = pytest.mark.extended

CREATE = "lab.create_cluster('shop')"


@pytest.fixture
def kernel(lab, tmp_path):
    return Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91"))


@pytest.fixture
def shop(kernel):
    """A kernel whose first answer has created `shop`, and whose second has written a row."""
    kernel.run("1", CREATE)
    kernel.run("2", "lab.insert('shop', 'a')")
    return kernel


@pytest.mark.essential
def test_correction_asks_nothing_and_says_what_the_lab_did(lab, kernel):
    kernel.run("1", "lab.create_cluster('shpo')")
    assert "The lab undid this cell's last run. It removed the cluster `shpo`." in kernel.run("1", CREATE)
    assert lab.names("DBCluster") == {"shop"}


@pytest.mark.parametrize("effect", ["", "lab.insert('shop', 'b')"])
def test_second_try_forgets_only_the_connections_of_the_first(lab, shop, effect):
    log = lab.region.connection_log
    shop.run("3", f"lab.connect('first-try', 'shop'); lab.connect('other-cluster', 'own'); {effect}")
    shop.run("3", "lab.connect('second-try', 'shop')")
    lab.connect("terminal", "shop")
    shop.run("4", "lab.connect('later-answer', 'shop')")
    shop.run("3", "lab.connect('third-try', 'shop')")
    hosts = [item["host"] for item in log.connections()]
    assert hosts == ["other-cluster", "terminal", "third-try"]


def test_cell_that_a_replay_ran_does_not_get_the_state_after_the_replay(lab, tmp_path):
    path = write_lesson(tmp_path / "91.ipynb", "91")
    path.write_text(path.read_text().replace('"id": "2"', '"id": "answer-91-2"'))
    kernel = Kernel(lab, path)
    with attributed_to("91"):
        lab.create_cluster("shop")
    start_journal_after_replay(lab.home, "91.2")
    assert kernel.run("first", "import os") == ""
    kernel.run("3", "lab.delete_cluster('shop')")
    assert "brought back the cluster" in kernel.run("3", "lab.delete_cluster('shop')")
    assert "can't go back to 91.1" in kernel.run("1", CREATE)
    kernel.run("1", CREATE)
    assert kernel.error is None
    assert "The lab undid" in kernel.run("1", CREATE)


def test_deletion_and_rename_are_described_by_what_the_lab_did(lab, shop):
    shop.run("3", "lab.rename_cluster('shop', 'new')")
    assert "renamed `new` back to `shop`." in shop.run("3", "lab.delete_cluster('shop')")
    assert "On AWS, you can't undo a deletion. It brought back the cluster `shop`." in shop.run(
        "3", "lab.rows('shop')"
    )
    assert lab.rows("shop") == ["a"]


def test_final_snapshot_goes_with_the_cell_that_asked_for_it(lab, shop):
    for _ in range(2):
        shop.run("3", "lab.delete_cluster('shop', FinalDBSnapshotIdentifier='last')")
        assert shop.error is None
    shop.run("3", "lab.rows('shop')")
    assert "last" not in lab.names("DBClusterSnapshot")


def test_final_snapshot_of_a_deletion_in_a_terminal_stays(lab, shop):
    lab.delete_cluster("shop", FinalDBSnapshotIdentifier="last")
    assert "You would lose: the deletion of the cluster `shop`" in shop.run("2", "lab.insert('shop', 'b')")
    shop.run("2", "lab.insert('shop', 'b')")
    assert (lab.rows("shop"), "last" in lab.names("DBClusterSnapshot")) == (["b"], True)


def test_question_survives_other_requests_but_not_new_losses_or_another_cell_of_the_lesson(lab, shop):
    assert "including 91.2. It would remove the cluster `shop`." in shop.run("1", CREATE)
    shop.run("3", "x = 1")
    assert shop.run("1", CREATE) and shop.has_asked
    lab.insert("shop", "mine")
    assert "You would lose: what was written to the cluster `shop`." in shop.run("1", CREATE)
    shop.run("check", "1 + 1")
    shop.run("", "_names = dir()")
    assert "Also undone" in shop.run("1", CREATE)
    assert lab.rows("shop") == []


def test_cell_that_changed_nothing_leaves_work_from_the_console_alone(lab, shop):
    shop.run("3", "lab.rows('shop')")
    lab.insert("shop", "mine")
    assert shop.run("3", "lab.rows('shop')") == ""
    lab.delete_cluster("shop")
    assert shop.run("3", "lab.names('DBCluster')") == ""
    assert lab.names("DBCluster") == set()


def test_answer_that_looks_like_a_read_is_undone_if_it_was_seen_to_write(lab, shop):
    lab.describe_rows = lambda: lab.insert("shop", "b")
    for _ in range(3):
        shop.run("3", "lab.describe_rows()")
    assert lab.rows("shop") == ["a", "b"]


def test_write_to_a_database_that_was_paused_before_the_cell_is_undone(lab, shop, monkeypatch):
    monkeypatch.setattr(FilePlane, "last_transaction", lambda plane, _: "b" * ("b" in plane.file.read_text()))
    for row in "bc":
        shop.run("3", f"lab.insert('shop', {row!r})")
    assert lab.rows("shop") == ["a", "c"]


def test_computing_answer_goes_back_like_any_other_and_the_question_names_all_later_ones(lab, kernel):
    kernel.run("first", CREATE)
    for cell, source in {"1": "x = 1", "2": "lab.insert('shop', 'a')", "3": "y = 1"}.items():
        kernel.run(cell, source)
    assert "including 91.2 and 91.3." in kernel.run("1", "x = 2")
    kernel.run("1", "x = 2")
    assert (lab.rows("shop"), "y" in kernel.shell.user_ns) == ([], False)


def test_answer_does_not_see_the_variables_of_later_cells(kernel):
    kernel.run("1", "x = 1")
    kernel.run("2", "y = 2")
    assert "including 91.2." in kernel.run("1", "x = y")
    assert isinstance(kernel.error, NameError)


@pytest.mark.parametrize("first_try", [None, "1 / 0"])
def test_given_cell_that_was_skipped_or_failed_goes_back_and_is_not_undone_with_the_answer(
    lab, kernel, first_try
):
    if first_try:
        kernel.run("first", first_try)
    kernel.run("1", "lab.create_group('g')")
    for _ in range(2):
        kernel.run("first", CREATE)
    assert "g" not in lab.names("DBClusterParameterGroup")
    for row in "ab":
        kernel.run("1", f"lab.insert('shop', {row!r})")
    assert lab.rows("shop") == ["b"]


def test_given_cell_that_changes_something_only_at_its_second_run_keeps_later_runs_undoable(lab, kernel):
    given = "if 'shop' in lab.names('DBCluster'): lab.insert('shop', 'given')"
    kernel.run("first", given)
    kernel.run("1", CREATE)
    kernel.run("first", given)
    assert "The lab undid" in kernel.run("1", CREATE)
    assert (kernel.error, lab.rows("shop")) == (None, [])


def test_each_lesson_gets_its_own_clock_back(lab, tmp_path, kernel):
    usual = lab.region.clock.scale
    kernel.shell.user_ns["client"] = client
    kernel.run("1", "client.call_lab_api(lab.home, 'scale', {'scale': 60})")
    Kernel(lab, write_lesson(tmp_path / "92.ipynb", "92")).run("1", "x = 1")
    assert lab.region.clock.scale == usual
    kernel.run("2", "x = 1")
    assert lab.region.clock.scale == 60


def test_network_and_key_that_another_cluster_uses_are_kept_with_their_parts(lab, kernel):
    answer = """
ec2 = lab.client('ec2')
vpc = ec2.create_vpc(CidrBlock='10.9.0.0/16')['Vpc']['VpcId']
subnets = [
    ec2.create_subnet(VpcId=vpc, CidrBlock=f'10.9.{n}.0/24', AvailabilityZone=f'us-west-2{z}')['Subnet']['SubnetId']
    for n, z in enumerate('ab')
]
lab.rds.create_db_subnet_group(DBSubnetGroupName='net', DBSubnetGroupDescription='x', SubnetIds=subnets)
key = lab.client('kms').create_key()['KeyMetadata']['Arn']
unused = ec2.create_security_group(GroupName='unused', Description='x', VpcId=vpc)['GroupId']
"""
    kernel.run("1", answer)
    made = dict(kernel.shell.user_ns)
    lab.create_cluster("own", DBSubnetGroupName="net", StorageEncrypted=True, KmsKeyId=made["key"])
    cards = kernel.run("1", "lab.names('DBCluster')")
    assert "removed the security group `unused`." in cards
    assert "The subnet group `net`, because the cluster `own` uses it." in cards
    in_vpc = {"Filters": [{"Name": "vpc-id", "Values": [made["vpc"]]}]}
    ec2 = lab.client("ec2")
    assert len(ec2.describe_subnets(**in_vpc)["Subnets"]) == 2
    assert [group["GroupName"] for group in ec2.describe_security_groups(**in_vpc)["SecurityGroups"]] == [
        "default"
    ]
    assert lab.client("kms").describe_key(KeyId=made["key"])["KeyMetadata"]["Enabled"]


def test_rollback_that_would_leave_something_broken_changes_nothing(lab, kernel):
    lab.create_group("mine")
    kernel.run("1", "lab.create_cluster('shop', DBClusterParameterGroupName='mine')")
    kernel.run("2", "lab.delete_cluster('shop')")
    lab.rds.delete_db_cluster_parameter_group(DBClusterParameterGroupName="mine")
    lab.create_cluster("shop")
    cards = kernel.run("2", "lab.names('DBCluster')")
    assert "The cluster `shop` that exists now doesn't belong" in cards
    assert "the lesson needed the cluster parameter group `mine`, which has been deleted" in cards
    assert kernel.has_asked
    kernel.run("2", "lab.names('DBCluster')")
    assert (kernel.error, lab.rows("shop")) == (None, [])


def test_only_the_cells_own_settings_and_events_are_undone(lab, shop):
    def post(route, **body):
        return f"from aurora_lab.emulator.client import client; client.call_lab_api(lab.home, {route!r}, {body!r})"

    shop.run("3", post("global-lag", milliseconds=700) + "; lab.create_snapshot('shop', 'undone')")
    assert shop.error is None
    client.call_lab_api(lab.home, "scale", {"scale": 200})
    assert "the lag between Regions" in shop.run("3", "lab.rows('shop')")
    assert "global-lag" not in lab.names("Region")
    assert lab.region.clock.scale == 200
    assert not [event for event in lab.region.store.events() if event["SourceIdentifier"] == "undone"]


@pytest.mark.essential
def test_variables_of_the_first_run_are_gone_if_the_second_raises(kernel):
    kernel.run("1", "missing = len(lab.names('DBCluster'))")
    kernel.run("1", "lab.no_such_method(); missing = 1")
    kernel.run("1", "print(missing)")
    assert isinstance(kernel.error, NameError)


def test_run_all_replays_a_half_solved_lesson_but_a_person_is_asked(lab, kernel):
    cells = {
        "first": CREATE,
        "1": "lab.insert('shop', 'a')",
        "check": "1 + 1",
        "2": "lab.insert('shop', 'b')",
    }
    for _ in range(3):
        for number, (cell, source) in enumerate(cells.items()):
            kernel.run(cell, source, by_editor=number > 0)
            assert kernel.error is None
        assert lab.rows("shop") == ["a", "b"]
    assert "has already run" in kernel.run("first", CREATE)
    kernel.run("1", cells["1"])
    assert kernel.has_asked


def test_lesson_starts_over_after_its_cleanup_and_a_kernel_restart(lab, tmp_path, kernel):
    kernel.run("first", CREATE)
    kernel.run("1", "left = 1; lab.delete_cluster('shop')")
    again = Kernel(lab, tmp_path / "91.ipynb")
    again.run("first", CREATE)
    assert (again.error, lab.names("DBCluster"), "left" in again.shell.user_ns) == (None, {"shop"}, False)


def test_first_cell_of_a_finished_lesson_starts_a_new_try(lab, tmp_path):
    kernel = Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91"), asked_names=["cluster shop"])
    cells = {"first": "x = 1", "1": CREATE, "2": "lab.insert('shop', 'a')", "4": "lab.delete_cluster('shop')"}
    for cell in (*cells, "first"):
        kernel.run(cell, cells[cell])
    lab.create_cluster("shop")
    assert "undid" not in kernel.run("2", "lab.insert('shop', 'b')")
    assert (kernel.error, lab.rows("shop")) == (None, ["b"])


def test_without_a_copy_a_finished_lesson_offers_set_up_instead_of_running(shop, monkeypatch):
    monkeypatch.setattr(storage, "MAX_INACTIVE_BYTES", 0)
    shop.run("3", "lab.delete_cluster('shop')")
    assert 'To start over: `lab.set_up("91.2")`' in shop.run("2", "lab.insert('shop', 'b')")
    assert shop.has_asked


def test_copy_that_does_not_fit_leaves_nothing_behind_and_evicts_other_lessons_first(
    lab, tmp_path, shop, monkeypatch
):
    def size(lesson):
        return sum(path.stat().st_size for path in lab.home.data.glob(f"savepoints/{lesson}/chunks/*"))

    monkeypatch.setattr(storage, "MAX_BYTES", 1500)
    shop.run("3", "lab.insert('shop', 'x' * 1000)")
    shop.run("4", "lab.insert('shop', 'x' * 1000)")
    other = Kernel(lab, write_lesson(tmp_path / "92.ipynb", "92"))
    other.run("1", "lab.create_cluster('other'); lab.insert('other', 'y' * 1000)")
    assert other.run("2", "lab.insert('other', 'y' * 1000)") == ""
    assert (size("91"), size("92")) == (0, 1001)
    assert "won't be able to undo this cell. A copy" in other.run("3", "lab.insert('other', 'z')")
    assert size("92") == 1001
    assert "couldn't undo anything" in other.run("3", "lab.insert('other', 'z')")


@pytest.mark.usefixtures("in_process_kernels")
def test_savepoints_move_with_the_home(tmp_path):
    notebook = write_lesson(tmp_path / "91.ipynb", "91")
    with start_lesson_region(tmp_path / "old") as lab:
        kernel = Kernel(lab, notebook)
        kernel.run("1", f"{CREATE}; lab.insert('shop', 'a')")
        kernel.run("2", "lab.insert('shop', 'b')")
    shutil.move(tmp_path / "old", tmp_path / "new")
    with start_lesson_region(tmp_path / "new") as lab:
        Kernel(lab, notebook).run("2", "lab.insert('shop', 'c')")
        assert lab.rows("shop") == ["a", "c"]
    assert not (tmp_path / "old").exists()


def test_damaged_copy_changes_nothing(lab, shop):
    shop.run("3", "lab.insert('shop', 'b')")
    for chunk in lab.home.data.glob("savepoints/91/chunks/*"):
        chunk.write_text("?")
    assert "Its savepoint is damaged" in shop.run("3", "lab.insert('shop', 'c')")
    assert lab.rows("shop") == ["a", "b"]
    shop.run("3", "lab.insert('shop', 'c')")
    assert lab.rows("shop") == ["a", "b", "c"]


def test_interrupted_rollback_can_be_repeated(lab, shop, monkeypatch):
    shop.run("3", "lab.insert('shop', 'b')")
    with monkeypatch.context() as patch:
        patch.setattr(storage.ChunkStore, "_create", lambda *_: 1 / 0)
        shop.run("3", "lab.insert('shop', 'c')")
        assert shop.has_asked
    shop.run("3", "lab.insert('shop', 'c')")
    assert lab.rows("shop") == ["a", "c"]


@pytest.mark.essential
def test_journal_of_release_ca812e08_still_restores_variables(lab, tmp_path, kernel):
    kernel.run("1", f"kept = 7; {CREATE}")
    path = journal_path(lab.home, "91")
    (run,) = json.loads(path.read_text())
    del run["files"], run["workload_tables"]
    path.write_text(json.dumps([{**run, "end": run["start"], "files_before": {}}]))
    again = Kernel(lab, tmp_path / "91.ipynb")
    again.run("2", "pass")
    assert again.shell.user_ns["kept"] == 7


@pytest.mark.parametrize("cell_id", ["2", "a-check"])
@pytest.mark.parametrize("failing", ["connection", "import"])
def test_resume_is_tried_again_after_a_timeout(lab, tmp_path, kernel, monkeypatch, cell_id, failing):  # noqa: PLR0917
    def time_out(*_):
        raise client.RegionError("The region didn't answer.")

    kernel.run("1", "kept = lambda: 7")
    again = Kernel(lab, tmp_path / "91.ipynb")
    monkeypatch.setattr(runner, "connect_to_region", lambda *_: None)
    with monkeypatch.context() as patch:
        if failing == "connection":
            patch.setattr(history.History, "resume", time_out)
        else:
            patch.setattr(history, "execute_definitions", lambda *_: ([], ["lab"]))
        assert "The region didn't answer." in again.run(cell_id, "kept()")
    again.run(cell_id, "assert kept() == 7")
    assert again.error is None


def test_undo_is_tried_again_after_an_outage_of_the_api(lab, shop, monkeypatch):
    def refuse(*_):
        raise EndpointConnectionError(endpoint_url="rds.test")

    with monkeypatch.context() as patch:
        patch.setattr(history.History, "roll_back", refuse)
        assert "Run this cell again." in shop.run("2", "lab.insert('shop', 'b')")
    assert lab.rows("shop") == ["a"]
    shop.run("2", "lab.insert('shop', 'b')")
    assert lab.rows("shop") == ["b"]


def test_vs_code_names_a_cell_by_its_metadata_and_a_pasted_copy_is_the_learners(lab, kernel):
    mark = {"aurora_lab": {"id": "1"}}
    for name in ("shpo", "shop"):
        kernel.run("vscode-notebook-cell:/a#W5s", f"lab.create_cluster('{name}')", **mark)
    kernel.run("vscode-notebook-cell:/a#X11s", "lab.create_cluster('mine')", **mark)
    assert lab.names("DBCluster") == {"shop", "mine"}


def test_lessons_file_that_the_learner_has_edited_is_a_loss(lab, tmp_path):
    kernel = Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91", "%%writefile infra/main.tf"))
    (tmp_path / "infra").mkdir()
    file = tmp_path / "infra" / "main.tf"
    append = f"with __import__('pathlib').Path({str(file)!r}).open('a') as out: out.write('cell')"
    for _ in range(2):
        kernel.run("1", append)
    assert file.read_text() == "cell"
    file.write_text("mine")
    assert "You would lose: changes to the file `infra/main.tf`" in kernel.run("1", append)
    assert file.read_text() == "mine"


def test_question_of_run_all_at_a_reading_cell_can_be_confirmed(lab, tmp_path):
    path = write_lesson(tmp_path / "91.ipynb", "91")
    first, *answers = json.loads(path.read_text())["cells"]
    given = {**first, "id": "given", "metadata": {"aurora_lab": {"id": "given", "role": "given"}}}
    path.write_text(json.dumps({"cells": [first, given, *answers]}))
    kernel = Kernel(lab, path)
    cells = {"first": "x = 1", "given": "lab.names('DBCluster')", "1": CREATE}
    for cell, source in cells.items():
        kernel.run(cell, source)
    lab.insert("shop", "mine")
    kernel.run("first", cells["first"])
    kernel.run("given", cells["given"], by_editor=True)
    assert kernel.has_asked
    assert "removed the cluster `shop`" in kernel.run("given", cells["given"])


def test_cluster_that_outlived_an_undo_is_not_removed_unasked(lab, kernel, monkeypatch):
    kernel.run("1", "lab.create_group('g')")
    with monkeypatch.context() as patch:
        patch.setattr(storage.LessonStorage, "write_copy", lambda *_: None)
        kernel.run("2", CREATE)
    lab.insert("shop", "mine")
    assert "couldn't undo" in kernel.run("2", "pass")
    assert "You would lose: anything that you wrote to the cluster `shop`" in kernel.run(
        "1", "lab.create_group('g')"
    )
    assert lab.rows("shop") == ["mine"]


def test_rollback_does_not_wait_for_an_instance_whose_zone_had_just_failed(lab, kernel, monkeypatch):
    kernel.run("1", CREATE)
    instance = lab.rds.create_db_instance(
        DBInstanceIdentifier="shop-1",
        DBClusterIdentifier="shop",
        DBInstanceClass="db.r6g.large",
        Engine="aurora-postgresql",
    )["DBInstance"]
    eventually(lambda: lab.region.store.view("DBInstance")["shop-1"]["DBInstanceStatus"] == "available", "up")
    write_copy = storage.LessonStorage.write_copy

    def fail_zone_after_copy(self, identifier, copy):
        write_copy(self, identifier, copy)
        apply_fault(lab.region, {"kind": "az", "name": instance["AvailabilityZone"], "action": "kill"})

    with monkeypatch.context() as patch:
        patch.setattr(storage.LessonStorage, "write_copy", fail_zone_after_copy)
        patch.setattr("aurora_lab.emulator.controlplane.savepoints.settings.read_settings", lambda _: {})
        kernel.run("2", "lab.insert('shop', 'a')")
    monkeypatch.setattr("aurora_lab.emulator.controlplane.savepoints.rollback.START_TIMEOUT_SECONDS", 5)
    assert "The lab undid" in kernel.run("2", "lab.insert('shop', 'b')")
    assert lab.rows("shop") == ["b"]


def test_corrected_number_keeps_the_experiment_and_is_undone_with_it(lab, shop):
    answer = "price = {}\nlab.insert('shop', 'b')\ndouble = 2 * price"
    shop.run("3", answer.format(1))
    assert "ran only the lines that you changed" in shop.run("3", answer.format(2))
    assert (lab.rows("shop"), shop.shell.user_ns["double"]) == (["a", "b"], 4)
    assert "The lab undid" in shop.run("3", "lab.insert('shop', 'c')")
    assert lab.rows("shop") == ["a", "c"]
    assert shop.shell.user_ns.keys().isdisjoint({"price", "double"})


class Pizzeria(Scenario):
    _workload_tables = ("orders",)
    incident = 0

    def _describe_clients(self):
        return self.incident


@pytest.mark.parametrize(("start", "is_undone"), [("pizzeria.incident += 1", True), ("", False)])
def test_given_cells_writes_are_its_own_if_it_replaces_the_background_clients(
    lab, kernel, monkeypatch, start, is_undone
):
    monkeypatch.setattr(history.History, "open_sessions", lambda _: {1})
    with attributed_to("91"):
        lab.create_cluster("shop")
    kernel.shell.user_ns["pizzeria"] = Pizzeria.__new__(Pizzeria)
    kernel.run("first", f"lab.insert('shop', 'a')\n{start}")
    assert read_journal(lab.home, "91")[0].changes_region is is_undone


def test_notice_does_not_claim_that_a_cell_has_written(lab, shop):
    shop.run("3", "lab.create_cluster('archive')")
    shop.run("4", "lab.insert('shop', 'b')")
    lab.insert("archive", "statistics")
    shown = shop.run("4", "lab.insert('shop', 'c')") + shop.run("4", "lab.insert('shop', 'c')")
    assert ("The lab undid" in shown, "reverted" in shown) == (True, False)
    assert lab.rows("archive") == []


def test_correction_after_an_error_repeats_the_experiment(lab, shop):
    shop.run("3", "lab.insert('shop', 'b')\nprice = 1 / 0")
    assert "The lab undid" in shop.run("3", "lab.insert('shop', 'b')\nprice = 1")
    assert lab.rows("shop") == ["a", "b"]


class Tills(Scenario):
    """Background clients, which end with their kernel."""

    def __init__(self):
        self.is_running = False

    def _describe_clients(self):
        return object() if self.is_running else False


@pytest.fixture
def next_day(lab, tmp_path):
    """Returns a new kernel, after one whose second cell has started clients, and whose third has written a row."""

    def start_kernel():
        kernel = Kernel(lab, path)
        kernel.shell.user_ns.update(tills=Tills())
        return kernel

    path = write_lesson(tmp_path / "91.ipynb", "91")
    yesterday = start_kernel()
    yesterday.run("1", CREATE)
    yesterday.run("2", "tills.__setattr__('is_running', True)")
    yesterday.run("3", "lab.insert('shop', 'a')")
    eventually(lambda: iso_timestamp() > read_journal(lab.home, "91")[-1].period[1], "the clock has moved on")
    return start_kernel


def test_next_cell_after_a_restart_repeats_the_cells_from_the_one_that_started_the_clients(lab, next_day):
    kernel = next_day()
    assert "connections are open again" in kernel.run("4", "seen = tills.is_running")
    assert (kernel.shell.user_ns["seen"], lab.rows("shop")) == (True, ["a"])
    assert [run.cell_id for run in read_journal(lab.home, "91")] == ["1", "2", "3", "4"]


def test_correction_after_a_restart_starts_the_clients_again(lab, next_day):
    kernel = next_day()
    kernel.run("3", "seen = tills.is_running; lab.insert('shop', 'b')")
    assert (kernel.shell.user_ns["seen"], lab.rows("shop")) == (True, ["b"])


def test_clients_that_plain_data_describes_start_again_without_a_rollback(next_day, monkeypatch):
    monkeypatch.setattr(Tills, "_describe_clients", lambda self: self.is_running)
    monkeypatch.setattr(Tills, "_after_rollback", lambda self, clients: vars(self).update(is_running=clients))
    kernel = next_day()
    kernel.run("4", "x = 1")
    kernel = next_day()
    assert kernel.run("5", "seen = tills.is_running") == ""
    assert kernel.shell.user_ns["seen"] is True


def test_going_on_never_undoes_work_from_a_terminal_unasked(lab, next_day):
    lab.insert("shop", "mine")
    shown = next_day().run("4", "seen = tills.is_running")
    assert "have ended" in shown and "outside the lesson's cells" in shown
    assert lab.rows("shop") == ["a", "mine"]


@pytest.mark.usefixtures("shop")
def test_going_on_says_if_the_region_has_no_record_of_earlier_cells(lab, tmp_path):
    lab.region.component(HistoryRecorder).file.created = "9999"
    assert "has no record of the connections" in Kernel(lab, tmp_path / "91.ipynb").run("3", "x = 1")


def test_undo_takes_back_a_method_that_the_last_run_put_into_a_class(shop):
    shop.run("3", "class Routed:\n    def own(self): return 'own'")
    shop.run("4", "Routed.own = Routed.added = lambda self: 'patched'")
    shop.run("4", "seen = Routed().own(), hasattr(Routed, 'added')")
    assert shop.shell.user_ns["seen"] == ("own", False)


def test_answer_that_only_computes_runs_after_later_exercises_without_an_undo(lab, tmp_path):
    exercises = {"91.1": SimpleNamespace(id="91.1", title="One", only_computes=True)}
    kernel = Kernel(lab, write_lesson(tmp_path / "91.ipynb", "91"), exercises=exercises)
    kernel.run("1", "price = 1")
    kernel.run("2", CREATE)
    assert (kernel.run("1", "price = 2"), lab.names("DBCluster")) == ("", {"shop"})
    assert not find_cell_runner(kernel.shell).find_standing("91.1", ["price"]).is_overtaken
