"""A Jupyter Server extension that serves the console for the panel in page_plugins.js.

The console is imported at the first request. That and every view run in a thread, never in the server's event loop.
"""

import asyncio
import json
import re
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, ClassVar

from jupyter_server.auth.decorator import authorized
from jupyter_server.base.handlers import APIHandler, JupyterHandler
from jupyter_server.utils import url_path_join
from tornado import web
from tornado.wsgi import WSGIContainer
lazy from werkzeug.test import run_wsgi_app

from aurora_lab.common.home import Home, default_home
from aurora_lab.common.threads import start_daemon
from aurora_lab.course.formats.answer_insertion import (
    BOTO3,
    CLI,
    LANGUAGE_NAMES,
    InsertionError,
    insert_calls,
)
from aurora_lab.emulator.client.client import RegionError
lazy from aurora_lab.course.kernel.console_calls import record_calls
lazy from aurora_lab.jupyter.console_app import create_jupyter_console

CONSOLE_PATH = "aurora-lab/console"
MAX_THREADS = 16
MAX_SOURCE_CHARS = 1_000_000
READ_ONLY_METHODS = ("GET", "HEAD")

_thread_slots = asyncio.Semaphore(MAX_THREADS)


class ConsoleHandler(JupyterHandler):
    """Passes requests to the console's WSGI application. The client needs permission to execute code."""

    auth_resource = "kernels"
    _app: ClassVar[Any] = None
    _app_lock: ClassVar[threading.Lock] = threading.Lock()

    async def prepare(self, **options: Any) -> Any:
        if self._is_cross_origin():
            self.current_user = self._jupyter_current_user = None
            raise web.HTTPError(403, "The console doesn't answer other web pages.")
        if "text/html" not in self.request.headers.get("Accept", ""):
            # Over plain HTTP, browsers omit this header, and JupyterHub would log a warning for each poll.
            self.request.headers.setdefault("Sec-Fetch-Mode", "cors")
        return await super().prepare(**options)

    def check_xsrf_cookie(self) -> None:
        """Do nothing. `prepare` has checked the origin, and the console checks the XSRF token of its own forms."""

    def _is_cross_origin(self) -> bool:
        """Return whether another origin's page made this request, other than by linking to the console."""
        headers = self.request.headers
        if self.request.method in READ_ONLY_METHODS and headers.get("Sec-Fetch-Dest") == "document":
            return False
        if site := headers.get("Sec-Fetch-Site"):
            return site not in ("same-origin", "none")
        return not self.check_origin()

    def skip_check_origin(self) -> bool:
        """Check the origin even if the request has a token. Jupyter's own method needs to know the user."""
        return False

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    async def get(self, path: str) -> None:
        status, headers, body = await _run_in_thread(lambda: self._call_console(path))
        self.set_status(status)
        # This also replaces JupyterHub's policy, which forbids frames.
        for name in ("Content-Type", *(name for name, _ in headers)):
            self.clear_header(name)
        for name, value in headers:
            self.add_header(name, value)
        self.finish(body or None)

    head = post = get

    def _call_console(self, path: str) -> tuple[int, list[tuple[str, str]], bytes]:
        with self._app_lock:
            if ConsoleHandler._app is None:
                ConsoleHandler._app = create_jupyter_console(
                    Home(default_home()), self.settings["cookie_secret"]
                )
        environ = WSGIContainer(self._app).environ(self.request)
        # Flask copies SCRIPT_NAME into links as it is, so it stays percent-encoded: it may contain a user's name.
        environ["SCRIPT_NAME"] = url_path_join(self.base_url, CONSOLE_PATH)
        environ |= {"PATH_INFO": path.encode().decode("latin-1"), "wsgi.multithread": True}
        chunks, status, headers = run_wsgi_app(self._app, environ, buffered=True)
        return int(status.partition(" ")[0]), headers.to_wsgi_list(), b"".join(chunks)


class ConsoleCallsHandler(APIHandler):
    """Inserts calls into a cell's source, and records that they were made.

    Responds with `{"source": …, "language": …}` or `{"message": error}`.
    """

    auth_resource = "kernels"

    @web.authenticated
    @authorized("execute")  # type: ignore[untyped-decorator]
    async def post(self) -> None:
        body: Any = self.get_json_body()
        fields = ("source", "title", "language", CLI, BOTO3)
        if not isinstance(body, dict) or not all(isinstance(body.get(name), str) for name in fields):
            raise web.HTTPError(400, f"Specify these as text: {', '.join(fields)}.")
        if body["language"] not in LANGUAGE_NAMES:
            raise web.HTTPError(400, f"The language must be {CLI} or {BOTO3}.")
        if any(len(body[name]) > MAX_SOURCE_CHARS for name in fields):
            raise web.HTTPError(400, f"The cell or the code has more than {MAX_SOURCE_CHARS:,} characters.")
        self.finish(json.dumps(await _run_in_thread(lambda: _insert_and_record(body))))


def _insert_and_record(request: dict[str, str]) -> dict[str, str]:
    try:
        insertion = insert_calls(request["source"], request["title"], request, request["language"])
        record_calls(Home(default_home()), insertion.code, insertion.source)
    except (InsertionError, RegionError) as error:
        return {"message": str(error)}
    except OSError as error:
        return {"message": f"The lab can't write its files: {error}"}
    return {"source": insertion.source, "language": LANGUAGE_NAMES[insertion.language]}


async def _run_in_thread[T](function: Callable[[], T]) -> T:
    """Run `function` in a daemon thread. A thread pool would delay Ctrl-C until a waiting view has finished."""
    future: Future[T] = Future()

    def run() -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(function())
            except Exception as error:
                future.set_exception(error)

    async with _thread_slots:
        start_daemon(run, name="aurora-lab console")
        return await asyncio.wrap_future(future)


def _load_jupyter_server_extension(server: Any) -> None:
    prefix = re.escape(url_path_join(server.web_app.settings["base_url"], CONSOLE_PATH))
    handlers = [(f"{prefix}-calls", ConsoleCallsHandler), (f"{prefix}(/.*|)", ConsoleHandler)]
    server.web_app.add_handlers(".*$", handlers)
