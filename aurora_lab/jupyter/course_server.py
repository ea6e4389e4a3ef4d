"""A Jupyter Server extension for the plugins: the glossary, facts, path, cell roles, live map and release."""

import asyncio
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from jupyter_server.auth.decorator import authorized
from jupyter_server.base.handlers import APIHandler
from jupyter_server.utils import url_path_join
from tornado import web

from aurora_lab.common.home import Home, default_home
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.facts import load_facts
from aurora_lab.course.glossary import load_terms
from aurora_lab.course.lesson_notebooks import read_learner_catalog
from aurora_lab.course.places import find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.records.run_journal import read_journal
from aurora_lab.course.views.map_feed import MapFeed
from aurora_lab.course.workspace import resolve_workspace
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.controlplane.release import release_version
lazy from aurora_lab.course.formats import cell_roles, editions, notebooks
lazy from aurora_lab.course.overview.home_page import refresh_home_page


def render_references() -> dict[str, Any]:
    """Return the HTML card for each spelling of a glossary term, and for each fact by its number."""
    facts = load_facts()
    return {
        "terms": {
            spelling: Card(Status.INFO, term.name, (("", term.definition),))._repr_html_()
            for term in load_terms(find_places())
            for spelling in term.spellings
        },
        "facts": {
            number: fact.to_card(facts.abbreviations)._repr_html_() for number, fact in facts.rows.items()
        },
    }


def find_next_exercises(home: Home) -> dict[str, str]:
    """Return the exercise at which the learner stopped in each lesson that is begun, by the lesson's number."""
    solved = ProgressLog(home).solved_exercises()
    stops = {}
    for entry in read_learner_catalog(find_places().lessons, resolve_workspace(None)):
        last = next((run for run in read_journal(home, entry.number)[::-1] if run.role == "answer"), None)
        answered_at = last.period[0] if last and last.period else ""
        if (
            last
            and LessonRecord(home, entry.number).entry(last.exercise).get("last_passed", "") <= answered_at
        ):
            stops[entry.number] = last.exercise
        elif solved.keys() & set(entry.exercises) and (upcoming := entry.upcoming(solved)):
            stops[entry.number] = upcoming[0]
    return stops


def describe_cells(content: Any) -> dict[str, Any]:
    """Raises ValueError."""
    notebook = notebooks.from_cells(content)
    return {
        item.cell.id: {"role": item.role, "exercise": item.exercise, "hasOwnCode": item.has_own_code}
        for item in cell_roles.place_cells(notebook, editions.find_original(notebook))
        if item.cell is not None
    }


class JsonHandler(APIHandler):
    """Responds with the result of a function."""

    auth_resource = "contents"

    def initialize(self, read: Callable[[], object]) -> None:
        self._read = read

    @web.authenticated
    @authorized
    def get(self) -> None:
        self.finish(json.dumps(self._read()))


class MapHandler(APIHandler):
    """Responds with a frame for side_map.js, or with `{"message": …}` if the region doesn't answer."""

    auth_resource = "contents"

    def initialize(self, feed: MapFeed) -> None:
        self._feed = feed

    @web.authenticated
    @authorized
    async def get(self) -> None:
        query = {name: self.get_argument(name) for name in self.request.arguments}
        try:
            self.finish(json.dumps(await asyncio.to_thread(self._feed.poll, "", query)))
        except RegionError as error:
            self.set_status(503)
            self.finish(json.dumps({"message": str(error)}))


class LearningPathHandler(APIHandler):
    """Records `{"id": …}` as the learner's path, and rewrites the home page."""

    auth_resource = "contents"

    @web.authenticated
    @authorized
    def post(self) -> None:
        body: Any = self.get_json_body()
        path_id = body.get("id") if isinstance(body, dict) else None
        paths = find_places().course.paths
        if not isinstance(path_id, str) or path_id not in paths:
            raise web.HTTPError(400, f"Specify a path's id: {', '.join(paths)}.")
        home = Home(default_home())
        try:
            ProgressLog(home).record_path(paths[path_id])
        except OSError as error:
            raise web.HTTPError(500, f"Your progress file can't be written ({error.strerror}).") from error
        refresh_home_page(home, Path(self.contents_manager.root_dir))
        self.finish("{}")


class CellRolesHandler(APIHandler):
    """Responds to a notebook's cells with the role and the exercise of each code cell, by its id."""

    auth_resource = "contents"

    @web.authenticated
    @authorized
    async def post(self) -> None:
        try:
            self.finish(json.dumps(await asyncio.to_thread(describe_cells, self.get_json_body())))
        except ValueError as error:
            raise web.HTTPError(400, str(error)) from error


def _load_jupyter_server_extension(server: Any) -> None:
    release_version()  # It is cached, so an update of the files doesn't change it.
    root = url_path_join(server.web_app.settings["base_url"], "aurora-lab")
    routes = [
        (f"{root}/references", JsonHandler, {"read": render_references}),
        (f"{root}/cell-roles", CellRolesHandler),
        (f"{root}/learning-path", LearningPathHandler),
        (f"{root}/map", MapHandler, {"feed": MapFeed(Home(default_home()))}),
        (f"{root}/next-exercises", JsonHandler, {"read": lambda: find_next_exercises(Home(default_home()))}),
        # Lets an open tab, and a second `aurora-lab open`, notice an update.
        (f"{root}/release", JsonHandler, {"read": lambda: {"release": release_version()}}),
    ]
    server.web_app.add_handlers(".*$", routes)
