"""What the class service knows: the learners' last reports, their requests for help, and the teacher's moves.

Everything that a learner's server sends is untrusted. Its files are stored as they come, within limits, and whatever
reads them must cope with any content.
"""

from __future__ import annotations

import json
import os
import secrets
import shutil
import time
from collections import Counter, defaultdict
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
from aurora_lab.course.places import Catalog, CatalogEntry, CourseError
from aurora_lab.course.records.checkpoint_record import read_checkpoint
from aurora_lab.course.workspace import Workspace
from aurora_lab.workshop.files import REPORTED_FILE, list_reported_files
from aurora_lab.workshop.progress import LearnerStatus, mark_class_moved_on, read_learner_status

REPORTS_FOLDER = "reports"
CODE_FILE = "sign-in-code"
MAX_BYTES = {HOME_FOLDER_NAME: 500_000, WORKSPACE_FOLDER_NAME: 50_000_000}
"""For one learner: all records, and all notebooks."""
MAX_FILES = 100
MAX_PROGRESS_LINE = 80
"""No event is longer, and the time to parse a line grows with the square of its length."""
MAX_TEXT = 300
OFFLINE_SECONDS = 15
OFFER_SECONDS = 3600
"""How long a move is offered, also to those who sign in after it."""
FOLLOW_MOVE_SECONDS = 600
"""How long the dashboard stays with a move of the class, while some finish the lesson before."""
WHOLE_CLASS = ""


@dataclass(slots=True)
class _Learner:
    """What is only kept in memory."""

    first_seen: float = 0
    last_seen: float = 0
    problem: str = ""
    statuses: dict[str, tuple[float, LearnerStatus]] = field(default_factory=dict)
    """A cache by lesson, with the time of reading."""

    @property
    def is_online(self) -> bool:
        return time.time() - self.last_seen < OFFLINE_SECONDS


class ClassStore:
    """Methods that change something raise OSError."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder / REPORTS_FOLDER
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._state_file = folder / "class.json"
        state = parse_json_object(self._state_file.read_bytes()) if self._state_file.exists() else {}
        self._moves: dict[str, list[Document]] = defaultdict(list, state.get("moves", {}))
        self._help: dict[str, str] = state.get("help", {})
        self._learners: dict[str, _Learner] = defaultdict(_Learner)

    def homes(self) -> dict[str, Home]:
        return {name: home for name, home in list_homes(self.folder).items() if name != TEACHER_USER}

    def import_homes(self, learners: Path) -> None:
        """Copy the work of those who have never reported, because they last signed in to an earlier release."""
        for name, home in list_homes(learners).items():
            if not (self.folder / name / HOME_FOLDER_NAME).exists():
                record_typed_name(self.folder, read_typed_name(learners / name))
                workspace = Workspace(learners / name / WORKSPACE_FOLDER_NAME)
                for file, path in list_reported_files(home.folder, workspace.folder):
                    if workspace.has_own_work(path):
                        (self.folder / name / file).parent.mkdir(parents=True, exist_ok=True)
                        shutil.copy2(path, self.folder / name / file)
                (self.folder / name / HOME_FOLDER_NAME).mkdir(exist_ok=True)

    def find_file(self, name: str, file: str) -> Path:
        """Raise CourseError unless it is a file that learners report."""
        if not REPORTED_FILE.fullmatch(file) or len(file.encode()) > 200:
            raise CourseError("Only progress and notebooks are kept, with names of up to 180 characters.")
        return self.folder / name / file

    def store_file(self, name: str, file: str, content: bytes, age_seconds: float) -> None:
        """Replace a learner's file, or delete it if `content` is empty. Raise CourseError if it passes a limit."""
        path = self.find_file(name, file)
        self._learners[name].statuses.clear()
        if not content:
            path.unlink(missing_ok=True)
            return
        kind = file.partition("/")[0]
        sizes = [other.stat().st_size for other in (self.folder / name / kind).rglob("*.*") if other != path]
        if len(sizes) >= MAX_FILES or sum(sizes) + len(content) > MAX_BYTES[kind]:
            raise CourseError(f"The limit is {MAX_FILES} files, with {MAX_BYTES[kind] / 1e6:g} MB in all.")
        if path.suffix == ".txt":
            content = b"".join(line for line in content.splitlines(True) if len(line) <= MAX_PROGRESS_LINE)
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, content)
        # An age, unlike a time, doesn't depend on the learner's clock.
        modified = time.time() - min(max(0, age_seconds), 1e9)
        os.utime(path, (modified, modified))

    def check_in(self, name: str, report: Document) -> Document:
        """Record that a learner's server is running, and return the teacher's instructions."""
        learner = self._learners[name]
        if not learner.is_online:
            learner.first_seen = time.time()
            (self.folder / name / HOME_FOLDER_NAME).mkdir(parents=True, exist_ok=True)
        learner.last_seen = time.time()
        learner.problem = str(report.get("problem", ""))[:MAX_TEXT]
        if "help" in report:
            self.set_help(name, str(report["help"])[:MAX_TEXT])
        return {"offer": self._find_offer(name), "help": self._help.get(name, "")}

    def set_help(self, name: str, topic: str) -> None:
        """`topic` is an exercise or a lesson, or "" to withdraw the request."""
        self._help[name] = topic
        self._save()

    def move(self, name: str, goal: str) -> None:
        self._moves[name].append({"at": time.time(), "goal": goal})
        self._save()

    def list_moves(self, name: str) -> list[Document]:
        """Return the moves of a learner and of the class, oldest first."""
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

    def current_lesson(self, catalog: Catalog) -> str:
        """Return the lesson that the class was just moved to, or else the one that most are working on."""
        for move in self._moves[WHOLE_CLASS][-1:]:
            if time.time() - move["at"] < FOLLOW_MOVE_SECONDS:
                return str(move["goal"][:2])
        statuses = (self._read_status(name, home, catalog[0]) for name, home in self.homes().items())
        numbers = {entry.number for entry in catalog}
        working = [status for status in statuses if status.latest_lesson in numbers]
        online = [status for status in working if self._learners[status.name].is_online]
        counts = Counter(status.latest_lesson for status in online or working)
        return max(sorted(counts, reverse=True), key=counts.__getitem__, default=catalog[0].number)

    def describe_learner(self, name: str) -> Document:
        """Return what the dashboard shows besides the learner's progress."""
        return {
            "online": self._learners[name].is_online,
            "problem": self._learners[name].problem,
            "help": self._help.get(name, ""),
            "offer": self._find_offer(name),
        }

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
        for move in self.list_moves(name)[-1:]:
            if time.time() - move["at"] < OFFER_SECONDS:
                arrived_at, goal = read_checkpoint(Home(self.folder / name / HOME_FOLDER_NAME))
                return None if goal == move["goal"] and arrived_at > move["at"] else move
        return None

    def _save(self) -> None:
        write_atomically(self._state_file, json.dumps({"moves": self._moves, "help": self._help}))
