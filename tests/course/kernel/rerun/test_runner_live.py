"""Tests running cells again, in a kernel that is driven as JupyterLab or VS Code drives it."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial

import pytest

from aurora_lab.emulator.endpoints.addresses import create_listener
from support.course.learner_kernel import start_learner_kernel
from support.waiting import eventually

pytestmark = [
    pytest.mark.extended,
    pytest.mark.timeout(600),
]

PAUSED = "Successfully paused the DB instance."


@pytest.fixture
def kernel():
    with start_learner_kernel("00") as started:
        yield started


def instance_names(kernel):
    return sorted(
        item["DBInstanceIdentifier"] for item in kernel.region.rds.describe_db_instances()["DBInstances"]
    )


def test_going_back_asks_first_and_leaves_other_clusters_alone(kernel):
    rds = kernel.region.rds
    kernel.solve_up_to("00.4")
    rds.create_db_cluster(
        DBClusterIdentifier="mine",
        Engine="aurora-postgresql",
        MasterUsername="me",
        MasterUserPassword="my-own-secret",
    )
    instances = instance_names(kernel)
    assert instances

    question = kernel.answer("00.2")
    assert (question.error, "Go back to 00.2?" in question.text) == ("CellNotRunError", True)
    assert instance_names(kernel) == instances
    assert ": passed" in kernel.check("00.3")

    confirmed = kernel.answer("00.2")
    assert (confirmed.error, "The lab undid" in confirmed.text) == ("", True)
    assert instance_names(kernel) == []
    assert rds.describe_db_clusters(DBClusterIdentifier="mine")["DBClusters"][0]["Status"] == "available"
    assert not kernel.answer("00.3").error
    assert "The cell with `cluster = " in kernel.check("00.3")  # That one was undone, too.


def test_answer_runs_again_after_kernel_restart_and_added_cell_gets_the_apis_error(kernel):
    kernel.solve_up_to("00.4")
    kernel.restart()
    again = kernel.answer("00.3")
    assert (again.error, "The lab undid" in again.text) == ("", True)
    kernel.restart()
    assert ": passed" in kernel.check("00.3")
    assert "DBInstanceAlreadyExists" in kernel.run(kernel.solutions["answer-00-3"]).text


@pytest.mark.slow
def test_master_user_of_an_instance_that_starts_after_its_cell_is_no_loss(kernel):
    kernel.solve_up_to("00.3")
    without_waiter = kernel.solutions["answer-00-3"].partition("rds.get_waiter")[0]
    assert not kernel.answer("00.3", without_waiter).error
    eventually(lambda: ": passed" in kernel.check("00.3"), "the instance is available")
    card = kernel.check("00.3")
    assert "outside this notebook" not in card
    assert "The lab undid" in kernel.answer("00.3").text


def test_undo_reopens_a_session_that_the_cell_terminated(kernel):
    kernel.solve_up_to("00.5")
    kernel.run("import psycopg; session = psycopg.connect(host=cluster_endpoint, autocommit=True)")
    terminate = (
        'lab.query(cluster_endpoint, "select pg_terminate_backend(%s, 9000)", session.info.backend_pid)'
    )
    assert not kernel.answer("00.5", terminate).error
    assert not kernel.answer("00.5", 'session.execute("select 1")').error


def test_setup_is_offered_only_after_a_skipped_cell(kernel):
    kernel.solve_up_to("00.2")
    assert ": passed" in kernel.check("00.1")
    cards = [kernel.check(exercise) for exercise in ("00.2", "00.3")]
    assert ["Out of order" in card for card in cards] == [False, True]


def test_card_names_a_variable_that_is_still_the_placeholder(kernel):
    kernel.solve_up_to("00.1")
    kernel.answer("00.1", "version = ...")
    assert "Replace the `...` in `version`" in kernel.check("00.1")


def test_undo_asks_if_an_outage_hides_what_was_written_outside_the_lessons_cells(kernel):
    kernel.solve_up_to("00.5")
    kernel.run('lab.query(cluster_endpoint, "create table mine (x int)")')
    kernel.run('for node in ["a1", "a2", "b1", "c1"]: lab.fault("storage-node", node)')
    kernel.run('lab.fault("instance", "first-1")')
    question = kernel.answer("00.4")
    assert question.error == "CellNotRunError"
    assert "anything that you wrote to the cluster `first`" in " ".join(question.text.split())


def test_table_and_row_from_outside_the_lessons_cells_are_named_before_they_are_lost(kernel):
    kernel.solve_up_to("00.5")
    kernel.run('lab.query(cluster_endpoint, "analyze")')
    assert "The lab undid" in kernel.answer("00.4").text
    kernel.run(
        """lab.query(cluster_endpoint, "create table mine (x int); insert into notes values ('mine')")"""
    )
    question = kernel.answer("00.4")
    assert question.error == "CellNotRunError"
    assert "the table `mine` in the cluster `first` and new or changed rows of `notes`" in question.text
    assert "4" in kernel.run('lab.query(cluster_endpoint, "select count(*) from notes")').text


def test_deletions_between_cells_are_named(kernel):
    kernel.solve_up_to("00.5")
    kernel.answer("00.5", 'lab.query(cluster_endpoint, "create table old (x int)")')
    kernel.run('lab.query(cluster_endpoint, "drop table old; delete from notes")')
    question = " ".join(kernel.answer("00.5", "pass").text.split())
    assert "the deletion of rows of `notes`" in question
    assert "the deletion of `old`" in question


@pytest.mark.slow
def test_undo_asks_if_a_terminal_may_have_written_during_the_cell(kernel):
    kernel.solve_up_to("00.5")
    wait = """from pathlib import Path
import time
lab.query(cluster_endpoint, "insert into notes values ('of the cell')")
Path("waiting").touch()
while Path("waiting").exists():
    time.sleep(0.05)"""
    login = 'import json; print(json.dumps({**os.environ, "PGHOST": cluster_endpoint}))'
    command = {"args": ["psql", "-XAt"], "env": json.loads(kernel.run(login).text), "text": True}
    waiting = kernel.folder / "waiting"

    def answer_while(action):
        def act():
            eventually(waiting.exists, "the cell runs")
            try:
                action()
            finally:
                waiting.unlink()

        with ThreadPoolExecutor() as pool:
            acted = pool.submit(act)
            assert not kernel.answer("00.5", wait).error
        acted.result()

    def rerun():
        return " ".join(kernel.answer("00.5", "pass").text.split())

    answer_while(lambda: subprocess.run(**command, input="create table mine (x int)", check=True))
    assert "anything that you wrote to the cluster `first`" in rerun()
    assert "The lab undid" in rerun()
    for is_idle in (True, False):
        with subprocess.Popen(
            **command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=1
        ) as terminal:

            def send(statement):
                terminal.stdin.write(f"{statement};\n")
                return terminal.stdout.readline().strip()

            assert send("select 1") == "1"
            answer_while(str if is_idle else partial(send, "insert into notes values ('mine')"))
            assert ("Go back" not in rerun()) is is_idle


@pytest.mark.slow
def test_other_definitions_from_outside_the_lessons_cells_are_named(kernel):
    kernel.solve_up_to("00.5")
    statements = {
        "select lo_from_bytea(77777, 'mine')": "large object `77777`",
        "create type mood as enum ('calm')": "type `mood`",
        "create sequence tickets": "sequence `tickets`",
        "create policy own on notes using (true)": "table `notes`",
    }
    for statement in statements:
        assert not kernel.run(f"lab.query(cluster_endpoint, {statement!r})").error
    question = kernel.answer("00.4").text
    assert [name for name in statements.values() if name not in question] == []


@pytest.mark.slow
def test_kernel_follows_its_region_after_a_crash(kernel):
    kernel.solve_up_to("00.1")
    killed = kernel.region.info
    kernel.region.kill()
    with ExitStack() as stack:
        with suppress(OSError):  # Another test's region may have been quicker.
            stack.enter_context(create_listener(killed.address, killed.port))
        printed = kernel.run('print("at", os.environ["PGHOSTADDR"], os.environ["PGPORT"])').text
    info = kernel.region.info
    assert info.pid != killed.pid
    assert f"at {info.address} {info.port}" in printed


@pytest.mark.slow
def test_answer_that_wakes_a_paused_cluster_is_no_outside_work():
    with start_learner_kernel("05") as kernel:
        kernel.solve_up_to("05.1")
        kernel.run("lab.clock(100)")

        def is_paused():
            events = kernel.region.rds.describe_events(SourceType="db-instance")["Events"]
            return [item["Message"] for item in events if "Successfully" in item["Message"]][-1:] == [PAUSED]

        for exercise, slip in {
            "05.12": ("MaxCapacity=2", "MaxCapacity=8"),
            "05.13": ('"$TOKEN"', "TOKEN"),
        }.items():
            kernel.answer(exercise, kernel.solutions[f"answer-{exercise.replace('.', '-')}"].replace(*slip))
            assert "not yet" in kernel.check(exercise)
            eventually(is_paused, "the cluster has paused while the learner reads a hint", 300)
            if kernel.answer(exercise).error == "CellNotRunError":  # A paused server can't say who wrote.
                kernel.answer(exercise)
            card = kernel.check(exercise)
            assert (": passed" in card, "outside this notebook" in card) == (True, False), card
            assert "optional exercise" in card


@pytest.mark.slow
def test_undo_of_a_switchover_says_that_aws_has_none():
    with start_learner_kernel("15") as kernel:
        kernel.solve_up_to("15.5")
        kernel.answer("15.5")
        assert "On AWS, you can't undo a switchover." in kernel.answer("15.5").text
        assert ": passed" in kernel.check("15.5")
