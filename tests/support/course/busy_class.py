"""Fills a class service with a class in the middle of lesson 03."""

import random
import shutil

from aurora_lab.common.home import Home
from aurora_lab.common.learner_folders import record_typed_name
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.places import find_places
from aurora_lab.course.records.lesson_record import LessonRecord
from aurora_lab.course.records.progress import ProgressLog
from aurora_lab.course.workspace import find_lesson

FIRST_NAMES = "Ada Ben Chloé Dev Elif Femi Greta Hugo Ines Jun Kofi Lena Mateo Noor Olga"
LAST_NAMES = (
    "Abara Berg Costa Diaz Endo Frey Gill Haas Ito Joshi Kim Lund Mori Novak Ortiz Park Quinn Rao Silva Tan"
)


def fill_class(reports, count):
    """Return the accounts. The first two have failed 03.2, the third is in lesson 02, and has no notebook of 01."""
    rng = random.Random(1)
    names = [f"{first} {last}" for last in LAST_NAMES.split() for first in FIRST_NAMES.split()][:count]
    mistakes = list(load_lesson(find_places().checks_path("03"))["03.2"].wrong)
    for index, name in enumerate(names):
        record_typed_name(reports, name)
        home = Home(reports / name.lower() / "region")
        (workspace := home.folder.with_name("aurora-lab")).mkdir()
        solved = {"00": 9, "01": 9, "02": 9, "03": 1 if index < 2 else rng.choice([1, 2, 3, 3, 3])}
        for number, passes in ({"00": 9, "01": 9, "02": 1} if index == 2 else solved).items():
            lesson = find_lesson(number)
            for exercise in lesson.unsolved_required(())[:passes]:
                LessonRecord(home, number).record_pass(exercise)
                ProgressLog(home).record_pass(exercise)
            if (index, number) != (2, "01"):
                shutil.copy(lesson.path, workspace)
        for _ in range((5 if index == 1 else 2) * (solved["03"] == 1 and index != 2)):
            LessonRecord(home, "03").record_failure("03.2", mistakes[index % 3 == 2], "Ticket 3 wasn't sold.")
    return [name.lower() for name in names]
