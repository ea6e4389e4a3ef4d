"""A class service in the test's process, and learners with real reporters. Only the hub is fake."""

import asyncio
import io
import json
import os
import shutil
import threading
from contextlib import contextmanager
from types import SimpleNamespace
from urllib.parse import quote
from zipfile import ZipFile

import pytest
from tornado import httpserver, testing

from aurora_lab.common.home import Home
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.workspace import Workspace
from aurora_lab.workshop.client import call_class_service
from support import ROOT

NOTEBOOK = "00_start_here.ipynb"
USERS = {
    "ann": {"name": "ann", "admin": False, "scopes": ["users:activity!user=ann"]},
    "bo": {"name": "bo", "admin": False, "scopes": ["users:activity!user=bo"]},
    "teacher": {"name": "teacher", "admin": True, "scopes": ["access:services"]},
    "prof": {"name": "prof", "admin": True, "scopes": ["users:activity!user=prof"]},
    "visit": {"name": "teacher", "admin": True, "scopes": ["access:servers!server=ann/"]},
    "guest": {"name": "bo", "admin": False, "scopes": ["access:servers!server=ann/"]},
}
"""By token. The last two are what Ann's server gets when someone else opens it."""


@contextmanager
def run_class_service(tmp_path, monkeypatch):
    from jupyterhub.services.auth import HubOAuth  # slow to import

    from aurora_lab.workshop.service import create_application

    async def identify(_auth, api_token, **_options):
        return USERS.get(api_token)

    async def list_accounts():
        if not accounts:
            raise CourseError("There is no hub.")
        return accounts

    accounts = {}
    monkeypatch.setattr("aurora_lab.workshop.hub_api.list_accounts", list_accounts)
    monkeypatch.delenv("AURORA_LAB_COURSE", raising=False)
    monkeypatch.setattr(HubOAuth, "_check_hub_authorization", identify)
    monkeypatch.setenv("JUPYTERHUB_OAUTH_ACCESS_SCOPES", '["access:services!service=class"]')
    listener, port = testing.bind_unused_port()
    url = f"http://127.0.0.1:{port}"
    monkeypatch.setenv("AURORA_LAB_CLASS_URL", f"{url}/services/class/")
    monkeypatch.setenv("JUPYTERHUB_API_TOKEN", "")
    loop = asyncio.new_event_loop()
    server = httpserver.HTTPServer(None)

    def restart(prefix="/services/class/"):
        server.request_callback = create_application(tmp_path / "hub", prefix)

    restart()
    loop.call_soon(server.add_socket, listener)
    (thread := threading.Thread(target=loop.run_forever)).start()
    yield SimpleNamespace(url=url, port=port, folder=tmp_path / "hub", restart=restart, accounts=accounts)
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
        self.reporter.unsent_help = fields.get("help")
        self.reporter.report()
        return {**self.reporter.instructions, "problem": self.reporter.problem}
