"""The JupyterHub service at /services/class/: learners' servers report to it, and the teacher runs the class from it.

The service never calls a learner's server, so none can delay it or get its token. A server is identified by its own
token alone. Everything outside `learner/` is for the hub's administrators.
"""

import asyncio
import os
import re
import tempfile
import time
from contextlib import suppress
from dataclasses import asdict
from difflib import get_close_matches
from functools import lru_cache, partial
from itertools import pairwise
from pathlib import Path
from typing import Any

from jupyterhub.services.auth import (  # type: ignore[import-untyped]
    HubOAuth,
    HubOAuthCallbackHandler,
    HubOAuthenticated,
)
from tornado.web import Application, HTTPError, RequestHandler, StaticFileHandler

from aurora_lab import console
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.course.checkpoints.replay import Replay, Stop, plan_replay
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.editions import list_editions
from aurora_lab.course.places import Catalog, CatalogEntry, CourseError, find_places, read_catalog
from aurora_lab.workshop import hub_api
from aurora_lab.workshop.attendance import write_attendance
from aurora_lab.workshop.counts import count_core
from aurora_lab.workshop.files import write_notebooks_zip, write_records_tar
from aurora_lab.workshop.progress import (
    NoClassError,
    projector_view_json,
    select_lesson,
    teacher_view_json,
)
from aurora_lab.workshop.store import WHOLE_CLASS, ClassStore, describe_write_error, read_cookie_secret

TEMPLATES = Path(__file__).with_name("templates")
PAGES = {"": "class_page.html", "room": "room_page.html"}
STATIC_FOLDERS = {
    "static": Path(__file__).with_name("static"),
    "console": Path(console.__file__).with_name("static"),
}
"""They need no sign-in, because the sign-in page uses them."""
ACCOUNTS_SECONDS = 5
"""How often the accounts are read while a dashboard is open."""
MAX_JSON_BYTES = 30_000
ONLY_TEACHER = "This is only for the teacher. Sign in as teacher, or use the teacher's token."
NOT_HANDED_OUT = (
    "Getting to {exercise} needs the solutions before it, which your teacher hasn't handed out. Ask them to move you "
    "there. `aurora-lab checkpoint {lesson}` takes you to the start of the lesson."
)


class Accounts:
    """Keeps the store's view of the hub's accounts current."""

    def __init__(self, store: ClassStore) -> None:
        self.problem = ""
        self._store = store
        self._started_at = 0.0
        self._task: asyncio.Task[None] | None = None

    def refresh_in_background(self) -> None:
        if time.time() - self._started_at > ACCOUNTS_SECONDS and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self.refresh())

    async def refresh(self) -> None:
        self._started_at = time.time()
        try:
            self._store.update_accounts(await hub_api.list_accounts())
            self.problem = ""
        except CourseError as error:
            self.problem = f"The list of accounts may be out of date. {error}"


class BaseHandler(RequestHandler):
    """Responds to an error with `{"error": message}`."""

    def initialize(self) -> None:
        self.store: ClassStore = self.settings["store"]
        self.accounts: Accounts = self.settings["accounts"]
        self.catalog = self.store.catalog
        self.store.take_requested_move()

    def set_default_headers(self) -> None:
        self.set_header("Content-Type", "application/json")
        self.set_header("X-Content-Type-Options", "nosniff")
        # Learners' servers have the same origin, so their pages must not get a handle on these.
        self.set_header("Content-Security-Policy", "frame-ancestors 'none'; script-src 'self'")
        self.set_header("Cross-Origin-Opener-Policy", "same-origin")

    def log_exception(self, kind: Any, error: Any, traceback: Any) -> None:
        if not isinstance(error, CourseError | NoClassError | OSError):
            super().log_exception(kind, error, traceback)

    def write_error(self, status_code: int, **details: Any) -> None:
        error = details["exc_info"][1]
        if isinstance(error, OSError):
            error = HTTPError(status_code := 507, describe_write_error(error))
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
        # A token that only opens somebody's server lacks this scope.
        if not user or f"users:activity!user={user['name']}" not in user["scopes"]:
            raise HTTPError(403, "Only a learner's own server may do this.")
        self.name: str = user["name"]
        if user.get("admin") and self.request.method != "GET":
            await self.finish({})  # A teacher's own JupyterLab isn't part of the class.


class PositionHandler(LearnerHandler):
    def get(self) -> None:
        self.write({"lesson": self.store.find_position(self.name)})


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
        self.set_header("Content-Type", "text/html; charset=utf-8")
        self.render(PAGES[page], token=self.xsrf_token)


class SetupHandler(TeacherHandler):
    def get(self) -> None:
        lessons = [
            {
                "number": entry.number,
                "title": entry.title,
                "exercises": entry.exercises,
                "titles": entry.titles,
                "core": count_core(entry),
                "next": _find_next_lesson(entry, self.catalog),
            }
            for entry in self.catalog
        ]
        password, fingerprint = map(os.environ.get, ("CLASS_PASSWORD", "CLASS_FINGERPRINT"))
        self.write({"password": password, "fingerprint": fingerprint, "lessons": lessons})


def _find_next_lesson(entry: CatalogEntry, catalog: Catalog) -> str:
    """Stay on the shortest learning path that goes on after this lesson."""
    paths = sorted((path.select(catalog) for path in find_places().course.paths.values()), key=len)
    steps = (after for path in (*paths, catalog) for before, after in pairwise(path) if before == entry)
    return next(steps, entry).number


class ProgressHandler(TeacherHandler):
    def get(self) -> None:
        lesson = self.get_query_argument("lesson", "") or self.store.current_lesson()
        entry = select_lesson(lesson, [], self.catalog)
        learners = self.store.read_class(entry)
        if self.get_query_argument("view", "") == "room":
            self.write(projector_view_json(learners, entry))
            return
        self.accounts.refresh_in_background()
        move = self.store.find_class_move()
        problem = self.store.problem or self.accounts.problem
        watched = self.get_query_argument("learner", "")
        clusters = {watched: self.store.watch_clusters(watched)} if watched else {}
        self.write(
            teacher_view_json(
                learners, entry, self.store.describe_learner, move=move, problem=problem, clusters=clusters
            )
        )


class NotebookHandler(TeacherHandler):
    """Serves a learner's notebook unparsed. The page shows it as text and images."""

    def get(self, name: str, lesson: str) -> None:
        path = self.store.find_notebook(self.read_name(name), lesson)
        if not path.is_file():
            raise HTTPError(404, "The hub has no notebook of theirs for this lesson.")
        self.write(path.read_bytes())


class DownloadHandler(TeacherHandler):
    async def get(self, file: str) -> None:
        write: Any = {
            "attendance.csv": partial(write_attendance, lessons=self.catalog, include_shift=True),
            "notebooks.zip": write_notebooks_zip,
            "records.tar": write_records_tar,
        }[file]
        await self.accounts.refresh()
        homes = self.store.homes(with_deleted=file == "notebooks.zip")
        with tempfile.TemporaryDirectory() as folder:
            await asyncio.to_thread(write, Path(folder, file), homes)
            self.set_header("Content-Type", "application/octet-stream")
            self.set_header("Content-Disposition", f"attachment; filename={file}")
            self.write(Path(folder, file).read_bytes())


class ActionHandler(TeacherHandler):
    async def post(self, action: str) -> None:
        body = self.read_body()
        name = (
            WHOLE_CLASS
            if action in ("move", "withdraw") and "name" not in body
            else self.read_name(body.get("name"))
        )
        if action == "code":
            await self.accounts.refresh()
            if name not in (known := self.store.list_accounts()):
                similar = "".join(f" Did you mean {other}?" for other in get_close_matches(name, known, 1))
                raise CourseError(f"Nobody has signed in as {name}.{similar}")
            self.write({"code": self.store.create_sign_in_code(name)})
        elif action == "helped":
            self.store.set_help(name, "")
        elif action == "withdraw":
            self.store.withdraw_move(name, body.get("at"))
        elif action == "restart":
            await hub_api.restart_server(name)
        elif any(body.get("goal") in (entry.number, *entry.exercises) for entry in self.catalog):
            self.store.move(name, body["goal"])
        else:
            raise HTTPError(400, f"There is no lesson or exercise {body.get('goal')}.")


class StaticHandler(StaticFileHandler):
    def set_extra_headers(self, _path: str) -> None:
        self.set_header("Cache-Control", "no-cache")  # An update must reach a browser that has been here.


async def start(folder: Path, prefix: str) -> Application:
    application = await asyncio.to_thread(create_application, folder, prefix)
    await application.settings["accounts"].refresh()
    return application


def create_application(folder: Path, prefix: str) -> Application:
    store = ClassStore(folder, read_catalog(find_places().lessons))
    with suppress(OSError):  # With a full disk, the next start tries again.
        store.migrate_reports(folder / "learners")
    teachers_routes = {
        "(|room)": PageHandler,
        "setup": SetupHandler,
        "now": ProgressHandler,
        r"notebook/([^/]+)/(\d\d)[^/]*": NotebookHandler,
        r"(attendance\.csv|notebooks\.zip|records\.tar)": DownloadHandler,
        "(move|withdraw|code|helped|restart)": ActionHandler,
        "oauth_callback": HubOAuthCallbackHandler,
    }
    learners_routes = {
        "report/(.*)": ReportHandler,
        r"replay/(\d\d\.\d+)": ReplayHandler,
        "position": PositionHandler,
    }
    # Learners' servers call the service's own port, at an address that is configured without the hub's `base_url`.
    escaped = re.escape(prefix)
    return Application(
        [
            *((escaped + route, handler) for route, handler in teachers_routes.items()),
            *(
                (f"(?:{escaped}|/services/class/)learner/{route}", handler)
                for route, handler in learners_routes.items()
            ),
            *(
                (f"{escaped}{name}/(.*)", StaticHandler, {"path": path})
                for name, path in STATIC_FOLDERS.items()
            ),
        ],
        cookie_secret=read_cookie_secret(folder),
        log_function=lambda _handler: None,  # Every learner calls every few seconds.
        template_path=TEMPLATES,
        store=store,
        accounts=Accounts(store),
    )
