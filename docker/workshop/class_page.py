"""The class dashboard, a JupyterHub service at /services/class/ that only hub administrators can open.

The teacher's page lists each learner. The page for the projector, /services/class/room, shows no names. Both read the
progress that each learner's region has recorded, as `aurora-lab class` does.
"""

import json
import os
import signal
import sys
from pathlib import Path
from urllib.parse import urlparse

from jupyterhub.services.auth import HubOAuthCallbackHandler, HubOAuthenticated
from tornado.ioloop import IOLoop
from tornado.web import Application, HTTPError, RequestHandler, authenticated

from aurora_lab.course.overview.classroom import (
    NoClassError,
    learner_homes,
    projector_view_json,
    read_class_status,
    select_lesson,
    teacher_view_json,
)
from aurora_lab.course.places import find_places, read_catalog

PAGES_FOLDER = Path(__file__).parent


class AdminOnlyHandler(HubOAuthenticated, RequestHandler):
    """Rejects users who aren't hub administrators."""

    def prepare(self) -> None:
        user = self.get_current_user()
        if user is not None and not user["admin"]:
            raise HTTPError(403, "Sign in as teacher.")


class PageHandler(AdminOnlyHandler):
    """Serves an HTML page, which polls the `now` URL every second."""

    def initialize(self, file: str) -> None:
        self.file = PAGES_FOLDER / file

    @authenticated
    def get(self) -> None:
        # The hub accepts a script's request only with the XSRF token of its page.
        token = json.dumps(self.xsrf_token.decode())
        self.write(self.file.read_text(encoding="utf-8").replace('"TOKEN"', token))


class ProgressHandler(AdminOnlyHandler):
    """Serves the class's current progress in one lesson as JSON, for the teacher or for the projector."""

    @authenticated
    def get(self) -> None:
        folder, entries = Path(sys.argv[1]), read_catalog(find_places().lessons)
        self.set_header("Content-Type", "application/json")
        try:
            learners = learner_homes(folder)
        except NoClassError:  # nobody has signed in yet
            learners = {}
        try:
            entry = select_lesson(self.get_query_argument("lesson", ""), learners.values(), entries)
        except NoClassError as error:
            self.set_status(404)
            self.write({"error": str(error)})
            return
        render = projector_view_json if self.get_query_argument("view", "") == "room" else teacher_view_json
        self.write(render(read_class_status(folder, entry.number) if learners else [], entry))


if __name__ == "__main__":
    # The hub stops its services with SIGINT. There is nothing to save, and Python would print a traceback.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    prefix, address = os.environ["JUPYTERHUB_SERVICE_PREFIX"], urlparse(os.environ["JUPYTERHUB_SERVICE_URL"])
    handlers = [
        (prefix, PageHandler, {"file": "class_page.html"}),
        (f"{prefix}room", PageHandler, {"file": "room_page.html"}),
        (f"{prefix}now", ProgressHandler),
        (f"{prefix}oauth_callback", HubOAuthCallbackHandler),
    ]
    Application(handlers, cookie_secret=os.urandom(32)).listen(address.port, address.hostname)
    IOLoop.current().start()
