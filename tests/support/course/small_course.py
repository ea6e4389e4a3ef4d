"""A course of one lesson that has nothing but what a lesson needs: one exercise, no hints and no wrong answers."""

from pathlib import Path

from aurora_lab.course.places import CoursePaths

SOURCE = """\
# ---
# jupyter:
#   aurora_lab:
#     lesson: "90"
#     title: Cups
#     minutes: 3
# ---

# %%
from aurora_lab import lab

guests = 2

# %% exercise="90.1"
### BEGIN SOLUTION
cups = guests
### END SOLUTION

# %% check="90.1"
lab.check("90.1")
"""
CHECKS = """\
from aurora_lab.course.exercises import Mistake, Passed, Prediction, Wrong, exercise, need


@exercise("90.1", "Count", variables=["cups"])
def check_cups(region, evidence):
    if need(evidence, "cups") < 2:
        raise Mistake("few", "Too few.", "A cup for each guest.")
    return Passed("Enough.")
"""


def write_small_course(folder: Path, source: str = SOURCE, checks: str = CHECKS) -> CoursePaths:
    for name, text in (("solutions/90_cups.py", source), ("checks/lesson_90.py", checks)):
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(text.encode())
    return CoursePaths(folder)
