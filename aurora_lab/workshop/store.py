"""What the class service knows: the learners' last reports, their requests for help, and the teacher's moves.

Everything that a learner's server sends is untrusted. Its files are stored as they come, within limits, and whatever
reads them must cope with any content.
"""

import json
import os
import secrets
import shutil
import time
from collections import Counter, defaultdict
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.learner_folders import (
    HOME_FOLDER_NAME,
    TEACHER_USER,
    WORKSPACE_FOLDER_NAME,
    list_homes,
    read_typed_name,
    record_typed_name,
)
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.lesson_notebooks import copy_filled_in, count_answers, find_notebooks
from aurora_lab.course.places import Catalog, CatalogEntry, CourseError
from aurora_lab.course.records.checkpoint_record import read_checkpoint
from aurora_lab.course.workspace import Workspace
from aurora_lab.workshop.counts import count_lessons
from aurora_lab.workshop.files import REPORTED_FILE, list_reported_files
from aurora_lab.workshop.progress import (
    STATE_FILE,
    LearnerStatus,
    mark_class_moved_on,
    read_learner_status,
    select_lesson,
)

REPORTS_FOLDER = "reports"
MOVE_FILE = "requested-move.txt"
"""Beside the reports: the goal of a move from `aurora-lab class`, until the service takes it up."""
CODE_FILE = "sign-in-code"
MAX_BYTES = {HOME_FOLDER_NAME: 500_000, WORKSPACE_FOLDER_NAME: 50_000_000}
"""For one learner: all records, and all notebooks of lessons. Other notebooks have as much again."""
MAX_FILES = 100
MAX_PROGRESS_LINE = 80
"""No event is longer, and the time to parse a line grows with the square of its length."""
MAX_TEXT = 300
OFFLINE_SECONDS = 15
OFFER_SECONDS = 3600
"""How long a move is offered, also to those who sign in after it."""
FOLLOW_MOVE_SECONDS = 600
"""How long the dashboard stays with a move of the class, while some finish the lesson before."""
WATCH_SECONDS = 10
"""How long a learner's server reports its clusters after the dashboard has asked for them."""
WHOLE_CLASS = ""
SERVER_STATES = {"spawn": "starting", "stop": "stopping"}
"""By what the hub calls pending."""
NO_REPORTS = "Their server is running, but its reports don't arrive. A restart may help."


@dataclass(slots=True)
class _Learner:
    """What is only kept in memory."""

    first_seen: float = 0
    last_seen: float = 0
    problem: str = ""
    moving_to: str = ""
    server: str = ""
    """What the hub last said: `running`, `starting`, `stopping` or `stopped`."""
    server_since: float = 0
    saved_at: float = 0
    watched_at: float = 0
    clusters: str = ""
    day: Document | None = None
    """A cache of the counts in each lesson."""
    statuses: dict[str, tuple[float, LearnerStatus]] = field(default_factory=dict)
    """A cache by lesson, with the time of reading."""

    @property
    def is_online(self) -> bool:
        return time.time() - self.last_seen < OFFLINE_SECONDS


def read_cookie_secret(folder: Path) -> bytes:
    """It is kept with the class's files, so that a restart or a new installation signs nobody out."""
    if not (path := folder / "class-cookie-secret").exists():
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(path, os.urandom(32), mode=0o600)
    return path.read_bytes()


class ClassStore:
    """Methods that write a learner's file raise OSError. Everything else goes on in memory if the disk is full."""

    def __init__(self, folder: Path, catalog: Catalog) -> None:
        self.folder = folder / REPORTS_FOLDER
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self.catalog = catalog
        self.problem = ""
        """Why the state wasn't saved."""
        self._state_file = folder / STATE_FILE
        state = parse_json_object(self._state_file.read_bytes()) if self._state_file.exists() else {}
        self._moves: dict[str, list[Document]] = defaultdict(list, state.get("moves", {}))
        self._help: dict[str, str] = state.get("help", {})
        self._teachers: list[str] = state.get("teachers", [TEACHER_USER])
        self._deleted: list[str] = state.get("deleted", [])
        self._learners: dict[str, _Learner] = defaultdict(_Learner)
        self._lesson_files = {entry.path.name: entry for entry in catalog}

    def homes(self, *, with_deleted: bool = False) -> dict[str, Home]:
        """A deleted account has left the class, but its work stays."""
        others = {*self._teachers, *(() if with_deleted else self._deleted)}
        # With a full disk, a new learner has no folder.
        online = {
            name: Home(self.folder / name / HOME_FOLDER_NAME)
            for name, each in self._learners.items()
            if each.last_seen
        }
        return {name: home for name, home in (list_homes(self.folder) | online).items() if name not in others}

    def update_accounts(self, accounts: Mapping[str, Document]) -> None:
        """Take from the hub's users who is a teacher, who has been deleted, and whose server runs."""
        for name, account in accounts.items():
            server = SERVER_STATES.get(
                account.get("pending") or "", "running" if account.get("server") else "stopped"
            )
            if server != self._learners[name].server:
                self._learners[name].server = server
                self._learners[name].server_since = time.time()
        teachers = sorted(name for name, account in accounts.items() if account.get("admin"))
        deleted = sorted(list_homes(self.folder).keys() - accounts.keys())
        if (teachers, deleted) != (self._teachers, self._deleted):
            self._teachers, self._deleted = teachers, deleted
            self._save()

    def migrate_reports(self, learners: Path) -> None:
        """Copy the work that earlier releases didn't report, or reported under the name of a renamed notebook."""
        for name, home in list_homes(learners.resolve()).items():
            if not (self.folder / name / HOME_FOLDER_NAME).exists():
                if read_typed_name(self.folder / name) == name:  # Otherwise, the sign-in has recorded it.
                    record_typed_name(self.folder, read_typed_name(learners / name))
                self._import_files(name, home)
                (self.folder / name / HOME_FOLDER_NAME).mkdir(parents=True, exist_ok=True)
        for name, home in list_homes(self.folder).items():
            if {
                path.name for path in (self.folder / name / WORKSPACE_FOLDER_NAME).glob("*")
            } - self._lesson_files.keys():
                for number, path in find_notebooks(
                    home.folder.with_name(WORKSPACE_FOLDER_NAME), self.catalog
                ).items():
                    if path.exists() and not (target := self.find_notebook(name, number)).exists():
                        path.rename(target)

    def _import_files(self, name: str, home: Home) -> None:
        workspace = Workspace(home.folder.with_name(WORKSPACE_FOLDER_NAME))
        for file, path in list_reported_files(home.folder, workspace.folder):
            # A learner's link may lead to a file that only the hub can read.
            if path.resolve() == path and workspace.has_own_work(path):
                (self.folder / name / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(path, self.folder / name / file)

    def find_notebook(self, name: str, lesson: str) -> Path:
        """A learner's server reports each lesson's notebook under the lesson's file name. Raises NoClassError."""
        return self.folder / name / WORKSPACE_FOLDER_NAME / select_lesson(lesson, [], self.catalog).path.name

    def find_file(self, name: str, file: str) -> Path:
        """Raise CourseError unless it is a file that learners report."""
        if not REPORTED_FILE.fullmatch(file) or len(file.encode()) > 200:
            raise CourseError("Only progress and notebooks are kept, with names of up to 180 characters.")
        return self.folder / name / file

    def store_file(self, name: str, file: str, content: bytes, age_seconds: float) -> None:
        """Replace a learner's file. An empty one deletes it, unless it is a lesson's notebook.

        Raise CourseError if it passes a limit.
        """
        path = self.find_file(name, file)
        kind = file.partition("/")[0]
        learner = self._learners[name]
        learner.statuses.clear()
        learner.day = None
        learner.saved_at = time.time()
        if not content:
            if path.name not in self._lesson_files:
                path.unlink(missing_ok=True)
            return
        is_lesson = path.name in self._lesson_files
        sizes = [
            other.stat().st_size
            for other in (self.folder / name / kind).rglob("*.*")
            if other != path and (other.name in self._lesson_files) == is_lesson
        ]
        if len(sizes) >= MAX_FILES or sum(sizes) + len(content) > MAX_BYTES[kind]:
            raise CourseError(f"The limit is {MAX_FILES} files, with {MAX_BYTES[kind] / 1e6:g} MB in all.")
        if path.suffix == ".txt":
            content = b"".join(line for line in content.splitlines(True) if len(line) <= MAX_PROGRESS_LINE)
        path.parent.mkdir(parents=True, exist_ok=True)
        if is_lesson and path.exists():
            self._keep_if_fuller(path, content)
        write_atomically(path, content)
        # An age, unlike a time, doesn't depend on the learner's clock.
        modified = time.time() - min(max(0, age_seconds), 1e9)
        os.utime(path, (modified, modified))

    def _keep_if_fuller(self, path: Path, replacement: bytes) -> None:
        """Keep the version with the most answers, too, as when a learner has deleted a notebook and begun again."""
        lesson = self._lesson_files[path.name]
        kept = path.with_name(f"{lesson.number}-earlier.ipynb")
        if len(replacement) >= path.stat().st_size and not kept.exists():
            return
        content = path.read_bytes()
        fullest = count_answers(kept.read_bytes(), lesson) if kept.exists() else 0
        source = (
            path if count_answers(replacement, lesson) < count_answers(content, lesson) >= fullest else kept
        )
        if source.exists():
            modified = source.stat().st_mtime
            # What is filled in depends only on the cells that the learner sees.
            write_atomically(kept, copy_filled_in(replacement, source.read_bytes()))
            os.utime(kept, (modified, modified))

    def check_in(self, name: str, report: Document) -> Document:
        """Record that a learner's server is running, and return the teacher's instructions."""
        learner = self._learners[name]
        if not learner.is_online:
            learner.first_seen = time.time()
            with suppress(OSError):  # Their first file reports the cause.
                (self.folder / name / HOME_FOLDER_NAME).mkdir(parents=True, exist_ok=True)
        learner.last_seen = time.time()
        learner.problem = str(report.get("problem", ""))[:MAX_TEXT]
        learner.moving_to = str(report.get("moving_to", ""))[:MAX_TEXT]
        learner.clusters = str(report.get("clusters", ""))
        if self.problem:
            self._save()
        if "help" in report:
            self.set_help(name, str(report["help"])[:MAX_TEXT])
        return {
            "offer": self._find_offer(name),
            "help": self._help.get(name, ""),
            "isWatched": time.time() - learner.watched_at < WATCH_SECONDS,
        }

    def watch_clusters(self, name: str) -> str:
        """Ask a learner's server for the state of its clusters, and return what it has last said, if it is online."""
        learner = self._learners[name]
        learner.watched_at = time.time()
        return learner.clusters if learner.is_online else ""

    def list_accounts(self) -> set[str]:
        return {name for name, learner in self._learners.items() if learner.server} | self.homes(
            with_deleted=True
        ).keys()

    def set_help(self, name: str, topic: str) -> None:
        """`topic` is an exercise or a lesson, or "" to withdraw the request."""
        self._help[name] = topic
        self._save()

    def move(self, name: str, goal: str, made_at: float = 0) -> None:
        self._moves[name].append({"at": made_at or time.time(), "goal": goal})
        self._save()

    def take_requested_move(self) -> None:
        with suppress(OSError):
            path = self.folder.with_name(MOVE_FILE)
            made_at, goal = path.stat().st_mtime, path.read_text(encoding="utf-8")
            path.unlink()
            self.move(WHOLE_CLASS, goal, made_at)

    def withdraw_move(self, name: str, made_at: object) -> None:
        """End the offer of a move. Those who have followed it stay where they are."""
        for move in self._moves[name]:
            if move["at"] == made_at:  # It stays on record, or the move before it would be offered again.
                move["withdrawn"] = True
        self._save()

    def find_class_move(self) -> Document | None:
        """Return the move that is offered to the class."""
        return next((move for move in self._moves[WHOLE_CLASS][-1:] if _is_offered(move)), None)

    def find_position(self, name: str) -> str:
        """Return the lesson in which a learner should be: the class's, unless they were moved by themselves since."""
        latest = self._merge_moves(name)[-1:]
        is_own = latest and latest == self._moves[name][-1:] and _is_offered(latest[0])
        return str(latest[0]["goal"][:2]) if is_own else self.current_lesson()

    def list_moves(self, name: str) -> list[Document]:
        """Return the moves of a learner and of the class that haven't been withdrawn."""
        return [move for move in self._merge_moves(name) if "withdrawn" not in move]

    def _merge_moves(self, name: str) -> list[Document]:
        return sorted([*self._moves[WHOLE_CLASS], *self._moves[name]], key=lambda move: move["at"])

    def create_sign_in_code(self, name: str) -> str:
        """Return a code that `authenticator.py` accepts once."""
        code = "-".join(secrets.token_hex(2) for _ in range(3))
        (self.folder / name).mkdir(exist_ok=True)
        write_atomically(self.folder / name / CODE_FILE, code)
        return code

    def read_class(self, entry: CatalogEntry) -> list[LearnerStatus]:
        return mark_class_moved_on(
            [self._read_status(name, home, entry) for name, home in self.homes().items()]
        )

    def current_lesson(self) -> str:
        """Return the lesson that the class was just moved to, or else the one that most are working on."""
        for move in self._moves[WHOLE_CLASS][-1:]:
            if _is_offered(move) and time.time() - move["at"] < FOLLOW_MOVE_SECONDS:
                return str(move["goal"][:2])
        catalog = self.catalog
        statuses = (self._read_status(name, home, catalog[0]) for name, home in self.homes().items())
        numbers = {entry.number for entry in catalog}
        working = [status for status in statuses if status.latest_lesson in numbers]
        online = [status for status in working if self._learners[status.name].is_online]
        counts = Counter(status.latest_lesson for status in online or working)
        return max(sorted(counts, reverse=True), key=counts.__getitem__, default=catalog[0].number)

    def describe_learner(self, name: str) -> Document:
        """Return what the dashboard shows besides the learner's progress."""
        learner = self._learners[name]
        is_silent = (
            learner.server == "running"
            and not learner.is_online
            and time.time() - learner.server_since > OFFLINE_SECONDS
        )
        offer = self._find_offer(name)
        return {
            "online": learner.is_online,
            "server": learner.server,
            "problem": NO_REPORTS if is_silent else learner.problem,
            "help": self._help.get(name, ""),
            "offer": offer,
            "hasOwnOffer": offer in self._moves[name],
            "movingTo": learner.moving_to if learner.is_online else "",
            "savedAt": learner.saved_at,
            "day": self._describe_day(name),
        }

    def _describe_day(self, name: str) -> Document:
        learner = self._learners[name]
        if learner.day is None:
            learner.day = {
                entry.number: {
                    "solved": counts.core_solved,
                    "optional": len(counts.solved) - counts.core_solved,
                    "filled": len(set(counts.filled_in) - entry.optional_exercises),
                    "done": counts.is_done,
                    "collected": self.find_notebook(name, entry.number).exists(),
                }
                for entry, counts in count_lessons(
                    Home(self.folder / name / HOME_FOLDER_NAME), self.catalog
                ).items()
            }
        return learner.day

    def _read_status(self, name: str, home: Home, entry: CatalogEntry) -> LearnerStatus:
        learner = self._learners[name]
        now = time.time()
        if entry.number not in learner.statuses:
            learner.statuses[entry.number] = now, read_learner_status(name, home, entry.number, entry)
        read_at, status = learner.statuses[entry.number]
        return replace(
            status,
            idle_seconds=None if status.idle_seconds is None else status.idle_seconds + now - read_at,
            signed_in_seconds=now - learner.first_seen if learner.is_online else None,
        )

    def _find_offer(self, name: str) -> Document | None:
        """Return the learner's latest move, unless it is old or they have followed it."""
        for move in self._merge_moves(name)[-1:]:
            if _is_offered(move):
                arrived_at, goal = read_checkpoint(Home(self.folder / name / HOME_FOLDER_NAME))
                return None if goal == move["goal"] and arrived_at > move["at"] else move
        return None

    def _save(self) -> None:
        state = {
            "moves": self._moves,
            "help": self._help,
            "teachers": self._teachers,
            "deleted": self._deleted,
        }
        try:
            write_atomically(self._state_file, json.dumps(state))
            self.problem = ""
        except OSError as error:
            self.problem = (
                f"{describe_write_error(error)} Moves and requests for help would be lost in a restart."
            )


def describe_write_error(error: OSError) -> str:
    return f"The hub can't write to its disk ({error.strerror})."


def _is_offered(move: Document) -> bool:
    return "withdrawn" not in move and time.time() - move["at"] < OFFER_SECONDS
