"""The JupyterHub service at /services/class/: learners' servers report to it, and the teacher runs the class from it.

The service never calls a learner's server, so none can delay it or get its token. A server is identified by its own
token alone. Everything outside `learner/` is for the hub's administrators.
"""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
import tempfile
from dataclasses import asdict
from functools import lru_cache, partial
from pathlib import Path
from typing import Any
from urllib.parse import urlparse

from jupyterhub.services.auth import (  # type: ignore[import-untyped]
    HubOAuth,
    HubOAuthCallbackHandler,
    HubOAuthenticated,
)
from tornado.web import Application, HTTPError, RequestHandler

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.learner_folders import WORKSPACE_FOLDER_NAME
from aurora_lab.course.checkpoints.replay import Replay, Stop, plan_replay
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.editions import list_editions
from aurora_lab.course.formats.notebooks import MAX_NOTEBOOK_BYTES
from aurora_lab.course.places import CourseError, find_places, read_catalog
from aurora_lab.workshop.attendance import write_attendance
from aurora_lab.workshop.files import write_notebooks_zip, write_records_tar
from aurora_lab.workshop.progress import (
    NoClassError,
    projector_view_json,
    select_lesson,
    teacher_view_json,
)
from aurora_lab.workshop.store import WHOLE_CLASS, ClassStore

TEMPLATES = Path(__file__).with_name("templates")
PAGES = {"": "class_page.html", "room": "room_page.html"}
MAX_JSON_BYTES = 10_000
ONLY_TEACHER = "This is only for the teacher. Sign in as teacher, or use the teacher's token."
NOT_HANDED_OUT = (
    "Getting to {exercise} needs the solutions before it, which your teacher hasn't handed out. Ask them to move you "
    "there. `aurora-lab checkpoint {lesson}` takes you to the start of the lesson."
)


class BaseHandler(RequestHandler):
    """Responds to an error with `{"error": message}`."""

    def initialize(self) -> None:
        self.store: ClassStore = self.settings["store"]
        self.catalog = self.settings["catalog"]

    def set_default_headers(self) -> None:
        self.set_header("Content-Type", "application/json")
        self.set_header("X-Content-Type-Options", "nosniff")
        # Learners' servers have the same origin, so their pages must not get a handle on these.
        self.set_header("Content-Security-Policy", "frame-ancestors 'none'")
        self.set_header("Cross-Origin-Opener-Policy", "same-origin")

    def log_exception(self, kind: Any, error: Any, traceback: Any) -> None:
        if not isinstance(error, CourseError | NoClassError):
            super().log_exception(kind, error, traceback)

    def write_error(self, status_code: int, **details: Any) -> None:
        error = details["exc_info"][1]
        self.set_status(400 if isinstance(error, CourseError | NoClassError) else status_code)
        self.finish({"error": getattr(error, "log_message", None) or str(error)})

    def read_body(self) -> dict[str, Any]:
        if len(self.request.body) > MAX_JSON_BYTES:
            raise HTTPError(413, f"The request is longer than {MAX_JSON_BYTES} bytes.")
        return parse_json_object(self.request.body)


class LearnerHandler(BaseHandler):
    async def prepare(self) -> None:
        token = self.request.headers.get("Authorization", "").removeprefix("token ")
        user = token and await HubOAuth.instance().user_for_token(token, sync=False)
        # A visitor's token also reaches a server, but lacks this scope.
        if not user or user.get("admin") or f"users:activity!user={user['name']}" not in user["scopes"]:
            raise HTTPError(403, "Only a learner's own server may do this.")
        self.name: str = user["name"]


class ReportHandler(LearnerHandler):
    def post(self, _file: str) -> None:
        self.write(self.store.check_in(self.name, self.read_body()))

    def put(self, file: str) -> None:
        try:
            age_seconds = float(self.get_query_argument("age"))
        except ValueError as error:
            raise HTTPError(400, "The age must be a number of seconds.") from error
        self.store.store_file(self.name, file, self.request.body, age_seconds)


class ReplayHandler(LearnerHandler):
    """Serves the cells that lead to an exercise, if a move has handed out all the solutions among them."""

    async def get(self, exercise: str) -> None:
        plan = partial(asyncio.to_thread, _plan_replay, self.get_query_argument("edition", ""))
        replay = await plan(exercise)
        handed_out: set[str] = set()
        for move in self.store.list_moves(self.name):
            if move["goal"].startswith(exercise[:3]):
                handed_out.update((await plan(move["goal"])).answers)
        if not handed_out.issuperset(replay.answers):
            raise HTTPError(403, NOT_HANDED_OUT.format(exercise=exercise, lesson=exercise[:2]))
        self.write(asdict(replay))


@lru_cache(256)
def _plan_replay(edition: str, exercise: str) -> Replay:
    paths = find_places()
    lesson = load_lesson(paths.checks_path(exercise[:2]))
    for candidate in list_editions(paths, lesson.id):
        if candidate.edition == edition:
            return plan_replay(candidate, lesson, exercise, Stop.PREDICTION)
    raise CourseError(f"The hub doesn't have your edition of lesson {lesson.id}. Tell your teacher.")


class TeacherHandler(HubOAuthenticated, BaseHandler):  # type: ignore[misc]
    def prepare(self) -> None:
        """Admit only an administrator. A browser that hasn't signed in is sent to do so."""
        user = self.current_user
        if user and user.get("admin"):
            return
        is_browser = self.request.method == "GET" and "Authorization" not in self.request.headers
        if user or not is_browser:
            raise HTTPError(403, ONLY_TEACHER)
        self.redirect(self.get_login_url())

    def read_name(self, name: object) -> str:
        if not isinstance(name, str) or not name.strip(". ") or "/" in name or not name.isprintable():
            raise HTTPError(400, "That isn't a learner's name.")
        return name


class PageHandler(TeacherHandler):
    def get(self, page: str) -> None:
        # The hub accepts a script's request only with the XSRF token of its page.
        token = json.dumps(self.xsrf_token.decode())
        self.set_header("Content-Type", "text/html; charset=utf-8")
        self.write((TEMPLATES / PAGES[page]).read_text(encoding="utf-8").replace('"TOKEN"', token))


class SetupHandler(TeacherHandler):
    def get(self) -> None:
        lessons = [
            {
                "number": entry.number,
                "title": entry.title,
                "exercises": entry.exercises,
                "titles": entry.titles,
                "notebook": entry.path.name,
            }
            for entry in self.catalog
        ]
        self.write({"password": os.environ.get("CLASS_PASSWORD"), "lessons": lessons})


class ProgressHandler(TeacherHandler):
    def get(self) -> None:
        lesson = self.get_query_argument("lesson", "") or self.store.current_lesson(self.catalog)
        entry = select_lesson(lesson, [], self.catalog)
        learners = self.store.read_class(entry)
        if self.get_query_argument("view", "") == "room":
            self.write(projector_view_json(learners, entry))
        else:
            self.write(teacher_view_json(learners, entry, self.store.describe_learner))


class NotebookHandler(TeacherHandler):
    """Serves a learner's notebook unparsed. The page picks the answer and the card from it."""

    def get(self, name: str, file: str) -> None:
        path = self.store.find_file(self.read_name(name), f"{WORKSPACE_FOLDER_NAME}/{file}")
        if not path.is_file():
            raise HTTPError(404, "They haven't saved any work in this lesson.")
        self.write(path.read_bytes())


class DownloadHandler(TeacherHandler):
    async def get(self, file: str) -> None:
        write: Any = {
            "attendance.csv": partial(write_attendance, lessons=self.catalog, include_shift=True),
            "notebooks.zip": write_notebooks_zip,
            "records.tar": write_records_tar,
        }[file]
        with tempfile.TemporaryDirectory() as folder:
            await asyncio.to_thread(write, Path(folder, file), self.store.homes())
            self.set_header("Content-Type", "application/octet-stream")
            self.set_header("Content-Disposition", f"attachment; filename={file}")
            self.write(Path(folder, file).read_bytes())


class ActionHandler(TeacherHandler):
    def post(self, action: str) -> None:
        body = self.read_body()
        name = WHOLE_CLASS if action == "move" and "name" not in body else self.read_name(body.get("name"))
        if action == "code":
            self.write({"code": self.store.create_sign_in_code(name)})
        elif action == "helped":
            self.store.set_help(name, "")
        elif any(body.get("goal") in (entry.number, *entry.exercises) for entry in self.catalog):
            self.store.move(name, body["goal"])
        else:
            raise HTTPError(400, f"There is no lesson or exercise {body.get('goal')}.")


def create_application(folder: Path, prefix: str) -> Application:
    store = ClassStore(folder)
    store.import_homes(folder / "learners")
    # With the same secret, the teacher's open pages carry on after a restart.
    if not (secret := folder / "class-cookie-secret").exists():
        write_atomically(secret, os.urandom(32), mode=0o600)
    routes = {
        "(|room)": PageHandler,
        "setup": SetupHandler,
        "now": ProgressHandler,
        "notebook/([^/]+)/([^/]+)": NotebookHandler,
        r"(attendance\.csv|notebooks\.zip|records\.tar)": DownloadHandler,
        "(move|code|helped)": ActionHandler,
        "learner/report/(.*)": ReportHandler,
        r"learner/replay/(\d\d\.\d+)": ReplayHandler,
        "oauth_callback": HubOAuthCallbackHandler,
    }
    return Application(
        [(prefix + route, handler) for route, handler in routes.items()],
        cookie_secret=secret.read_bytes(),
        log_function=lambda _handler: None,  # Every learner calls every few seconds.
        store=store,
        catalog=read_catalog(find_places().lessons),
    )


async def serve(folder: str, address: str) -> None:
    """Listen on `address`, or on all if it is empty."""
    application = create_application(Path(folder), os.environ["JUPYTERHUB_SERVICE_PREFIX"])
    port = urlparse(os.environ["JUPYTERHUB_SERVICE_URL"]).port or 80
    application.listen(port, address, max_body_size=MAX_NOTEBOOK_BYTES, backlog=1024)
    await asyncio.Event().wait()


if __name__ == "__main__":
    # The hub stops its services with SIGINT. There is nothing to save, and Python would print a traceback.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    asyncio.run(serve(*sys.argv[1:]))
