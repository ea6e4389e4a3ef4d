"""Tests the class service over HTTP, with real reporters and `aurora-lab class`. Only the hub's token check is fake."""

from __future__ import annotations

import asyncio
import io
import json
import os
import shutil
import socket
import subprocess
import threading
import time
from types import SimpleNamespace
from urllib.parse import quote
from zipfile import ZipFile

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from tornado import httpserver, testing

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import record_typed_name
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import CourseError, CoursePaths, find_places
from aurora_lab.course.records.checkpoint_record import record_checkpoint
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.workspace import Workspace
from aurora_lab.workshop.client import RefusedError, call_class_service
from aurora_lab.workshop.handed_out import find_replay
from support import ROOT, marks
from support.fakes.jupyter_server import ExtensionServer
from support.fakes.script import patch_imports
from support.releases.release_homes import install_release
from support.waiting import eventually

pytestmark = [pytest.mark.extended, pytest.mark.usefixtures(*marks.isolated_cli.args, "service")]

NOTEBOOK = "00_start_here.ipynb"
USERS = {
    "ann": {"name": "ann", "admin": False, "scopes": ["users:activity!user=ann"]},
    "bo": {"name": "bo", "admin": False, "scopes": ["users:activity!user=bo"]},
    "teacher": {"name": "teacher", "admin": True, "scopes": ["access:services"]},
    "visit": {"name": "teacher", "admin": True, "scopes": ["access:servers!server=ann/"]},
    "guest": {"name": "bo", "admin": False, "scopes": ["access:servers!server=ann/"]},
}
"""By token. The last two are what Ann's server gets when someone else opens it."""
TEACHERS_ROUTES = [
    "",
    "setup",
    "now",
    "records.tar",
    "notebooks.zip",
    "attendance.csv",
    f"notebook/bo/{NOTEBOOK}",
]


@pytest.fixture
def service(tmp_path, monkeypatch):
    from jupyterhub.services.auth import HubOAuth  # slow to import

    from aurora_lab.workshop.service import create_application

    async def identify(_auth, api_token, **_options):
        return USERS.get(api_token)

    monkeypatch.delenv("AURORA_LAB_COURSE", raising=False)
    monkeypatch.setattr(HubOAuth, "_check_hub_authorization", identify)
    monkeypatch.setenv("JUPYTERHUB_OAUTH_ACCESS_SCOPES", '["access:services!service=class"]')
    listener, port = testing.bind_unused_port()
    url = f"http://127.0.0.1:{port}"
    monkeypatch.setenv("AURORA_LAB_CLASS_URL", f"{url}/services/class/")
    monkeypatch.setenv("JUPYTERHUB_API_TOKEN", "")
    loop = asyncio.new_event_loop()
    server = httpserver.HTTPServer(None)

    def restart():
        server.request_callback = create_application(tmp_path / "hub", "/services/class/")

    restart()
    loop.call_soon(server.add_socket, listener)
    (thread := threading.Thread(target=loop.run_forever)).start()
    yield SimpleNamespace(url=url, port=port, folder=tmp_path / "hub", restart=restart)
    loop.call_soon_threadsafe(server.stop)
    asyncio.run_coroutine_threadsafe(server.close_all_connections(), loop).result()
    loop.call_soon_threadsafe(loop.stop)
    thread.join()
    loop.close()
    if HubOAuth.initialized():
        # JupyterHub never closes the event loop of its synchronous calls.
        HubOAuth.instance()._pool.shutdown()
        HubOAuth.instance()._thread_loop.close()
        HubOAuth.clear_instance()


def call(token, route, body=None, method=None):
    os.environ["JUPYTERHUB_API_TOKEN"] = token
    return call_class_service(
        route, json.dumps(body).encode() if isinstance(body, dict) else body, method=method
    )


def put(token, file, content):
    call(token, f"learner/report/{quote(file, safe='')}?age=0", content, "PUT")


def dashboard(query=""):
    view = json.loads(call("teacher", f"now{query}"), parse_constant=pytest.fail)
    return {"lesson": view["lesson"][:2], **{row["name"]: row for row in view["learners"]}}


def collect():
    with ZipFile(io.BytesIO(call("teacher", "notebooks.zip"))) as archive:
        return {name: archive.read(name) for name in archive.namelist()}


class Learner:
    def __init__(self, folder, name):
        from aurora_lab.workshop.reporter import Reporter  # slow to import

        self.name = name
        self.home = Home(folder / name / "region")
        self.workspace = folder / name / "aurora-lab"
        self.notebook = self.workspace / NOTEBOOK
        (lessons := folder / "lessons").mkdir(parents=True, exist_ok=True)
        self.original = shutil.copy(ROOT / "lessons" / NOTEBOOK, lessons)
        Workspace(self.workspace).refresh(lessons)
        self.reporter = Reporter(self.home, self.workspace)

    def answer(self):
        self.notebook.write_text(
            self.notebook.read_text().replace("version = ...", f"version = '{self.name}'")
        )
        LessonRecord(self.home, "00").record_evidence("00.1", {"version": "private"})
        LessonRecord(self.home, "00").record_pass("00.1")
        ProgressLog(self.home).record_pass("00.1")

    def report(self, **fields):
        os.environ["JUPYTERHUB_API_TOKEN"] = self.name
        self.reporter.report(**fields)
        return self.reporter.instructions


@pytest.fixture
def ann(tmp_path):
    return Learner(tmp_path, "ann")


@pytest.fixture
def bo(tmp_path):
    return Learner(tmp_path, "bo")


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


def test_what_the_hub_missed_is_sent_later_and_a_reset_is_followed(ann, monkeypatch):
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
    assert collect() == dashboard()["ann"]["tries"] == {}


@pytest.mark.parametrize("token", ["ann", "visit", "guest", "unknown"])
def test_no_token_that_a_learner_can_have_opens_the_teachers_routes(token):
    requests = [(route, None) for route in TEACHERS_ROUTES]
    for route, body in requests + [
        (route, {"name": "bo", "goal": "00.4"}) for route in ("move", "code", "helped")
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
    ann.notebook.write_text("{}")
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


def test_learners_of_an_earlier_release_are_there_before_they_sign_in_again(service):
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


def test_page_learns_of_a_visitor_and_of_a_failed_move_and_can_ask_for_help(ann, monkeypatch):
    from aurora_lab.workshop import reporter

    monkeypatch.setenv("JUPYTERHUB_USER", "ann")
    monkeypatch.setattr(reporter, "get_reporter", lambda: ann.reporter)
    monkeypatch.setattr(ann.reporter, "run", lambda: None)
    failure = subprocess.CompletedProcess([], 1, "", "Working.\naurora-lab: The disk is full.\n")
    patch_imports(monkeypatch, reporter, subprocess, run=lambda *_, **__: failure)
    page = ExtensionServer(reporter, ann.workspace, ("read", "kernels"), ("execute", "kernels"))
    ann.report()
    status, state = page.call("class", {"help": "00.2"})
    assert (status, state["help"], state["isVisitor"], state["hasVisitor"]) == (200, "00.2", True, True)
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
