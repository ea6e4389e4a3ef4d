"""The class at a glance: /services/class/ of the hub, which starts this. Only who may administer the hub sees it.

It has a page for the teacher, with each learner, and one for the projector, with no names: /services/class/room. Both
read what each learner's region has noted, as `aurora-lab class` does.
"""

import json
import os
import sys
from pathlib import Path
from urllib.parse import urlparse

from jupyterhub.services.auth import HubOAuthCallbackHandler, HubOAuthenticated
from tornado.ioloop import IOLoop
from tornado.web import Application, HTTPError, RequestHandler, authenticated

from aurora_lab.course.classroom import (
    NoClassError,
    learner_homes,
    projector_view_json,
    read_class_status,
    select_lesson,
    teacher_view_json,
)
from aurora_lab.course.places import find_places, read_catalog

PAGES = Path(__file__).parent


class OfTeacher(HubOAuthenticated, RequestHandler):
    """Lets in whoever may administer the hub."""

    def prepare(self) -> None:
        user = self.get_current_user()
        if user is not None and not user["admin"]:
            raise HTTPError(403, "Sign in as teacher.")


class Page(OfTeacher):
    """A page; it asks for `now` each second."""

    def initialize(self, file: str) -> None:
        self.file = PAGES / file

    @authenticated
    def get(self) -> None:
        # The hub takes a script's question only with the token of the page that it's from.
        token = json.dumps(self.xsrf_token.decode())
        self.write(self.file.read_text(encoding="utf-8").replace('"TOKEN"', token))


class Now(OfTeacher):
    """The class as it is, in one lesson: for the teacher, or for the room."""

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
        shown = projector_view_json if self.get_query_argument("view", "") == "room" else teacher_view_json
        self.write(shown(read_class_status(folder, entry.number) if learners else [], entry))


if __name__ == "__main__":
    prefix, address = os.environ["JUPYTERHUB_SERVICE_PREFIX"], urlparse(os.environ["JUPYTERHUB_SERVICE_URL"])
    handlers = [
        (prefix, Page, {"file": "class_page.html"}),
        (f"{prefix}room", Page, {"file": "room_page.html"}),
        (f"{prefix}now", Now),
        (f"{prefix}oauth_callback", HubOAuthCallbackHandler),
    ]
    Application(handlers, cookie_secret=os.urandom(32)).listen(address.port, address.hostname)
    IOLoop.current().start()
