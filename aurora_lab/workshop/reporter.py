"""A Jupyter Server extension for a learner in a class: reports their work to the class service, and follows its moves.

`jupyter/static/class_plugin.js` is its page. Nothing that the learner does waits for the service.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import threading
import time
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any
from urllib.parse import quote

from jupyter_server.auth.decorator import authorized
from jupyter_server.base.handlers import APIHandler
from jupyter_server.utils import url_path_join
from tornado import web

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.formats.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.course.places import CourseError
from aurora_lab.course.records.checkpoint_record import read_checkpoint
from aurora_lab.course.workspace import Workspace, find_lesson, resolve_workspace
from aurora_lab.workshop.client import RefusedError, call_class_service
from aurora_lab.workshop.files import CHECK_IN_SECONDS, SCAN_SECONDS, list_reported_files

TIMEOUT_SECONDS = 10
VISIT_SECONDS = 70
"""How long a visitor's tab counts as open. A browser lets a tab in the background poll only once a minute."""


class Reporter:
    def __init__(self, home: Home, workspace: Path) -> None:
        self.home = home
        self.instructions: Document = {}
        self.visited_at = 0.0
        self.moving_to = ""
        self.move_error = ""
        self._workspace = Workspace(workspace)
        self._lock = threading.Lock()
        self._versions: dict[str, tuple[int, int]] = {}
        """The time and size of each file when it was last handled."""
        self._refusals: dict[str, str] = {}
        self._checked_in_at = 0.0

    def run(self) -> None:
        while True:
            # The hub may be restarting. What wasn't sent is tried again.
            with suppress(CourseError, OSError):
                self.report(check_in=time.time() - self._checked_in_at > CHECK_IN_SECONDS)
            time.sleep(SCAN_SECONDS)

    def report(self, *, check_in: bool = True, **fields: str) -> None:
        """Send the files that have changed, and fetch the teacher's instructions. Raises CourseError and OSError."""
        with self._lock:
            files = dict(list_reported_files(self.home.folder, self._workspace.folder))
            for name in self._versions.keys() - files.keys():
                self._send_file(name, None)
                del self._versions[name]
            for name, path in files.items():
                stat = path.stat()
                if self._versions.get(name) != (version := (stat.st_mtime_ns, stat.st_size)):
                    if stat.st_size:  # JupyterLab empties a file before it writes it.
                        self._send_file(name, path)
                    self._versions[name] = version
            if check_in:
                self._checked_in_at = time.time()
                problem = self.move_error or next(iter(self._refusals.values()), "")
                body = json.dumps({"problem": problem[:300], **fields}).encode()
                response = call_class_service("learner/report/", body, timeout=TIMEOUT_SECONDS)
                instructions = parse_json_object(response)
                if instructions.get("offer") != self.instructions.get("offer"):
                    self.move_error = ""
                self.instructions = {**instructions, "problem": problem}

    def _send_file(self, name: str, path: Path | None) -> None:
        self._refusals.pop(name, None)
        try:
            content = self._read_file(path) if path else b""
            # An untouched lesson is only worth a request if it replaces the learner's work, as after a reset.
            if content or name in self._versions:
                age = time.time() - path.stat().st_mtime if path else 0
                route = f"learner/report/{quote(name, errors='replace')}?age={age:.3f}"
                call_class_service(route, content, method="PUT", timeout=TIMEOUT_SECONDS)
        except (RefusedError, PermissionError) as error:
            self._refusals[name] = f"{name.rpartition('/')[2]} hasn't reached the teacher. {error}"

    def _read_file(self, path: Path) -> bytes:
        if path.stat().st_size > MAX_NOTEBOOK_BYTES:
            raise RefusedError(f"It is larger than {MAX_NOTEBOOK_BYTES // 1_000_000} MB: clear its outputs.")
        if path.match("lesson-*.json"):
            # Evidence can be large, and only checks need it.
            entries = parse_json_object(path.read_bytes())
            for entry in entries.values():
                if isinstance(entry, dict):
                    entry.pop("evidence", None)
            return json.dumps(entries).encode()
        return path.read_bytes() if self._workspace.has_own_work(path) else b""

    def move(self) -> None:
        """Run the checkpoint for `moving_to`."""
        try:
            command = [sys.executable, "-P", "-m", "aurora_lab.cli", "checkpoint", self.moving_to, "--yes"]
            result = subprocess.run(
                command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
            )
            cause = result.stderr.strip().rpartition("\n")[2].removeprefix("aurora-lab: ")
            self.move_error = f"The move to {self.moving_to} failed. {cause}" if result.returncode else ""
            with suppress(CourseError, OSError):
                self.report()
        finally:
            self.moving_to = ""


@cache
def get_reporter() -> Reporter:
    return Reporter(Home(default_home()), resolve_workspace(None))


class ClassHandler(APIHandler):
    """Responds with the state for the page. A POST first asks for help (`{"help": …}`), or follows the offer."""

    auth_resource = "kernels"

    @web.authenticated
    @authorized
    def get(self) -> None:
        self._respond()

    def _respond(self) -> None:
        reporter = get_reporter()
        owner = os.environ["JUPYTERHUB_USER"]
        if is_visitor := self.current_user.username != owner:
            reporter.visited_at = time.time()
        arrived_at, goal = read_checkpoint(reporter.home)
        state = {
            **reporter.instructions,
            "owner": owner,
            "isVisitor": is_visitor,
            "hasVisitor": time.time() - reporter.visited_at < VISIT_SECONDS,
            "wasVisited": bool(reporter.visited_at),
            "movingTo": reporter.moving_to,
            "moveError": reporter.move_error,
            "checkpoint": goal and {"at": arrived_at, "goal": goal, "path": find_lesson(goal[:2]).path.name},
        }
        self.finish(json.dumps(state))

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    async def post(self) -> None:
        reporter = get_reporter()
        body = parse_json_object(self.request.body)
        if "help" in body:
            try:
                await asyncio.to_thread(reporter.report, help=str(body["help"]))
            except CourseError as error:
                raise web.HTTPError(
                    503, "The hub isn't responding. Try again, or raise your hand."
                ) from error
        elif not reporter.moving_to:
            offer = reporter.instructions.get("offer")
            if not offer or offer["goal"] != body.get("goal"):
                raise web.HTTPError(409, "Your teacher no longer offers this move.")
            reporter.moving_to = offer["goal"]
            threading.Thread(target=reporter.move, daemon=True).start()
        self._respond()


def _load_jupyter_server_extension(server: Any) -> None:
    route = url_path_join(server.web_app.settings["base_url"], "aurora-lab", "class")
    server.web_app.add_handlers(".*$", [(route, ClassHandler)])
    threading.Thread(target=get_reporter().run, daemon=True).start()
