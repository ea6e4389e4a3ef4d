"""Runs the checks, in a child process of the notebook's kernel that is always ready.

So the learner's kernel has neither the checks nor their connection to the region. Each request is a line of JSON:

    {"op": "about", "lesson": "05"}                        the exercises, without their checks
    {"op": "check", "exercise": "05.1", "evidence": {…}}   a verdict
    {"op": "hint", "exercise": "05.1", "number": 0}        the text of a hint

So is each answer: the result, or {"error": "a sentence"}. The process ends when its input does.
"""

from __future__ import annotations

import contextlib
import json
import logging
import os
import queue
import subprocess
import sys
import threading
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from time import sleep
from typing import IO, Any

from aurora_lab.course.exercises import Evidence, Exercise, Lesson, Mistake, Passed, load_lesson
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.region_view import RegionGoneError, RegionView, SqlError
from aurora_lab.emulator.controlplane.home import Home, default_home
from aurora_lab.emulator.runtime.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.emulator.runtime.timeouts import StallTimeout, load_factor

SECONDS = 60.0
"""The limit for a check, on a quiet machine."""


class CheckerGoneError(Exception):
    """The checker's process ended or does not answer; the message says what to do."""


class Checks:
    """Answers requests inside the checker's process."""

    def __init__(self, home: Home) -> None:
        self.home = home
        self._lessons: dict[str, tuple[dict[Path, float], Lesson]] = {}
        self._view: RegionView | None = None

    def answer(self, request: dict[str, Any]) -> dict[str, Any]:
        """The answer to one request. Raises CourseError."""
        operation = request.get("op")
        if operation == "about":
            return {"exercises": [about(item) for item in self.lesson(request["lesson"]).exercises.values()]}
        exercise = self.exercise(str(request.get("exercise")))
        if operation == "hint":
            return {"hint": exercise.hints[int(request["number"])], "count": len(exercise.hints)}
        if operation == "check":
            return self.check(exercise, request.get("evidence") or {}).as_dict()
        raise CourseError(f"The checker knows no operation {operation!r}.")

    def check(self, exercise: Exercise, evidence: dict[str, Any]) -> Verdict:
        """The verdict on an exercise in the region's current state."""
        try:
            view = self.view()
        except RegionGoneError as error:
            return Verdict(exercise.id, False, REGION_GONE, str(error), "A running region.")
        return judge(exercise, view, evidence)

    def exercise(self, identifier: str) -> Exercise:
        """Raises CourseError."""
        return self.lesson(identifier.partition(".")[0])[identifier]

    def lesson(self, number: str) -> Lesson:
        """The lesson's checks, read again when one of their files has changed. Raises CourseError."""
        places = find_places()
        path = places.check_file(number)
        changed = {file: file.stat().st_mtime for file in places.check_files(number)}
        kept = self._lessons.get(number)
        if kept is None or kept[0] != changed:
            kept = self._lessons[number] = (changed, load_lesson(path))
        return kept[1]

    def view(self) -> RegionView:
        """A view of the running region, renewed if the region has restarted."""
        if self._view is None or self._view.info != self.home.info():
            self._view = RegionView.of(self.home)
        return self._view

    def warm(self) -> None:
        """Make the first check as quick as the others."""
        with contextlib.suppress(RegionGoneError):
            self.view().warm()


def about(exercise: Exercise) -> dict[str, Any]:
    """What a notebook needs to know about an exercise."""
    prediction = exercise.prediction
    return {
        "id": exercise.id,
        "title": exercise.title,
        "points": exercise.points,
        "hints": len(exercise.hints),
        "variables": list(exercise.variables),
        "letters": prediction.letters if prediction else "",
        "right": prediction.right if prediction else "",
        "why": prediction.why if prediction else "",
    }


def serve(requests: IO[str], answers: IO[str], home: Home) -> None:
    """Answer requests line by line until the input ends."""
    checks = Checks(home)
    threading.Thread(target=checks.warm, daemon=True).start()
    for line in requests:
        try:
            answer = checks.answer(json.loads(line))
        except CourseError as error:
            answer = {"error": str(error)}
        except Exception as error:
            logging.getLogger(__name__).exception("a request failed")
            answer = {"error": f"The checker could not answer ({type(error).__name__}: {error})."}
        answers.write(json.dumps(answer) + "\n")
        answers.flush()


class Checker:
    """The notebook's end: starts the process when it's needed, and again if it has ended."""

    def __init__(self, home: Home, seconds: float = SECONDS) -> None:
        self.home = home
        self.seconds = seconds
        self._lock = threading.Lock()
        self._process: subprocess.Popen[str] | None = None
        self._lines: queue.Queue[str] = queue.Queue()

    def warm(self) -> None:
        """Start the process in the background, unless it runs."""
        if not is_guest(self.home):
            with self._lock:
                self._running()

    def request(self, **request: Any) -> dict[str, Any]:
        """The answer to one request. Raises CourseError with the checker's sentence, or CheckerGoneError."""
        if is_guest(self.home):
            return answer_guest(self.home, request)
        with self._lock:
            answer = self._exchange(json.dumps(request))
        if "error" in answer:
            raise CourseError(answer["error"])
        return answer

    def close(self) -> None:
        with self._lock:
            self._end()

    def _exchange(self, line: str) -> dict[str, Any]:
        for attempt in (1, 2):
            process = self._running()
            assert process.stdin is not None
            try:
                process.stdin.write(line + "\n")
                process.stdin.flush()
                reply = self._lines.get(timeout=self.seconds * load_factor())
            except OSError:
                reply = ""
            except queue.Empty:
                self._end()
                raise CheckerGoneError(
                    "The check still hasn't answered. Look at `lab.map()`: is the region up? Then run the check again."
                ) from None
            if reply:
                return dict(json.loads(reply))
            self._end()
            if attempt == 2:
                break
        raise CheckerGoneError(
            "The checker's process ended twice. Restart the kernel and run the check again."
        )

    def _running(self) -> subprocess.Popen[str]:
        if self._process is None or self._process.poll() is not None:
            self._end()
            log = self.home.folder / "course" / "checker.log"
            log.parent.mkdir(parents=True, exist_ok=True)
            with log.open("a") as errors:
                self._process = subprocess.Popen(
                    [*PYTHON_COMMAND, "-m", "aurora_lab.course.checker", str(self.home.folder)],
                    env=internal_environment(os.environ),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=errors,
                    text=True,
                    # Not in the kernel's group: an interrupt of a cell must not end the checker.
                    start_new_session=True,
                )
            self._lines = queue.Queue()
            threading.Thread(target=_pump, args=(self._process.stdout, self._lines), daemon=True).start()
        return self._process

    def _end(self) -> None:
        process, self._process = self._process, None
        if process is None:
            return
        if process.stdin is not None:
            with contextlib.suppress(OSError):
                process.stdin.close()
        try:
            process.wait(1.0)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()


def _pump(lines: IO[str] | None, into: queue.Queue[str]) -> None:
    """Pass on the process's answers; an empty line says that it has ended."""
    if lines is not None:
        with lines:
            for line in lines:
                into.put(line)
    into.put("")


def main() -> None:
    """Serve requests on standard input and output; a check that prints does not disturb the answers."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")
    home = Home(Path(sys.argv[1])) if len(sys.argv) > 1 else Home(default_home())
    answers = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    serve(sys.stdin, answers, home)


# Runs one check, and returns the result as plain data, for the notebook's checker and for the grader.

log = logging.getLogger(__name__)
REGION_GONE = "region-gone"
CHECK_BROKE = "check-broke"
CHECK_FAILED_ITSELF = "This check itself failed"
"""How the card of such a check begins."""
TOO_SLOW = "too-slow"
"""A graded cell was stopped, because it had run out of time."""
NOT_AVAILABLE = "not-available"
"""The mistake's name in checks if something isn't available yet."""


@dataclass(frozen=True, slots=True)
class Verdict:
    """The result of a check, ready to be sent between processes."""

    exercise: str
    passed: bool
    name: str
    """The mistake's name; empty after a pass."""
    seen: str
    expected: str = ""
    explanation: str = ""

    def as_dict(self) -> dict[str, Any]:
        return asdict(self)


STARTING = ("", "57P01", "57P03")
"""No server answered, or it's going down or coming up."""
PATIENCE_SECONDS = 3.0
"""How long to wait for a server that is starting, which takes a few tenths of a second."""
CHANGE_SECONDS = 20.0
"""How long nothing may move in a change that is under way: a busy computer must not decide about an answer."""


def judge(exercise: Exercise, region: Any, evidence: Evidence) -> Verdict:
    """The verdict of an exercise's check. Raises nothing: what goes wrong is a verdict too."""
    try:
        passed = _patiently(lambda: exercise.check(region, evidence), region)
    except Mistake as mistake:
        why = exercise.explain(mistake)
        if mistake.name == NOT_AVAILABLE:
            why = _known(region, "problems") or why
        why = " ".join(filter(None, (why, _known(region, "closed"))))
        return Verdict(exercise.id, False, mistake.name, mistake.seen, mistake.expected, why)
    except RegionGoneError as error:
        return Verdict(exercise.id, False, REGION_GONE, str(error), "A running region.")
    except SqlError as error:
        return Verdict(
            exercise.id,
            False,
            "database-refused",
            f"The database refused the check's query: {error}",
            "Instances that are available and answer.",
            _known(region, "problems")
            or "Look at `lab.map()`. An instance may be starting or failing over: try again in a moment.",
        )
    except Exception as error:
        log.exception("the check of %s broke", exercise.id)
        return Verdict(
            exercise.id,
            False,
            CHECK_BROKE,
            f"{CHECK_FAILED_ITSELF} ({type(error).__name__}: {error}).",
            "A check that can answer.",
            "This is not your mistake. Run the check again; if it fails again, report this sentence.",
        )
    return Verdict(exercise.id, True, "", passed.seen)


def _known(region: Any, what: str) -> str:
    """What the region's `problems`, `changes` or `closed` returns, as one text."""
    try:
        return " ".join(getattr(region, what)())
    except (AttributeError, RegionGoneError, SqlError):  # a test's double, or an older region
        return ""


def _patiently(check: Callable[[], Passed], region: Any) -> Passed:
    """Check again if something wasn't ready yet, which is safe because checks only read."""
    starting, changing = StallTimeout(PATIENCE_SECONDS), StallTimeout(CHANGE_SECONDS)
    while True:
        try:
            return check()
        except SqlError as error:
            if error.sqlstate not in STARTING or starting.expired(str(error)):
                raise
        except Mistake as mistake:
            if mistake.name != NOT_AVAILABLE:
                raise
            # A change ends by itself, unless something keeps servers from running.
            changes = _known(region, "changes")
            if not changes or _known(region, "problems") or changing.expired((mistake.seen, changes)):
                raise
        sleep(0.1)


# Answers a notebook's requests while it's graded, in place of the checker's process.


def desk_file(home: Home) -> Path:
    """Exists only in a guest's home. Has what a notebook may know about the exercises."""
    return home.folder / "course" / "graded.json"


def is_guest(home: Home) -> bool:
    """Whether this is the home of a notebook that is being graded."""
    return desk_file(home).is_file()


def answer_guest(home: Home, request: Mapping[str, Any]) -> dict[str, Any]:
    """The exercises, if the request is `about`. Raises CourseError with the answer to any other request."""
    if request.get("op") == "about":
        return dict(json.loads(desk_file(home).read_text()))
    raise CourseError("Noted. This notebook is being graded: the grader decides, outside of it.")


if __name__ == "__main__":
    main()
