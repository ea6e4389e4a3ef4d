"""A Jupyter Server extension for a learner in a class: reports their work to the class service, and follows its moves.

`jupyter/static/class_plugin.js` is its page. Nothing that the learner does waits for the service.
"""

import asyncio
import json
import re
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
from jupyter_server.base.handlers import APIHandler, JupyterHandler
from jupyter_server.utils import url_path_join
from tornado import web

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.formats.last_save import read_last_save
from aurora_lab.course.formats.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.course.lesson_notebooks import find_notebook
from aurora_lab.course.places import CourseError, find_places, read_catalog
from aurora_lab.course.records.checkpoint_record import read_checkpoint
from aurora_lab.course.views.map_state import fetch_map_state
from aurora_lab.course.views.text_map import render_text_map
from aurora_lab.course.workspace import Workspace, find_lesson, resolve_workspace
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.workshop.client import NotStoredError, RefusedError, call_class_service
from aurora_lab.workshop.files import CHECK_IN_SECONDS, SCAN_SECONDS, list_reported_files
from aurora_lab.workshop.progress import current_lesson

TIMEOUT_SECONDS = 10
SILENCE_SECONDS = 15
"""How long reports may fail before the learner is told. A hub may be restarting."""
MAX_MAP_LENGTH = 6000
"""With this many characters, a check-in stays below the service's limit."""
KERNEL_DEATH_SECONDS = 300
"""How long it is shown that a kernel has died."""
KERNEL_DIED = "A notebook's kernel died and was restarted, so its variables are gone."
OUT_OF_MEMORY = (
    "The server ran out of memory, and a notebook's kernel was restarted. Did a cell build a large value?"
)
OOM_COUNTERS = ("memory.events", "memory/memory.oom_control")
"""The files of cgroups 2 and 1."""


class Reporter:
    def __init__(self, home: Home, workspace: Path) -> None:
        self.home = home
        self.instructions: Document = {}
        self.unsent_help: str | None = None
        """A request for help, or "" for its withdrawal, until the hub has confirmed it."""
        self.moving_to = ""
        self.move_error = ""
        self._clusters = ""
        self._files: dict[str, Path] = {}
        self._workspace = Workspace(workspace)
        self._lock = threading.Lock()
        self._versions: dict[str, tuple[int, int, int]] = {}
        """The time, size and inode of each file when it was last handled."""
        self._problems: dict[str, str] = {}
        """Why a file hasn't been stored."""
        self._checked_in_at = 0.0
        self._answered_at = time.time()
        self._failure = ""
        self._kernel_death = (0.0, "")
        self._oom_kills = count_oom_kills()

    def run(self) -> None:
        threading.Thread(
            target=self._poll_clusters, daemon=True
        ).start()  # A slow region mustn't delay reports.
        while True:
            self.try_report()
            time.sleep(SCAN_SECONDS)

    def _poll_clusters(self) -> None:
        while True:
            self.inspect_clusters()
            time.sleep(CHECK_IN_SECONDS)

    def inspect_clusters(self) -> None:
        """Describe the region for the next check-in, but only while the teacher has this learner's panel open."""
        text = ""
        if self.instructions.get("isWatched"):
            try:
                lesson = current_lesson([self.home], read_catalog(find_places().lessons))
                text = render_text_map(fetch_map_state(self.home, lesson), None)
            except (RegionError, OSError) as error:
                text = str(error)
        self._clusters = text if len(text) <= MAX_MAP_LENGTH else f"{text[:MAX_MAP_LENGTH]} …"

    def try_report(self) -> None:
        try:
            self.report(
                check_in=self.unsent_help is not None or time.time() - self._checked_in_at > CHECK_IN_SECONDS
            )
        except (CourseError, OSError) as error:  # What wasn't sent is tried again.
            self._failure = f"Your work isn't reaching your teacher, and will be sent later. {error}"

    @property
    def problem(self) -> str:
        is_cut_off = self._failure and time.time() - self._answered_at > SILENCE_SECONDS
        return self._failure if is_cut_off else self._find_reported_problem()

    def _find_reported_problem(self) -> str:
        died_at, death = self._kernel_death
        recent_death = death if time.time() - died_at < KERNEL_DEATH_SECONDS else ""
        return self.move_error or next(iter(self._problems.values()), recent_death)

    def record_kernel_death(self) -> None:
        before, self._oom_kills = self._oom_kills, count_oom_kills()
        self._kernel_death = time.time(), OUT_OF_MEMORY if self._oom_kills > before else KERNEL_DIED

    def report(self, *, check_in: bool = True) -> None:
        """Send the files that have changed, and fetch the teacher's instructions. Raises CourseError and OSError."""
        with self._lock:
            files = dict(list_reported_files(self.home.folder, self._workspace.folder))
            for name, path in files.items():
                # JupyterLab replaces a file when it saves it.
                with suppress(FileNotFoundError):
                    stat = path.stat()
                    version = stat.st_mtime_ns, stat.st_size, stat.st_ino
                    is_due = self._versions.get(name) != version and (check_in or name not in self._problems)
                    if is_due and stat.st_size and self._send_file(name, path):
                        self._versions[name] = version
                        self._files[name] = path
            for name in self._versions.keys() - files.keys():
                # The hub keeps its copy of a deleted notebook, but not of one that it now has under another name.
                others = (other for other in files if other in self._versions and other not in self._problems)
                if not name.endswith(".ipynb") or any(
                    files[other] == self._files[name] or self._versions[other] == self._versions[name]
                    for other in others
                ):
                    self._send_file(name, None)
                del self._versions[name]
                self._problems.pop(name, None)
            if check_in:
                self._check_in()

    def _check_in(self) -> None:
        topic = self.unsent_help
        fields = {"clusters": self._clusters} | ({} if topic is None else {"help": topic})
        self._checked_in_at = time.time()
        problem = self._find_reported_problem()[:300]
        body = json.dumps(
            {"problem": problem, "moving_to": self.moving_to, **fields}, ensure_ascii=False
        ).encode(errors="replace")
        instructions = parse_json_object(call_class_service("learner/report/", body, timeout=TIMEOUT_SECONDS))
        self._answered_at = time.time()
        self._failure = ""
        if instructions.get("offer") != self.instructions.get("offer"):
            self.move_error = ""
        self.instructions = instructions
        if self.unsent_help == topic:
            self.unsent_help = None

    def _send_file(self, name: str, path: Path | None) -> bool:
        """Return False if it is worth sending again as it is."""
        try:
            content = self._read_file(path) if path else b""
            if content or not path:  # An untouched notebook has no content.
                age = time.time() - path.stat().st_mtime if path else 0
                route = f"learner/report/{quote(name, errors='replace')}?age={age:.3f}"
                call_class_service(route, content, method="PUT", timeout=TIMEOUT_SECONDS)
        except (RefusedError, NotStoredError, PermissionError) as error:
            self._problems[name] = f"{path.name if path else name} hasn't reached the teacher. {error}"
            return not isinstance(error, NotStoredError)
        self._problems.pop(name, None)
        return True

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
        if path.suffix != ".ipynb":
            return path.read_bytes()
        if "cells" not in parse_json_object(content := read_last_save(path).content):
            raise RefusedError("It is damaged. The teacher keeps its last good version.")
        return content if self._workspace.has_own_work(path) else b""

    def locate(self, goal: str) -> str:
        """Return the path within the workspace of a lesson's or an exercise's notebook."""
        folder = self._workspace.folder
        return find_notebook(folder, find_lesson(goal[:2])).relative_to(folder).as_posix()

    def move(self) -> None:
        """Run the checkpoint for `moving_to`."""
        try:
            with suppress(CourseError, OSError):
                self.report()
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


def count_oom_kills() -> int:
    """Return how many of the container's processes were killed for lack of memory, as far as Linux tells."""
    for name in OOM_COUNTERS:
        with suppress(OSError):
            if match := re.search(r"^oom_kill (\d+)", Path("/sys/fs/cgroup", name).read_text(), re.MULTILINE):
                return int(match[1])
    return 0


@cache
def get_reporter() -> Reporter:
    return Reporter(Home(default_home()), resolve_workspace(None))


class ClassHandler(APIHandler):
    """Responds with the state for the page.

    A POST first does one thing: `{"help": …}` asks for help, `{"goal": …}` follows the offer, and
    `{"kernelDied": true}` reports that.
    """

    auth_resource = "kernels"

    @web.authenticated
    @authorized
    def get(self) -> None:
        self._respond()

    def _respond(self) -> None:
        reporter = get_reporter()
        arrived_at, goal = read_checkpoint(reporter.home)
        state = {
            **reporter.instructions,
            "problem": reporter.problem,
            "unsentHelp": reporter.unsent_help,
            "movingTo": reporter.moving_to,
            "moveError": reporter.move_error,
            "checkpoint": {"at": arrived_at, "goal": goal, "path": reporter.locate(goal)} if goal else None,
        }
        self.finish(json.dumps(state))

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    def post(self) -> None:
        reporter = get_reporter()
        body = parse_json_object(self.request.body)
        if "kernelDied" in body:
            reporter.record_kernel_death()
        elif "help" in body:
            reporter.unsent_help = str(body["help"])[:100]
        elif not reporter.moving_to:
            offer = reporter.instructions.get("offer")
            if not offer or offer["goal"] != body.get("goal"):
                raise web.HTTPError(409, "Your teacher no longer offers this move.")
            reporter.moving_to = offer["goal"]
            threading.Thread(target=reporter.move, daemon=True).start()
        self._respond()


class StartHandler(JupyterHandler):
    """Opens the lesson in which the class is now, however long ago this server started."""

    @web.authenticated
    async def get(self) -> None:
        reporter = get_reporter()
        lesson = current_lesson([reporter.home], read_catalog(find_places().lessons))
        with suppress(CourseError, KeyError):
            position = await asyncio.to_thread(
                call_class_service, "learner/position", timeout=TIMEOUT_SECONDS
            )
            lesson = parse_json_object(position)["lesson"]
        self.redirect(url_path_join(self.base_url, "lab/tree", quote(reporter.locate(lesson))))


def _load_jupyter_server_extension(server: Any) -> None:
    root = re.escape(url_path_join(server.web_app.settings["base_url"], "aurora-lab"))
    server.web_app.add_handlers(".*$", [(f"{root}/class", ClassHandler), (f"{root}/start", StartHandler)])
    threading.Thread(target=get_reporter().run, daemon=True).start()
