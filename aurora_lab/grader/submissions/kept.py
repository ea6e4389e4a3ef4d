"""Keeps a class's grades from run to run, so that unchanged submissions aren't graded again."""

from __future__ import annotations

import hashlib
import json
import os
import threading
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from functools import cache
from pathlib import Path
from time import monotonic

from aurora_lab.course.places import SHARED_CHECKS_FILE, CourseError, find_places
from aurora_lab.grader.report import Attempt, Submission, from_dict, write_reports
from aurora_lab.grader.submissions.people import Person

GRADES = "grades.json"


class GradesError(Exception):
    """The earlier grades can't be read; the message says what to do."""


def digest_of(content: bytes, lesson: str) -> str:
    """Changes with a submission, and with the lesson's checks."""
    return hashlib.sha256(_checks(lesson) + content).hexdigest()[:32]


def content_of(content: bytes) -> str:
    """Changes with a submission alone."""
    return hashlib.sha256(content).hexdigest()[:32]


@cache
def _checks(lesson: str) -> bytes:
    try:
        places = find_places()
        files = [
            places.notebook_path(lesson),
            places.checks / SHARED_CHECKS_FILE,
            *places.check_files(lesson),
        ]
        return hashlib.sha256(b"".join(file.read_bytes() for file in sorted(files))).digest()
    except (CourseError, OSError):
        return b""


class Grades:
    """The newest grades of each notebook, by its place. Any thread may add some.

    They are written as they come, but not so often that a large class would wait for it. `save` writes the rest.
    """

    def __init__(self, folder: Path | None, *, anew: bool = False) -> None:
        """Load the grades in a folder; without one, nothing is kept. Raises GradesError.

        With `anew`, nothing counts as unchanged.
        """
        self._folder = folder
        self._anew = anew
        self._lock = threading.Lock()
        self._next_write = 0.0
        self._is_written = folder is not None and (folder / GRADES).exists()
        self._by_place: dict[str, Submission] = {}
        self._places: defaultdict[tuple[str, str], set[str]] = defaultdict(set)
        """The places of each learner's files, by name and id."""
        if folder is None or not (folder / GRADES).exists():
            return
        try:
            kept = json.loads((folder / GRADES).read_text(encoding="utf-8"))
            for submission in map(from_dict, kept):
                self._put(submission.place or self._place(submission.name), submission)
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise GradesError(
                f"The grades of before in {folder / GRADES} cannot be read ({type(error).__name__}: {error}). "
                "Choose another folder, or remove that file to begin anew."
            ) from error

    def all(self) -> list[Submission]:
        with self._lock:
            return list(self._by_place.values())

    def before(self, name: str) -> Submission | None:
        """A notebook's earlier grades, whatever the current folder is."""
        with self._lock:
            return self._by_place.get(self._place(name))

    def same(self, name: str, content: bytes, person: Person | None = None) -> Submission | None:
        """The grades of a notebook, if neither it nor the lesson's checks have changed since.

        A learner's file may have been graded in another place, such as last week's download. What a busy machine may
        have cost is graded again.
        """
        if self._anew:
            return None
        with self._lock:
            here = self._place(name)
            others = self._places.get((person.name, person.id), ()) if person and person.name else ()
            known = [self._by_place[place] for place in (here, *sorted(others)) if place in self._by_place]
        for found in known:
            in_doubt = any(result.in_doubt for result in found.results)
            if found.results and not in_doubt and found.digest == digest_of(content, found.lesson):
                return replace(found, name=name, newer="")
        return None

    def add(self, submission: Submission) -> Submission:
        """Keep the newest grades of a notebook, and return what is kept. Raises OSError.

        The points of earlier files at this place stay with them. A file without grades never replaces grades.
        """
        with self._lock:
            place = self._place(submission.name)
            before = self._by_place.get(place)
            now = datetime.now().astimezone().isoformat(timespec="seconds")
            kept = replace(submission, place=place, graded=submission.graded or now)
            if before is not None and before.results and submission.trouble:
                is_newer = submission.content != before.content
                kept = replace(before, newer=submission.trouble) if is_newer else before
            elif before is not None:
                earlier = [*before.earlier, *([before.attempt()] if before.results else [])]
                kept = replace(kept, name=before.name, earlier=_others(earlier, kept))
            else:
                kept = replace(kept, earlier=())
            self._put(place, kept)
            self._is_written = False
            if monotonic() >= self._next_write:
                self._write()
            return kept

    def save(self) -> None:
        """Write what isn't written. Raises OSError."""
        with self._lock:
            if not self._is_written:
                self._write()

    def _put(self, place: str, submission: Submission) -> None:
        self._by_place[place] = submission
        self._places[submission.student, submission.student_id].add(place)

    def _place(self, name: str) -> str:
        """A notebook's path from the folder of the reports, which doesn't depend on the current folder."""
        if self._folder is None:
            return name
        try:
            return Path(os.path.relpath(name, self._folder)).as_posix()
        except ValueError:  # on another drive
            return Path(name).absolute().as_posix()

    def _write(self) -> None:
        if self._folder is not None:
            begun = monotonic()
            write_reports(self._folder, list(self._by_place.values()))
            self._is_written = True
            self._next_write = monotonic() + 20 * (monotonic() - begun)


def _others(earlier: Sequence[Attempt], submission: Submission) -> list[Attempt]:
    """Tries with other files. The same file, graded again by other checks, isn't another try."""
    return [attempt for attempt in earlier if not is_same_file(attempt, submission.attempt())]


def is_same_file(one: Attempt, other: Attempt) -> bool:
    """Whether two tries of a learner are the same file. Earlier releases kept only its time."""
    if one.content and other.content:
        return one.content == other.content
    return one.handed_in == other.handed_in
