"""Runs checks in a long-lived child process of the notebook's kernel.

This keeps the checks, and their connection to the region, out of the learner's kernel. Each request is a line of
JSON:

    {"op": "about", "lesson": "05"}                        the exercises, without their checks
    {"op": "check", "exercise": "05.1", "evidence": {…}}   a verdict
    {"op": "hint", "exercise": "05.1", "number": 0}        the text of a hint

Each response is a line of JSON too: the result, or {"error": "message"}. The process exits at the end of its input.

A notebook that is being graded gets no such process. Its requests are answered by the grader.
"""

import contextlib
import json
import logging
import os
import queue
import socket
import subprocess
import sys
import threading
from dataclasses import asdict
from pathlib import Path
from typing import IO, Any

from aurora_lab.common.environment import PYTHON_COMMAND, internal_environment
from aurora_lab.common.home import Home, default_home
from aurora_lab.common.threads import start_daemon
from aurora_lab.common.timeouts import load_factor
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.checking.verdicts import REGION_GONE, Verdict, run_check
from aurora_lab.course.exercises import Evidence, Exercise, Lesson, load_lesson
from aurora_lab.course.places import CourseError, find_places
from aurora_lab.course.records.run_journal import read_journal
from aurora_lab.course.region_view import RegionGoneError, RegionView

ExerciseMetadata = dict[str, Any]
"""The result of `describe_exercise`."""

CHECK_TIMEOUT_SECONDS = 60.0
"""The time limit for a check on an idle machine."""
GRADER_SOCKET_ENV_VAR = "AURORA_LAB_GRADER_SOCKET"


class CheckerUnavailableError(Exception):
    """The checker process exited or doesn't respond. The message says what to do."""


class CheckerServer:
    """Handles requests inside the checker process."""

    def __init__(self, home: Home) -> None:
        self.home = home
        self._lessons: dict[str, tuple[dict[Path, float], Lesson]] = {}
        self._view: RegionView | None = None

    def handle_request(self, request: Document) -> Document:
        """Return the response to a request. Raise CourseError if the request is invalid."""
        operation = request.get("op")
        if operation == "about":
            return {
                "exercises": [
                    describe_exercise(item) for item in self.get_lesson(request["lesson"]).exercises.values()
                ]
            }
        identifier = str(request.get("exercise"))
        exercise = self.get_lesson(identifier.partition(".")[0])[identifier]
        if operation == "hint":
            return {"hint": exercise.hints[int(request["number"])], "count": len(exercise.hints)}
        if operation == "check":
            return asdict(self.check(exercise, request.get("evidence") or {}))
        raise CourseError(f"The checker doesn't support the operation {operation!r}.")

    def check(self, exercise: Exercise, evidence: Evidence) -> Verdict:
        """Check an exercise against the region's current state."""
        try:
            view = self.region_view()
        except RegionGoneError as error:
            return Verdict(exercise.id, False, REGION_GONE, str(error), "A running region.")
        lesson = exercise.id.partition(".")[0]
        # In an editor that sends no cell ids, there is no journal, and everything is the user's.
        view.lesson = lesson if read_journal(self.home, lesson) else ""
        return run_check(exercise, view, evidence)

    def get_lesson(self, number: str) -> Lesson:
        """Return a lesson's checks, reloading them if one of their files has changed. Raises CourseError."""
        places = find_places()
        path = places.checks_path(number)
        mtimes = {file: file.stat().st_mtime for file in places.check_files(number)}
        cached = self._lessons.get(number)
        if cached is None or cached[0] != mtimes:
            cached = self._lessons[number] = (mtimes, load_lesson(path))
        return cached[1]

    def region_view(self) -> RegionView:
        """Return a view of the running region. A new one is created after the region restarts."""
        if self._view is None or self._view.info != self.home.info():
            self._view = RegionView.from_home(self.home)
        return self._view

    def warm_up(self) -> None:
        """Load the API client in advance, so that the first check is as fast as later ones."""
        with contextlib.suppress(RegionGoneError):
            self.region_view().cluster("none")  # loads the API model, which takes longer than a request


def describe_exercise(exercise: Exercise) -> ExerciseMetadata:
    """Return the exercise's metadata that a notebook needs, as JSON values."""
    prediction = exercise.prediction
    return {
        "id": exercise.id,
        "title": exercise.title,
        "points": exercise.points,
        "hints": len(exercise.hints),
        "variables": list(exercise.variables),
        "mistakes": list(exercise.wrong),
        "outages": list(map(list, exercise.outages)),
        "letters": prediction.letters if prediction else "",
        "right": prediction.right if prediction else "",
        "why": prediction.why if prediction else "",
    }


def serve(requests: IO[str], responses: IO[str], home: Home) -> None:
    """Respond to requests line by line until the input ends."""
    server = CheckerServer(home)
    start_daemon(server.warm_up)
    for line in requests:
        try:
            response = server.handle_request(json.loads(line))
        except CourseError as error:
            response = {"error": str(error)}
        except Exception as error:
            logging.getLogger(__name__).exception("a request failed")
            response = {
                "error": f"The checker could not handle the request ({type(error).__name__}: {error})."
            }
        responses.write(json.dumps(response) + "\n")
        responses.flush()


class CheckerClient:
    """The notebook's client of the checker process. It starts and restarts the process on demand."""

    def __init__(self, home: Home, timeout_seconds: float = CHECK_TIMEOUT_SECONDS) -> None:
        self.home = home
        self.timeout_seconds = timeout_seconds
        self._lock = threading.Lock()
        self._process: subprocess.Popen[str] | None = None
        self._lines: queue.Queue[str] = queue.Queue()

    def warm_up(self) -> None:
        """Start the process in the background, unless it is running."""
        if not is_being_graded(self.home):
            with self._lock:
                self._ensure_process()

    def request(self, **request: Any) -> Document:
        """Send a request and return the response.

        Raise CourseError if the checker reports an error, and CheckerUnavailableError if it doesn't respond.
        """
        if is_being_graded(self.home):
            return respond_while_graded(self.home, request)
        with self._lock:
            response = self._send_and_receive(json.dumps(request))
        if "error" in response:
            raise CourseError(response["error"])
        return response

    def close(self) -> None:
        with self._lock:
            self._stop_process()

    def _send_and_receive(self, line: str) -> Document:
        for _ in range(2):
            process = self._ensure_process()
            assert process.stdin is not None
            try:
                process.stdin.write(line + "\n")
                process.stdin.flush()
                reply = self._lines.get(timeout=self.timeout_seconds * load_factor())
            except OSError:
                reply = ""
            except queue.Empty:
                self._stop_process()
                raise CheckerUnavailableError(
                    "The check timed out. Make sure that the region is up with `lab.map()`, and try again."
                ) from None
            if reply:
                return dict(json.loads(reply))
            self._stop_process()
        raise CheckerUnavailableError(
            "The checker process exited unexpectedly, twice. Restart the kernel and run the check again."
        )

    def _ensure_process(self) -> subprocess.Popen[str]:
        if self._process is None or self._process.poll() is not None:
            self._stop_process()
            log_path = self.home.folder / "course" / "checker.log"
            log_path.parent.mkdir(parents=True, exist_ok=True)
            with log_path.open("a") as log_file:
                self._process = subprocess.Popen(
                    [*PYTHON_COMMAND, "-m", "aurora_lab.course.checking.checker", str(self.home.folder)],
                    env=internal_environment(os.environ),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=log_file,
                    text=True,
                    # Leave the kernel's process group, so that interrupting a cell doesn't kill the checker.
                    start_new_session=True,
                )
            self._lines = queue.Queue()
            start_daemon(_enqueue_lines, self._process.stdout, self._lines)
        return self._process

    def _stop_process(self) -> None:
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


def _enqueue_lines(lines: IO[str] | None, responses: queue.Queue[str]) -> None:
    """Copy the process's output to a queue. An empty string marks the end."""
    if lines is not None:
        with lines:
            for line in lines:
                responses.put(line)
    responses.put("")


def main() -> None:
    """Serve requests on stdin and stdout. Anything that a check prints goes to stderr."""
    logging.basicConfig(level=logging.WARNING, format="%(asctime)s %(name)s %(message)s")
    home = Home(Path(sys.argv[1])) if len(sys.argv) > 1 else Home(default_home())
    responses = os.fdopen(os.dup(1), "w", encoding="utf-8")
    os.dup2(2, 1)
    serve(sys.stdin, responses, home)


def grading_info_path(home: Home) -> Path:
    """Return the path of the exercises' metadata. The file exists only in the home of a graded notebook."""
    return home.folder / "course" / "graded.json"


def is_being_graded(home: Home) -> bool:
    """Return whether the home belongs to a notebook that a grader is running."""
    return grading_info_path(home).is_file()


def respond_while_graded(home: Home, request: Document) -> Document:
    """Return the exercises, or that the grader's check passes. Otherwise raise CourseError with a note."""
    if request.get("op") == "about":
        return dict(json.loads(grading_info_path(home).read_text()))
    if request.get("op") == "check":
        with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as grader:
            grader.connect(os.environ.get(GRADER_SOCKET_ENV_VAR, ""))
            grader.sendall(request["exercise"].encode())
            if any(grader.recv(1)):
                return {"passed": True}
    raise CourseError(
        "Noted. This notebook is being graded, and the grader runs the checks outside the notebook."
    )


if __name__ == "__main__":
    main()
