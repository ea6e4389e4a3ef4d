"""Tests the class service over HTTP, with real reporters and `aurora-lab class`. Only the hub's token check is fake."""

import csv
import errno
import json
import os
import shutil
import socket
import subprocess
import time
from pathlib import Path
from zipfile import ZipFile

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from aurora_lab.common.learner_folders import record_typed_name
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats import notebooks
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from aurora_lab.course.records.checkpoint_record import record_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.emulator.client.client import NOT_RUNNING_MESSAGE
from aurora_lab.workshop import progress
from aurora_lab.workshop.client import RefusedError
from aurora_lab.workshop.handed_out import find_replay
from aurora_lab.workshop.progress import learner_homes
from support import ROOT, marks
from support.course.class_service import NOTEBOOK, Learner, call, collect, dashboard, put
from support.fakes.jupyter_server import ExtensionServer
from support.fakes.script import patch_imports
from support.releases.release_homes import install_release
from support.waiting import eventually

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures(*marks.isolated_cli.args, "service")]

TEACHERS_ROUTES = [
    "",
    "setup",
    "now",
    "records.tar",
    "room",
    "notebooks.zip",
    "attendance.csv",
    f"notebook/bo/{NOTEBOOK}",
]


def test_reports_reach_the_teacher_and_outlast_a_restart(service, ann, bo):
    record_typed_name(service.folder / "reports", "Ann")
    ann.answer()
    os.utime(LessonRecord(ann.home, "00").path, (time.time() - 190,) * 2)
    ann.report(help="00.2")
    bo.report()
    assert [dashboard()["bo"][key] for key in ("online", "activity", "help")] == [
        True,
        "no check in 0 min",
        "",
    ]
    service.restart()
    row = dashboard()["ann"]
    assert [row[key] for key in ("label", "online", "activity", "help")] == [
        "Ann",
        False,
        "3 min ago",
        "00.2",
    ]
    assert row["tries"]["00.1"]["passed"]
    assert collect() == {f"Ann/aurora-lab/{NOTEBOOK}": ann.notebook.read_bytes()}
    assert b"Ann,00 Start here,1," in call("teacher", "attendance.csv")
    assert b"private" not in call("teacher", "records.tar")
    call("teacher", "helped", {"name": "ann"})
    assert ann.report()["help"] == ""


def test_what_the_hub_missed_is_sent_later_and_a_reset_leaves_the_notebooks_last_copy(ann, monkeypatch):
    ann.answer()
    with monkeypatch.context() as patch, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        patch.setenv("AURORA_LAB_CLASS_URL", f"http://127.0.0.1:{closed.getsockname()[1]}/")
        with pytest.raises(CourseError, match="can't be reached"):
            ann.report()
    ann.report()
    assert len(collect()) == len(dashboard()["ann"]["tries"]) == 1
    LessonRecord(ann.home, "00").archive("1")
    shutil.copy(ann.original, ann.notebook)
    ann.report()
    ProgressLog(ann.home).reset_lesson("00")
    ann.report()
    assert dashboard()["ann"]["tries"] == {}
    assert b"version = 'ann'" in collect()[f"ann/aurora-lab/{NOTEBOOK}"]


@pytest.mark.parametrize("token", ["ann", "visit", "guest", "unknown"])
def test_no_token_that_a_learner_can_have_opens_the_teachers_routes(token):
    requests = [(route, None) for route in TEACHERS_ROUTES]
    for route, body in requests + [
        (route, {"name": "bo", "goal": "00.4"}) for route in ("move", "withdraw", "code", "helped", "restart")
    ]:
        with pytest.raises(RefusedError, match="only for the teacher"):
            call(token, route, body)


def test_report_is_stored_only_under_the_name_of_its_token(ann):
    for token in ("visit", "guest", "teacher", "unknown", ""):
        with pytest.raises(RefusedError, match="own server"):
            put(token, "region/progress.txt", b"x")
    for file in (
        "../bo/region/progress.txt",
        "aurora-lab/../../bo/a.ipynb",
        "name.txt",
        "sign-in-code",
        "/a.ipynb",
    ):
        with pytest.raises(RefusedError, match="Only progress and notebooks"):
            put("ann", file, b"x")
    ann.report(name="bo", help="00.1")
    put("ann", "aurora-lab/bo_123_456_00.ipynb", b"{}")  # Canvas would name an upload of Bo's so.
    assert (list(dashboard()), list(collect())) == (["lesson", "ann"], ["ann/aurora-lab/bo-123-456-00.ipynb"])


def test_file_over_a_limit_is_refused_in_view_of_both_and_the_last_copy_stays(ann, monkeypatch):
    from aurora_lab.workshop.store import MAX_BYTES

    ann.answer()
    ann.report()
    before = collect()
    monkeypatch.setitem(MAX_BYTES, "aurora-lab", ann.notebook.stat().st_size)
    ann.notebook.write_text(ann.notebook.read_text() + " ")
    assert f"{NOTEBOOK} hasn't reached the teacher. The limit" in ann.report()["problem"]
    os.truncate(ann.notebook, 20_000_001)
    assert "clear its outputs" in ann.report()["problem"] == dashboard()["ann"]["problem"]
    assert collect() == before
    ann.notebook.write_text("{")
    assert "It is damaged" in ann.report()["problem"]
    assert collect() == before
    ann.notebook.write_text('{"cells": []}')
    assert ann.report()["problem"] == ""


def test_stalled_upload_delays_nobody(service, ann):
    with socket.create_connection(("127.0.0.1", service.port)) as stalled:
        stalled.sendall(
            b"PUT /services/class/learner/report/x HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n1"
        )
        ann.report()
        assert dashboard()["ann"]["online"]


KEYS = [
    "00.1",
    "tries",
    "hints",
    "last",
    "mistakes",
    "passed",
    "at",
    "seen",
    "prediction",
    "income",
    "outcomes",
    "planned",
    "earned",
    "expected",
]
VALUES = st.recursive(
    st.none()
    | st.integers()
    | st.floats()
    | st.sampled_from(["", "\x1b[2J", "\ud800", "0001-01-01", "x" * 900]),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.sampled_from(KEYS), inner, max_size=8),
)


@settings(max_examples=30, derandomize=True, deadline=None, suppress_health_check=list(HealthCheck))
@given(entry=st.dictionaries(st.sampled_from(KEYS), VALUES, min_size=5), other=VALUES)
def test_no_content_of_a_report_breaks_the_teachers_views(entry, other):
    put("ann", "region/course/lesson-00.json", json.dumps({"00.1": entry, "00.2": other}).encode())
    put("ann", "region/course/lesson-77.json", json.dumps(other).encode())
    put("ann", "region/course/night.json", json.dumps(other).encode())
    put("ann", "region/course/checkpoint.txt", json.dumps(other).encode())
    put("ann", "region/progress.txt", b"00.1 passed 0001-01-01\n\xff\n" + b"1" * 100_000)
    seen = dashboard()["ann"]["tries"]["00.1"]["seen"]
    assert seen.isprintable() and len(seen) <= 500
    assert json.loads(call("teacher", "now?view=room"))["learners"] == 1
    assert b"ann,00 Start here,1," in call("teacher", "attendance.csv")


@pytest.mark.essential
def test_move_is_offered_until_it_is_followed_and_the_dashboard_goes_along(ann, bo, monkeypatch):
    ann.answer()
    ann.report()
    call("teacher", "move", {"goal": "03"})
    assert [ann.report()["offer"]["goal"], bo.report()["offer"]["goal"], dashboard()["lesson"]] == ["03"] * 3
    record_checkpoint(ann.home, "03")
    os.utime(ann.home.folder / "course" / "checkpoint.txt", (time.time() + 1,) * 2)
    call("teacher", "move", {"goal": "00.4", "name": "bo"})
    assert (ann.report()["offer"], bo.report()["offer"]["goal"]) == (None, "00.4")
    for name in ("OFFER_SECONDS", "FOLLOW_MOVE_SECONDS"):
        monkeypatch.setattr(f"aurora_lab.workshop.store.{name}", 0)
    assert (bo.report()["offer"], dashboard()["lesson"], dashboard()["ann"]["activity"]) == (
        None,
        "03",
        "moved to 03",
    )
    with pytest.raises(RefusedError, match=r"no lesson or exercise 03\.99"):
        call("teacher", "move", {"goal": "03.99"})


def test_learner_gets_only_the_solutions_that_a_move_has_handed_out(tmp_path, monkeypatch):
    def fetch(token, exercise):
        os.environ["JUPYTERHUB_API_TOKEN"] = token
        return find_replay(
            CoursePaths(tmp_path), load_lesson(find_places().checks_path(exercise[:2])), exercise
        )

    call("teacher", "move", {"goal": "03"})
    call("teacher", "move", {"goal": "00.4", "name": "ann"})
    replay = fetch("ann", "00.4")
    assert list(replay.answers) == ["00.1", "00.2", "00.3"]
    assert (
        replay.cells == find_replay(find_places(), load_lesson(find_places().checks_path("00")), "00.4").cells
    )
    assert "create table notes" not in repr(replay)
    assert (list(fetch("ann", "00.2").answers), fetch("bo", "00.1").answers) == (["00.1"], {})
    for token, exercise in (("ann", "00.5"), ("ann", "03.2"), ("bo", "00.2")):
        with pytest.raises(RefusedError, match="hasn't handed out"):
            fetch(token, exercise)
    monkeypatch.delenv("AURORA_LAB_CLASS_URL")
    with pytest.raises(CourseError, match=r"needs the solutions.*`aurora-lab checkpoint 00`"):
        fetch("ann", "00.4")


def test_migrated_learners_are_there_before_they_sign_in_again(service):
    old = Learner(service.folder / "learners", "ann")
    old.answer()
    record_typed_name(service.folder / "learners", "Ann")
    service.restart()
    assert dashboard()["ann"]["tries"]["00.1"]["passed"]
    assert collect() == {f"Ann/aurora-lab/{NOTEBOOK}": old.notebook.read_bytes()}


def test_reports_moves_and_names_of_release_beaa3c71_open(service, bo):
    with install_release("beaa3c71") as old:
        old.run("python", "-P", ROOT / "tests/releases/fill_hub.py", service.folder)
    service.restart()
    zoe, ben = dashboard("?lesson=00")["zoë lee"], dashboard("?lesson=00")["ben"]
    assert [(row["label"], row["help"], row["offer"]["goal"]) for row in (zoe, ben)] == [
        ("Zoë Lee", "00.2", "03"),
        ("Ben", "", "00.4"),
    ]
    assert zoe["tries"]["00.1"]["passed"]
    assert b"version = 'hers'" in collect()[f"Zoë Lee/aurora-lab/{NOTEBOOK}"]
    assert "Zoë Lee,00 Start here,1,".encode() in call("teacher", "attendance.csv")
    assert bo.report()["offer"]["goal"] == "03"


def test_class_command_takes_a_hubs_address(service, ann, run_cli, tmp_path):
    assert "put a token in JUPYTERHUB_API_TOKEN" in run_cli("class", service.url).stderr
    ann.answer()
    ann.report()
    assert "only for the teacher" in run_cli("class", service.url).stderr
    os.environ["JUPYTERHUB_API_TOKEN"] = "teacher"
    assert run_cli("class", service.url).stdout.split()[-8:-5] == ["ann", "✓", "·"]
    run_cli("class", service.url, "--csv", str(tmp_path / "a.csv"), "--collect", str(tmp_path / "n.zip"))
    assert "ann,00 Start here,1," in (tmp_path / "a.csv").read_text(encoding="utf-8")
    with ZipFile(tmp_path / "n.zip") as archive:
        assert archive.namelist() == [f"ann/aurora-lab/{NOTEBOOK}"]
    run_cli("class", service.url, "--checkpoint", "5.6", "--yes")
    assert ann.report()["offer"]["goal"] == "05.6"


def test_page_learns_of_a_failed_move_and_can_ask_for_help(ann, monkeypatch):
    from aurora_lab.workshop import reporter

    monkeypatch.setattr(reporter, "get_reporter", lambda: ann.reporter)
    monkeypatch.setattr(ann.reporter, "run", lambda: None)
    failure = subprocess.CompletedProcess([], 1, "", "Working.\naurora-lab: The disk is full.\n")
    patch_imports(monkeypatch, reporter, subprocess, run=lambda *_, **__: failure)
    page = ExtensionServer(reporter, ann.workspace, ("read", "kernels"), ("execute", "kernels"))
    ann.report()
    status, state = page.call("class", {"help": "00.2"})
    assert (status, state["help"], state["unsentHelp"]) == (200, "", "00.2")
    assert page.call("class", {"goal": "03"})[0] == 409
    call("teacher", "move", {"goal": "03"})
    ann.report()
    page.call("class", {"goal": "03"})
    eventually(lambda: not page.call("class")[1]["movingTo"], "the move ends")
    assert page.call("class")[1]["moveError"] == "The move to 03 failed. The disk is full."
    assert dashboard()["ann"]["problem"] == "The move to 03 failed. The disk is full."
    call("teacher", "move", {"goal": "05"})
    ann.report()
    assert page.call("class")[1]["moveError"] == ""


def test_renamed_and_moved_notebook_stays_the_lessons_also_beside_a_fresh_copy(ann):
    ann.answer()
    ann.report()
    (ann.workspace / "done").mkdir()
    moved = ann.notebook.rename(ann.workspace / "done" / "mine.ipynb")
    shutil.copy(ann.original, ann.notebook)
    moved.write_text(moved.read_text().replace("version = 'ann'", "version = 'later'"))
    ann.report()
    assert collect() == {f"ann/aurora-lab/{NOTEBOOK}": moved.read_bytes()}
    assert call("teacher", "notebook/ann/00") == moved.read_bytes()
    assert ann.reporter.locate("00.4") == "done/mine.ipynb"


def test_notebook_that_beaa3c71_stored_under_its_new_name_is_the_lessons(service, ann):
    ann.answer()
    put("ann", "aurora-lab/mine.ipynb", ann.notebook.read_bytes())
    ann.notebook.unlink()
    ann.report()
    service.restart()
    assert dashboard()["ann"]["day"]["00"]["collected"]
    assert list(collect()) == [f"ann/aurora-lab/{NOTEBOOK}"]


def test_download_says_whose_solved_exercises_have_no_notebook(ann, service, run_cli, tmp_path):
    ann.answer()
    ann.notebook.unlink()
    ann.report()
    sentence = "ann has solved 00.1, but there is no notebook of that lesson.\n"
    assert collect() == {"missing.txt": sentence.encode()}
    assert not dashboard()["ann"]["day"]["00"]["collected"]
    os.environ["JUPYTERHUB_API_TOKEN"] = "teacher"
    assert sentence in run_cli("class", service.url, "--collect", str(tmp_path / "n.zip")).stderr


def test_one_learners_broken_files_cost_the_class_nothing(service, ann, bo, run_cli):
    bo.answer()
    bo.report()
    ann.report()
    nested = b'{"cells":[{"metadata":' + b'{"a":' * 600 + b"1" + b"}" * 600 + b"}]}"
    shift = {"seed": 1, "minutes": 1, "day": "", "planned": 1, "outcomes": [], "earned": 1, "expected": 1}
    put("ann", "aurora-lab/x.ipynb", nested)
    put("ann", "region/course/checkpoint.txt", b"77")
    put("ann", "region/course/night.json", json.dumps(shift | {"income": [[-100, 1]]}).encode())
    service.restart()
    assert f"bo/aurora-lab/{NOTEBOOK}" in collect()
    assert run_cli("class", service.url).exit_code == 0


def test_reports_arrive_if_the_hub_has_a_path_prefix(service, ann):
    service.restart("/jupyter/services/class/")
    ann.answer()
    assert ann.report()["problem"] == ""
    assert (service.folder / "reports/ann/aurora-lab" / NOTEBOOK).exists()


def test_full_disk_is_shown_to_both_and_stops_neither_help_nor_moves(ann, monkeypatch):
    def refuse(*_, **__):
        raise OSError(errno.ENOSPC, "No space left on device")

    ann.answer()
    with monkeypatch.context() as patch:
        patch.setattr("aurora_lab.workshop.store.write_atomically", refuse)
        call("teacher", "move", {"goal": "03"})
        state, row = ann.report(help="00.1"), dashboard()["ann"]
        assert (state["offer"]["goal"], row["online"], row["help"]) == ("03", True, "00.1")
        assert "can't write to its disk (No space left" in state["problem"] == row["problem"]
        assert "would be lost in a restart" in json.loads(call("teacher", "now"))["problem"]
    assert (ann.report()["problem"], len(collect())) == ("", 1)


def test_both_learn_that_reports_do_not_arrive(service, ann, monkeypatch):
    service.accounts["ann"] = {"server": "/user/ann/"}
    (service.folder / "reports/ann/region").mkdir(parents=True)
    call("teacher", "attendance.csv")
    assert dashboard()["ann"]["problem"] == "", "a server that has just started may not have reported yet"
    monkeypatch.setattr("aurora_lab.workshop.store.OFFLINE_SECONDS", 0)
    assert "its reports don't arrive" in dashboard()["ann"]["problem"]
    monkeypatch.setenv("AURORA_LAB_CLASS_URL", f"{service.url}/wrong/")
    monkeypatch.setattr("aurora_lab.workshop.reporter.SILENCE_SECONDS", 0)
    ann.reporter.try_report()
    assert "Your work isn't reaching your teacher" in ann.reporter.problem
    assert ann.reporter.problem.endswith("answered with error 404.")


def test_deleted_account_and_teachers_leave_the_class_but_work_is_kept(service, ann, bo, tmp_path):
    for learner in (ann, bo):
        learner.answer()
        learner.report()
    (service.folder / "reports/prof/region").mkdir(parents=True)
    assert Learner(tmp_path, "prof").report() == {"problem": ""}
    service.accounts.update(ann={}, prof={"admin": True})
    attendance = call("teacher", "attendance.csv").decode("utf-8-sig")
    assert [line.partition(",")[0] for line in attendance.splitlines()] == ["learner", "ann"]
    service.restart()
    assert list(dashboard()) == ["lesson", "ann"]
    assert list(learner_homes(service.folder / "reports")) == ["ann"]
    assert list(learner_homes(service.folder / "reports", with_deleted=True)) == ["ann", "bo"]
    assert list(collect()) == [f"{name}/aurora-lab/{NOTEBOOK}" for name in ("ann", "bo")]


def test_withdrawn_move_hands_out_nothing_and_the_one_before_it_is_not_offered_again(ann, service):
    call("teacher", "move", {"goal": "00.3"})
    call("teacher", "move", {"goal": "03.2"})
    assert json.loads(call("ann", "learner/position")) == {"lesson": "03"}
    call("teacher", "withdraw", {"at": ann.report()["offer"]["at"]})
    service.restart()
    assert (ann.report()["offer"], json.loads(call("ann", "learner/position"))) == (None, {"lesson": "00"})
    edition = find_places().edition
    with pytest.raises(RefusedError, match="hasn't handed out"):
        call("ann", f"learner/replay/03.2?edition={edition}")


def test_counts_tell_core_optional_and_filled_in_exercises_apart(ann, service, run_cli):
    path = ann.workspace / find_places().notebook_path("03").name
    notebook = notebooks.read(find_places().notebook_path("03"))
    for cell in notebook.cells:
        if cell.id in ("answer-03-1", "answer-03-4"):
            notebooks.set_checkpoint_answer(cell, notebooks.cell_mark(cell)["exercise"], "solve()")
    path.write_text(notebooks.dumps(notebook))
    # The record's migration drops `filled_in`.
    LessonRecord(ann.home, "03").path.parent.mkdir(parents=True)
    LessonRecord(ann.home, "03").path.write_text('{"03.5": {"filled_in": true, "tries": 1}}')
    for exercise in ("03.1", "03.2", "03.3", "03.8"):
        ProgressLog(ann.home).record_pass(exercise)
    ann.report()
    row = dashboard("?lesson=03")["ann"]
    assert row["day"]["03"] == {"solved": 2, "optional": 1, "filled": 1, "done": True, "collected": True}
    assert (row["done"], row["tries"]["03.1"]["filled"], row["tries"]["03.2"]["passed"]) == (True, True, True)
    (attended,) = csv.DictReader(call("teacher", "attendance.csv").decode("utf-8-sig").splitlines())
    columns = ("solved", "of", "done", "optional solved", "filled in")
    assert [attended[column] for column in columns] == ["2", "3", "yes", "1", "03.1 03.4"]
    assert (row["tries"]["03.5"]["filled"], row["tries"]["03.5"]["failed"]) == (False, 1)
    assert "ann → ✓" in " ".join(run_cli("class", service.url, "--lesson", "03").stdout.split())


@pytest.mark.parametrize(("kills", "message"), [(0, "kernel died"), (1, "ran out of memory")])
def test_teacher_sees_a_kernels_death_and_its_cause_only_if_linux_counted_it(
    ann, monkeypatch, kills, message
):
    from aurora_lab.workshop.reporter import count_oom_kills

    before = count_oom_kills()
    monkeypatch.setattr("aurora_lab.workshop.reporter.count_oom_kills", lambda: before + kills)
    ann.reporter.record_kernel_death()
    assert message in ann.report()["problem"] == dashboard()["ann"]["problem"]


def test_new_start_in_a_fresh_notebook_does_not_replace_the_last_copy_of_the_answers(ann):
    ann.answer()
    ann.notebook.write_text(ann.notebook.read_text() + " " * 100)
    ann.report()
    solved = ann.notebook.read_bytes()
    ann.notebook.write_text(Path(ann.original).read_text().replace("Start here", "Start over"))
    ann.report()
    assert call("teacher", "notebook/ann/00") == ann.notebook.read_bytes()
    assert collect()[f"ann/aurora-lab/{NOTEBOOK}"] == solved


def test_request_for_help_is_sent_once_the_hub_is_back_and_the_bar_has_no_address(ann, monkeypatch):
    ann.report()
    monkeypatch.setattr("aurora_lab.workshop.reporter.SILENCE_SECONDS", 0)
    ann.reporter.unsent_help = "00.1"
    with monkeypatch.context() as patch, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        patch.setenv("AURORA_LAB_CLASS_URL", f"http://127.0.0.1:{closed.getsockname()[1]}/")
        ann.reporter.try_report()
    assert ann.reporter.problem == (
        "Your work isn't reaching your teacher, and will be sent later. "
        "The class's hub can't be reached. It may be restarting."
    )
    ann.reporter.try_report()
    assert (ann.reporter.unsent_help, dashboard()["ann"]["help"]) == (None, "00.1")


def test_code_is_only_for_a_name_that_somebody_has(service, ann):
    ann.report()
    service.accounts.update(ann={}, earlier={})
    with pytest.raises(RefusedError, match=r"Nobody has signed in as anm\. Did you mean ann\?"):
        call("teacher", "code", {"name": "anm"})
    assert not (service.folder / "reports/anm").exists()
    for name in ("ann", "earlier"):
        code = json.loads(call("teacher", "code", {"name": name}))["code"]
        assert (service.folder / "reports" / name / "sign-in-code").read_text() == code


def test_rename_leaves_no_stale_copy_but_a_deleted_notebook_is_kept(ann):
    for name in ("notes", "deleted"):
        (ann.workspace / f"{name}.ipynb").write_text(json.dumps({"cells": [], "metadata": {"is": name}}))
    mine = Path(shutil.copy(ann.notebook, ann.workspace / "mine.ipynb"))
    mine.write_text(mine.read_text().replace("Start here", "Mine"))
    ann.answer()
    ann.report()
    (ann.workspace / "notes.ipynb").rename(ann.workspace / "renamed.ipynb")
    (ann.workspace / "deleted.ipynb").unlink()
    mine.write_text(mine.read_text().replace("version = ...", "version = 1").replace("who = ...", "who = 2"))
    ann.report()
    files = {Path(name).stem: content for name, content in collect().items()}
    assert sorted(files) == ["00-start-here", "00_start_here", "deleted", "renamed"]
    assert files["00_start_here"] == mine.read_bytes()


def test_clusters_are_inspected_only_while_the_teacher_looks(ann, monkeypatch):
    def look():
        text = json.loads(call("teacher", "now?learner=ann"))["clusters"]["ann"]
        ann.report()
        ann.reporter.inspect_clusters()
        ann.report()
        return text

    ann.report()
    ann.reporter.inspect_clusters()
    ann.report()
    assert look() == ""
    state = {"clusters": [], "databases": []}
    monkeypatch.setattr("aurora_lab.workshop.reporter.fetch_map_state", lambda *_: state)
    assert look() == NOT_RUNNING_MESSAGE
    assert look() == "There are no clusters in the lab."
    monkeypatch.setattr("aurora_lab.workshop.store.OFFLINE_SECONDS", 0)
    assert look() == ""


def test_class_command_on_a_folder_only_offers_the_move(service, ann, run_cli):
    learners = str(service.folder / "learners")
    assert "has no exercise 00.9" in run_cli("class", learners, "--checkpoint", "0.9", "--yes").stderr
    assert (
        "can't be handed to a hub"
        in run_cli("class", str(ann.workspace), "--checkpoint", "0", "--yes").stderr
    )
    assert ann.report()["offer"] is None
    assert "is offered" in run_cli("class", learners, "--checkpoint", "0.3", "--yes").stdout
    assert ann.report()["offer"]["goal"] == "00.3"
    call("teacher", "withdraw", {"at": ann.report()["offer"]["at"]})
    assert ann.report()["offer"] is None


def test_class_command_reads_no_other_users_folder_and_follows_no_link(
    service, bo, run_cli, tmp_path, monkeypatch
):
    def collect_folder():
        run_cli("class", str(service.folder / "learners"), "--collect", str(tmp_path / "n.zip"))
        with ZipFile(tmp_path / "n.zip") as archive:
            return archive.namelist()

    bo.answer()
    bo.report()
    ann = Learner(service.folder / "learners", "ann")
    ann.home.folder.mkdir()
    ann.notebook.unlink()
    ann.notebook.symlink_to(bo.notebook)
    assert collect_folder() == []
    patch_imports(monkeypatch, progress, os, geteuid=lambda: -1)
    assert collect_folder() == [f"bo/aurora-lab/{NOTEBOOK}"]


@pytest.mark.parametrize("erased", ["", "version = ..."])
def test_answer_that_was_erased_and_then_filled_in_is_not_collected_from_an_earlier_copy(ann, erased):
    notebook = notebooks.read(ann.notebook)
    cell = next(cell for cell in notebook.cells if cell.id == "answer-00-1")
    for source in ("version = 'a long and wrong answer'", erased, None):
        if source is None:
            notebooks.set_checkpoint_answer(cell, "00.1", "version = 1")
        else:
            cell.source = source
        notebook.cells[0].source += "."
        ann.notebook.write_text(notebooks.dumps(notebook))
        ann.report()
    assert dashboard()["ann"]["tries"]["00.1"]["filled"]
    assert collect() == {f"ann/aurora-lab/{NOTEBOOK}": ann.notebook.read_bytes()}
