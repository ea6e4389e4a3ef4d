"""Tests `aurora-lab watch` in a pseudo-terminal, through the whole of lesson 05."""

import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pexpect  # type: ignore[import-untyped]
import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import find_solution
from aurora_lab.course.formats.plaintext import replace_answer
from aurora_lab.course.places import find_places
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.emulator.client import client
from support.course.lesson_sources import load_source
from support.environment import environment_without
from support.live.region import make_short_temp_folder

TIMEOUT_SECONDS = 90
PLACES = find_places()
LESSON = load_lesson(PLACES.checks_path("05"))

pytestmark = [
    pytest.mark.timeout(600),
    pytest.mark.skipif(sys.platform == "win32", reason="Windows has no pseudo-terminals of this kind"),
]


class Learner:
    """A terminal with `aurora-lab watch`, and an editor for the lesson's text file."""

    def __init__(self, folder: Path) -> None:
        self.home = Home(folder / "home")
        self.file = folder / "work" / "05_hands_on_psql.py"
        environ = environment_without("AWS_", "PG")
        environ |= {"AURORA_LAB_HOME": str(self.home.folder), "AURORA_LAB_WORKSPACE": str(folder / "work")}
        arguments = ["-m", "aurora_lab.cli", "watch", "5", "--text", "--runtime", "embedded", "--scale", "50"]
        self.terminal = pexpect.spawn(
            sys.executable, arguments, env=environ, cwd=str(folder), encoding="utf-8", dimensions=(40, 200)
        )
        self.terminal.timeout = TIMEOUT_SECONDS

    def expect(self, *words: str) -> None:
        """Wait until the terminal shows these texts, in order."""
        for word in words:
            self.terminal.expect_exact(word)

    def save_answer(self, exercise: str, source: str) -> None:
        """Write an answer into the file and save it as editors do."""
        new = self.file.with_suffix(".saving")
        new.write_text(replace_answer(self.file.read_text(), exercise, source))
        new.replace(self.file)

    def press(self, key: str) -> None:
        self.terminal.send(key)


@pytest.fixture
def learner() -> Iterator[Learner]:
    folder = make_short_temp_folder()
    learner = Learner(folder)
    try:
        yield learner
    finally:
        learner.terminal.close(force=True)
        client.stop_region(learner.home)
        shutil.rmtree(learner.home.data, ignore_errors=True)
        shutil.rmtree(folder, ignore_errors=True)


@pytest.mark.slow
def test_watch_handles_hints_interrupt_reset_and_all_solutions_of_lesson(learner: Learner) -> None:
    learner.expect("> ○ 05.1 Create the cluster", "Now 05.1 Create the cluster", "[q] quit")
    original = learner.file.read_text()

    # Hints come one at a time, and the solution only after three attempts.
    learner.press("h")
    learner.expect("Hint 1 of 3")
    learner.press("s")
    learner.expect("once 05.1 is solved, or tried 3 times (so far 0)")
    learner.press("\r")
    learner.expect("Checking 05.1", "05.1 Create the cluster: not yet", "Expected:")
    wrong = LESSON["05.1"].wrong["no-database"]
    learner.save_answer("05.1", wrong.source)
    learner.expect("Checking 05.1", "was created without", wrong.explanation[:40], "[h]")
    learner.press("h")
    learner.expect("Hint 2 of 3")
    learner.press("c")
    learner.expect("Checking 05.1", "[s] solution")
    learner.press("s")
    learner.expect("05.1, a solution", "aws rds create-db-cluster")

    # Ctrl-C interrupts the running cell, but not the loop.
    learner.save_answer("05.1", 'import time\nprint("za" * 3)\ntime.sleep(600)')
    learner.expect("zazaza")
    learner.terminal.sendintr()
    learner.expect("Interrupted.", "Checking 05.1", "not yet", "[q] quit")

    # A reset restores the original answer and backs up the file.
    learner.press("r")
    learner.expect("[y] yes")
    learner.press("n")
    learner.expect("Nothing was changed")
    learner.press("r")
    learner.expect("[y] yes")
    learner.press("y")
    learner.expect("05.1 has been reset. Your previous file is saved as")
    assert learner.file.read_text() == original
    (backup,) = (learner.file.parent / "backups").iterdir()
    assert "time.sleep(600)" in backup.read_text()

    learner.save_answer("05.1", 'lab.cluster("library").delete()\n')
    learner.expect("Checking 05.1", "not yet")
    in_notebook = [LESSON[cell.exercise] for cell in load_source("05").cells if cell.role == "answer"]
    for exercise in in_notebook:
        learner.save_answer(exercise.id, find_solution(load_source("05"), exercise.id))
        learner.expect(f"Checking {exercise.id}", f"{exercise.id} {exercise.title}: passed")
        if exercise is not in_notebook[-1]:
            learner.expect("[n] moves to")
            learner.press("n")
            learner.expect("Now 05.")
    learner.expect("Lesson 05 is done.")
    learner.press("l")
    learner.expect(*(f"✓ {exercise.id} {exercise.title}" for exercise in in_notebook))
    learner.press("q")
    learner.expect("stay as they are")
    learner.terminal.expect(pexpect.EOF)
    learner.terminal.wait()
    assert learner.terminal.exitstatus == 0
    assert list(ProgressLog(learner.home).solved_exercises()) == [item.id for item in in_notebook]
